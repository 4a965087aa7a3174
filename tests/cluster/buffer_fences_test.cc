// SPDX-License-Identifier: Apache-2.0
// Reads into registered buffers with real daemons: no byte of reused memory counts, and nothing is
// written after a call has ended. tests/verbs/ runs this file over RDMA too.
//
// Method: all bytes of an object are alike. When a call has ended, the test fills its buffer with a
// byte that no object has, and looks at it again when a later read from the same node has come.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <cstring>
#include <random>
#include <string>
#include <utility>

#include "base/os/unique_fd.hh"
#include "tests/cluster/cluster.hh"
#include "tests/seed.hh"

namespace obj::buffer_fences_test {
namespace {

constexpr size_t kBytes = size_t{3} << 20;
constexpr int32_t kReadMs = 30'000;
constexpr char kCanary = '\xff';

// A file of the test's own, so that it outlives client and daemon.
class Buffer {
 public:
  explicit Buffer(const Client& client) {
    EXPECT_EQ(::ftruncate(file_.get(), kBytes), 0);
    bytes_ = static_cast<char*>(
        ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED, file_.get(), 0));
    EXPECT_THAT(obj_register(client.get(), bytes_, kBytes, file_.get(), 0), Gives(OBJ_OK));
  }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;
  ~Buffer() { ::munmap(bytes_, kBytes); }

  obj_range range_of(const obj_id& id) const {
    obj_range range{};
    range.id = id;
    range.size_bytes = kBytes;
    range.buffer = bytes_;
    return range;
  }
  void fill(char byte) const { std::memset(bytes_, byte, kBytes); }
  bool has_only(char byte) const {
    return bytes_[0] == byte && std::memcmp(bytes_, bytes_ + 1, kBytes - 1) == 0;
  }

 private:
  const UniqueFd file_{::memfd_create("fenced", MFD_CLOEXEC)};
  char* bytes_ = nullptr;
};

// The second node has the objects, so that the directory answers while that node is stopped.
class BufferFences : public testing::TestWithParam<const char*> {
 protected:
  BufferFences() {
    put_next();
    await_holder();
  }

  static char byte_of(uint32_t number) { return static_cast<char>(number % 200 + 1); }
  obj_id newest() const { return id_of("object-" + std::to_string(number)); }
  // The new object takes the memory of the last one.
  void put_next() {
    const obj_id last = newest();
    EXPECT_THAT(obj_delete(holder.client.get(), &last), Gives(OBJ_OK));
    number++;
    EXPECT_THAT(put(holder.client, newest(), std::string(kBytes, byte_of(number))), Gives(OBJ_OK));
  }
  void await_holder() const {
    obj_range whole = other.range_of(newest());
    ASSERT_THAT(obj_read_ranges(reader.client.get(), &whole, 1, kReadMs, nullptr), Gives(OBJ_OK));
    EXPECT_TRUE(other.has_only(byte_of(number)));
  }

  obj_request* begin_read(int32_t timeout_ms) {
    obj_request* request = nullptr;
    range = buffer.range_of(newest());
    EXPECT_THAT(obj_read_ranges_async(client.get(), &range, 1, timeout_ms, nullptr, &request),
                Gives(OBJ_OK));
    return request;
  }
  // Over TCP its bytes then come only when the holder goes on.
  obj_request* begin_stalled_read(int32_t timeout_ms = kReadMs) {
    holder.stop();
    obj_request* request = begin_read(timeout_ms);
    int status = OBJ_OK;
    obj_wait_all(client.get(), &request, 1, 100, &status);
    return request;
  }
  int end_of(obj_request* request) const {
    int status = OBJ_OK;
    if (request != nullptr) obj_wait_all(client.get(), &request, 1, 2 * kReadMs, &status);
    return status;
  }
  bool stays_untouched() const {
    buffer.fill(kCanary);
    holder.go_on();
    await_holder();
    return buffer.has_only(kCanary);
  }

  TestCluster cluster{2, {"--same-host", GetParam(), "--object-store-memory", "16M"}};
  ClusterNode& reader = cluster[0];
  ClusterNode& holder = cluster[1];
  uint32_t number = 0;
  obj_range range{};
  Client client = reader.objd->open();
  const Buffer buffer{client};
  const Buffer other{reader.client};
};

INSTANTIATE_TEST_SUITE_P(SameHost, BufferFences, testing::Values("off", "auto"));

TEST_P(BufferFences, hold_at_the_deadline) {
  end_of(begin_stalled_read(200));
  EXPECT_TRUE(stays_untouched());
}

TEST_P(BufferFences, hold_at_a_cancel) {
  obj_request* const request = begin_stalled_read();
  if (request != nullptr) obj_cancel(client.get(), request);
  end_of(request);
  EXPECT_TRUE(stays_untouched());
}

TEST_P(BufferFences, hold_when_the_client_closes) {
  begin_stalled_read();
  client.reset();
  EXPECT_TRUE(stays_untouched());
}

TEST_P(BufferFences, hold_when_objd_dies) {
  obj_request* const request = begin_stalled_read();
  ASSERT_EQ(::kill(reader.objd->pid(), SIGKILL), 0);
  end_of(request);
  buffer.fill(kCanary);
  holder.go_on();
  status_of(holder.client);  // it runs again
  reader.objd->kill();
  EXPECT_TRUE(buffer.has_only(kCanary));
}

// The negative control. A one-sided read does not wait for the holder, and has ended by then.
TEST_P(BufferFences, are_missed_while_a_call_goes_on) {
  obj_request* const request = begin_stalled_read();
  buffer.fill(kCanary);
  holder.go_on();
  EXPECT_THAT(end_of(request), Gives(OBJ_OK));
  const bool is_two_sided =
      GetParam() == std::string("off") && std::getenv("OBJ_TEST_TRANSPORT") == nullptr;
  if (is_two_sided) {
    EXPECT_FALSE(buffer.has_only(kCanary));
  }
}

TEST_P(BufferFences, and_checks_hold_while_the_holder_reuses_its_memory) {
  constexpr uint32_t kRounds = 100;
  std::mt19937_64 random(test_seed());
  uint32_t complete = 0;
  uint32_t failed = 0;
  for (uint32_t round = 0; round < kRounds; round++) {
    const char wanted = byte_of(number);
    // One round in five lets the read end. The others take the object away under it.
    const bool is_left_alone = round % 5 == 0;
    obj_request* request =
        begin_read(is_left_alone ? kReadMs : static_cast<int32_t>(1 + random() % 20));
    int status = OBJ_OK;
    if (is_left_alone) status = end_of(std::exchange(request, nullptr));
    ::usleep(static_cast<useconds_t>(random() % 2 * (random() % 1000)));
    put_next();
    if (request != nullptr) status = end_of(request);
    (status == OBJ_OK ? complete : failed)++;
    if (status == OBJ_OK) {
      ASSERT_TRUE(buffer.has_only(wanted)) << "round " << round;
    }
    ASSERT_TRUE(stays_untouched()) << "round " << round;
  }
  EXPECT_GE(complete, kRounds / 5);
  EXPECT_GT(failed, 0U);
}

}  // namespace
}  // namespace obj::buffer_fences_test
