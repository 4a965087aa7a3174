// SPDX-License-Identifier: Apache-2.0
// Registered buffers with real daemons: what arrives in them, their limit, and what a client can do
// wrong with them. tests/verbs/ runs this file over RDMA too.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.hh"
#include "base/os/packet.hh"
#include "base/os/unique_fd.hh"
#include "client/session/hello.hh"
#include "tests/cluster/cluster.hh"
#include "tests/loopback/support/child.hh"
#include "tests/loopback/support/raw_client.hh"

namespace obj::buffers_test {
namespace {

using session::BufferStatus;
using session::StatusTopic;
using testing::HasSubstr;

constexpr size_t kMiB = size_t{1} << 20;
constexpr size_t kBytes = 6 * kMiB;

// A shared-memory file of the test's own, mapped whole.
struct OwnFile {
  explicit OwnFile(size_t size = kBytes, int flags = MAP_SHARED) : size_bytes(size) {
    EXPECT_EQ(::ftruncate(file.get(), static_cast<off_t>(size)), 0);
    bytes = static_cast<char*>(::mmap(nullptr, size, PROT_READ | PROT_WRITE, flags, file.get(), 0));
  }
  OwnFile(const OwnFile&) = delete;
  OwnFile& operator=(const OwnFile&) = delete;
  ~OwnFile() { ::munmap(bytes, size_bytes); }

  int register_with(const Client& client) const {
    return obj_register(client.get(), bytes, size_bytes, file.get(), 0);
  }

  const UniqueFd file{::memfd_create("own", MFD_CLOEXEC)};
  const size_t size_bytes;
  char* bytes = nullptr;
};

uint64_t registered(const Client& client, const char* what = "bytes") {
  return status_of(client).at("buffers").at(what);
}

bool has_none_soon(const Client& client) {
  return wait_until([&] { return registered(client) == 0 && registered(client, "count") == 0; });
}

void* allocate(const Client& client, size_t size_bytes) {
  void* memory = nullptr;
  EXPECT_THAT(obj_alloc(client.get(), size_bytes, &memory), Gives(OBJ_OK));
  return memory;
}

TEST(Buffers, are_counted_until_they_are_freed_or_their_client_closes) {
  const ObjdProcess objd;
  const Client client = objd.open();
  Client other = objd.open();
  void* const memory = allocate(client, 5000);
  EXPECT_EQ(std::string_view(static_cast<char*>(memory), 5000), std::string(5000, '\0'));
  const OwnFile own;
  own.bytes[7] = 'x';
  ASSERT_THAT(own.register_with(other), Gives(OBJ_OK));
  EXPECT_EQ(own.bytes[7], 'x');
  EXPECT_EQ(registered(client), 5000 + kBytes);
  EXPECT_EQ(registered(client, "count"), 2U);
  EXPECT_THAT(obj_free(other.get(), memory), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_unregister(client.get(), memory), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_free(other.get(), own.bytes), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_free(client.get(), memory), Gives(OBJ_OK));
  EXPECT_EQ(registered(client), kBytes);
  EXPECT_THAT(obj_free(client.get(), memory), Gives(OBJ_EINVAL));
  other.reset();
  EXPECT_TRUE(has_none_soon(client));
}

TEST(Buffers, get_huge_pages_as_the_arena_does_and_their_small_ones_are_counted) {
  const ObjdProcess objd(Flags{"--huge-pages", "transparent"});
  const Client client = objd.open();
  void* const tiny = allocate(client, 5000);
  EXPECT_EQ(registered(client, "small_page_bytes"), 5000U);
  EXPECT_THAT(obj_free(client.get(), tiny), Gives(OBJ_OK));
  const OwnFile own;
  // A kernel without huge pages does not know this advice.
  ASSERT_TRUE(::madvise(own.bytes, kBytes, MADV_NOHUGEPAGE) == 0 || errno == EINVAL);
  ASSERT_THAT(own.register_with(client), Gives(OBJ_OK));
  EXPECT_EQ(registered(client, "small_page_bytes"), kBytes);
  if (status_of(client).at("arena").at("small_page_bytes") != 0) return;
  allocate(client, 2 * kMiB + 5000);  // it ends within a huge page
  EXPECT_EQ(registered(client, "small_page_bytes"), kBytes);
}

TEST(Buffers, beyond_the_limit_are_refused_with_its_name) {
  const ObjdProcess objd(Flags{"--registered-memory-max", "8M"});
  const Client client = objd.open();
  const Client other = objd.open();
  void* const first = allocate(client, kBytes);
  void* second = nullptr;
  EXPECT_THAT(obj_alloc(other.get(), 2 * kMiB + 1, &second), Gives(OBJ_ELIMIT));
  EXPECT_THAT(obj_last_error(), HasSubstr("registered_memory_max"));
  EXPECT_THAT(obj_alloc(other.get(), uint64_t{1} << 34, &second), Gives(OBJ_ELIMIT));
  EXPECT_EQ(registered(client, "refusals"), 2U);
  EXPECT_THAT(obj_free(client.get(), first), Gives(OBJ_OK));
  EXPECT_THAT(obj_alloc(other.get(), 8 * kMiB, &second), Gives(OBJ_OK));
}

TEST(Buffers, must_be_shared_memory_that_is_mapped_as_stated) {
  const ObjdProcess objd;
  const Client client = objd.open();
  const OwnFile own;
  const OwnFile another;
  const OwnFile copied(kBytes, MAP_PRIVATE);
  const UniqueFd device(::open("/dev/zero", O_RDWR | O_CLOEXEC));
  const std::string path = "/proc/self/fd/" + std::to_string(own.file.get());
  const UniqueFd read_only(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const auto refusal = [&](void* memory, uint64_t size_bytes, int fd, uint64_t offset) {
    EXPECT_THAT(obj_register(client.get(), memory, size_bytes, fd, offset), Gives(OBJ_EINVAL));
    return std::string(obj_last_error());
  };
  EXPECT_THAT(refusal(own.bytes, kBytes, device.get(), 0), HasSubstr("no shared memory"));
  EXPECT_THAT(refusal(own.bytes, kBytes, -1, 0), HasSubstr("no shared memory"));
  EXPECT_THAT(refusal(own.bytes, kBytes, read_only.get(), 0), HasSubstr("read-only"));
  EXPECT_THAT(refusal(own.bytes, 0, own.file.get(), 0), HasSubstr("empty"));
  EXPECT_THAT(refusal(own.bytes, kBytes + 1, own.file.get(), 0), HasSubstr("beyond"));
  EXPECT_THAT(refusal(own.bytes, 2, own.file.get(), UINT64_MAX), HasSubstr("beyond"));
  EXPECT_THAT(refusal(own.bytes, kMiB, own.file.get(), kMiB), HasSubstr("mapped"));
  EXPECT_THAT(refusal(another.bytes, kBytes, own.file.get(), 0), HasSubstr("mapped"));
  EXPECT_THAT(refusal(copied.bytes, kBytes, copied.file.get(), 0), HasSubstr("MAP_SHARED"));
  EXPECT_EQ(registered(client), 0U);
  ASSERT_THAT(own.register_with(client), Gives(OBJ_OK));
  EXPECT_THAT(refusal(own.bytes + 5, 1, own.file.get(), 5), HasSubstr("overlaps"));
  void* memory = nullptr;
  EXPECT_THAT(obj_alloc(client.get(), 0, &memory), Gives(OBJ_EINVAL));
}

// The socket of a request, as a client without libobj gets it.
UniqueFd ask(const RawClient& client, const session::StatusQuery& query) {
  EXPECT_TRUE(send_packet(client.socket(), std::as_bytes(std::span(&query, 1)), {}));
  session::StatusReply reply{};
  auto packet = receive_packet(client.socket(), &reply, sizeof reply, kForeverNs);
  return std::move(packet.value().fds.at(0));
}

BufferStatus answer_on(const UniqueFd& socket) {
  session::BufferReply reply{};
  EXPECT_TRUE(receive_packet(socket.get(), &reply, sizeof reply, kForeverNs));
  return reply.status;
}

TEST(Buffers, are_checked_by_objd_too_and_leave_no_descriptor_there) {
  const ObjdProcess objd;
  const Client witness = objd.open();
  status_of(witness);
  const size_t before = objd.descriptor_count();
  {
    const RawClient raw(objd.socket());
    const auto open = [&](uint64_t offset, uint64_t size_bytes) {
      const session::BufferExtent extent{offset, size_bytes};
      return ask(raw, session::query_with(StatusTopic::kRegisterBuffer, extent));
    };
    const auto offer = [&](uint64_t offset, const std::vector<int>& files) {
      const UniqueFd socket = open(offset, kBytes);
      const session::BufferFile packet{};
      EXPECT_TRUE(send_packet(socket.get(), std::as_bytes(std::span(&packet, 1)), files));
      return answer_on(socket);
    };
    const OwnFile own;
    const int file = own.file.get();
    EXPECT_EQ(offer(0, {file}), BufferStatus::kInvalid) << "it has no pages";
    std::memset(own.bytes, 1, kBytes);
    EXPECT_EQ(offer(0, {}), BufferStatus::kInvalid);
    EXPECT_EQ(offer(0, {file, file}), BufferStatus::kInvalid);
    EXPECT_EQ(offer(0, {raw.socket()}), BufferStatus::kInvalid);
    EXPECT_EQ(offer(1, {file}), BufferStatus::kInvalid);
    EXPECT_EQ(answer_on(open(UINT64_MAX, 2)), BufferStatus::kInvalid);
    EXPECT_EQ(answer_on(ask(raw, session::query_with(StatusTopic::kUnregisterBuffer, 77U))),
              BufferStatus::kInvalid);
    EXPECT_EQ(offer(0, {file}), BufferStatus::kOk);
    const UniqueFd never_used = open(0, kMiB);
    EXPECT_EQ(registered(witness), kBytes + kMiB);
    ::shutdown(raw.socket(), SHUT_RDWR);
    EXPECT_TRUE(has_none_soon(witness));
  }
  EXPECT_TRUE(wait_until([&] { return objd.descriptor_count() <= before; }));
}

TEST(Buffers, belong_to_the_parent_after_a_fork) {
  const ObjdProcess objd;
  const Client client = objd.open();
  auto* const memory = static_cast<char*>(allocate(client, kMiB));
  Child child([&](TalkLine&) {
    void* more = nullptr;
    const bool is_refused = obj_free(client.get(), memory) == OBJ_EFORKED &&
                            obj_alloc(client.get(), 1, &more) == OBJ_EFORKED;
    obj_close(client.get());
    memory[0] = 'c';
    return is_refused ? 0 : 1;
  });
  EXPECT_EQ(child.wait(), 0);
  EXPECT_EQ(memory[0], 'c');
  EXPECT_EQ(registered(client), kMiB);
  EXPECT_THAT(obj_free(client.get(), memory), Gives(OBJ_OK));
}

TEST(Buffers, can_be_freed_when_objd_is_gone) {
  ObjdProcess objd;
  const Client client = objd.open();
  void* memory = allocate(client, kMiB);
  objd.kill();
  EXPECT_THAT(obj_free(client.get(), memory), Gives(OBJ_OK));
  EXPECT_THAT(obj_alloc(client.get(), 1, &memory), Gives(OBJ_EDISCONNECTED));
}

// ---- reads --------------------------------------------------------------------------------------

constexpr int32_t kReadMs = 30'000;

obj_range range_of(const char* name, void* buffer, size_t size_bytes = kBytes, size_t offset = 0) {
  obj_range range{};
  range.id = id_of(name);
  range.offset = offset;
  range.size_bytes = size_bytes;
  range.buffer = buffer;
  return range;
}

int read_into(const Client& client, void* buffer) {
  obj_range range = range_of("a", buffer);
  return obj_read_ranges(client.get(), &range, 1, kReadMs, nullptr);
}

// The first node has the object "a", and the second reads it. Over TCP the kernel writes to the
// buffer, and between daemons of one host a thread of objd does.
class BufferReads : public testing::TestWithParam<const char*> {
 protected:
  BufferReads() {
    EXPECT_THAT(put(cluster[0].client, id_of("a"), data), Gives(OBJ_OK));
    expect_service();
  }

  bool has_data(const void* memory) const { return std::memcmp(memory, data.data(), kBytes) == 0; }
  // Another client of the reading node is served.
  void expect_service() {
    const Client other = cluster[1].objd->open();
    void* const memory = allocate(other, kBytes);
    ASSERT_THAT(read_into(other, memory), Gives(OBJ_OK));
    EXPECT_TRUE(has_data(memory));
    EXPECT_THAT(obj_free(other.get(), memory), Gives(OBJ_OK));
  }
  // Returns when the first bytes have arrived. The bandwidth limit holds the others back.
  static obj_request* begin_read(const Client& client, obj_range& range) {
    obj_request* request = nullptr;
    EXPECT_THAT(obj_read_ranges_async(client.get(), &range, 1, kReadMs, nullptr, &request),
                Gives(OBJ_OK));
    const auto* const first = static_cast<const volatile uint64_t*>(range.buffer);
    EXPECT_TRUE(wait_until([&] {
      int is_done = 0;
      obj_test(client.get(), &request, &is_done, nullptr);
      return *first != 0;
    }));
    return request;
  }
  int end_of(obj_request* request) const {
    int status = OBJ_OK;
    obj_wait_all(reader.get(), &request, 1, 2 * kReadMs, &status);
    return status;
  }

  const std::string data = pattern(kBytes, 1);
  TestCluster cluster{2, {"--same-host", GetParam(), "--pull-bandwidth", "8M"}};
  const Client& reader = cluster[1].client;
};

INSTANTIATE_TEST_SUITE_P(SameHost, BufferReads, testing::Values("off", "auto"));

TEST_P(BufferReads, fill_their_part_of_a_file_and_nothing_beside_it) {
  constexpr size_t kOffset = 5001;
  const OwnFile own(kBytes + 2 * kOffset);
  ASSERT_THAT(obj_register(reader.get(), own.bytes + kOffset, kBytes, own.file.get(), kOffset),
              Gives(OBJ_OK));
  ASSERT_THAT(read_into(reader, own.bytes + kOffset), Gives(OBJ_OK));
  const std::string margin(kOffset, '\0');
  EXPECT_TRUE(std::string_view(own.bytes, own.size_bytes) == margin + data + margin);
  // This range leaves the buffer, so it goes through the lanes.
  ASSERT_THAT(read_into(reader, own.bytes + kOffset + 1), Gives(OBJ_OK));
  EXPECT_TRUE(has_data(own.bytes + kOffset + 1));
}

TEST_P(BufferReads, keep_their_buffer_from_being_freed) {
  obj_range range = range_of("a", allocate(reader, kBytes));
  obj_request* const request = begin_read(reader, range);
  EXPECT_THAT(obj_free(reader.get(), range.buffer), Gives(OBJ_EINVAL));
  EXPECT_THAT(obj_last_error(), HasSubstr("in use"));
  ASSERT_THAT(end_of(request), Gives(OBJ_OK));
  EXPECT_TRUE(has_data(range.buffer));
  EXPECT_THAT(obj_free(reader.get(), range.buffer), Gives(OBJ_OK));
}

TEST_P(BufferReads, fail_if_the_file_shrinks_and_work_when_it_is_registered_again) {
  const OwnFile own;
  ASSERT_THAT(own.register_with(reader), Gives(OBJ_OK));
  obj_range range = range_of("a", own.bytes);
  obj_request* const request = begin_read(reader, range);
  ASSERT_EQ(::ftruncate(own.file.get(), 0), 0);
  EXPECT_THAT(end_of(request), Gives(OBJ_EINVAL));
  expect_service();
  ASSERT_EQ(::ftruncate(own.file.get(), kBytes), 0);
  EXPECT_THAT(read_into(reader, own.bytes), Gives(OBJ_EINVAL));
  ASSERT_THAT(obj_unregister(reader.get(), own.bytes), Gives(OBJ_OK));
  ASSERT_THAT(own.register_with(reader), Gives(OBJ_OK));
  ASSERT_THAT(read_into(reader, own.bytes), Gives(OBJ_OK));
  EXPECT_TRUE(has_data(own.bytes));
}

TEST_P(BufferReads, fail_if_bytes_that_have_arrived_are_punched_out) {
  const OwnFile own;
  ASSERT_THAT(own.register_with(reader), Gives(OBJ_OK));
  obj_range range = range_of("a", own.bytes);
  obj_request* const request = begin_read(reader, range);
  ASSERT_EQ(::fallocate(own.file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096), 0);
  EXPECT_THAT(end_of(request), Gives(OBJ_EINVAL));
  expect_service();
}

TEST_P(BufferReads, of_a_client_that_dies_end_and_give_its_buffer_back) {
  // User-Mode Linux 6.1 leaves the pages of MADV_DONTFORK mappings in a child, where they show
  // through the child's next mappings. So no session is open at the fork.
  cluster[0].client.reset();
  cluster[1].client.reset();
  Child child([&](TalkLine& line) {
    const Client client = cluster[1].objd->open();
    obj_range range = range_of("a", allocate(client, kBytes));
    begin_read(client, range);
    line.say("reading");
    return static_cast<int>(line.hear().size());
  });
  ASSERT_EQ(child.line().hear(), "reading");
  EXPECT_EQ(child.kill(), -SIGKILL);
  EXPECT_TRUE(has_none_soon(cluster[1].objd->open()));
  expect_service();
}

TEST_P(BufferReads, do_not_keep_objd_from_stopping) {
  obj_range range = range_of("a", allocate(reader, kBytes));
  obj_request* const request = begin_read(reader, range);
  EXPECT_EQ(cluster[1].objd->terminate(), 0);
  EXPECT_THAT(end_of(request), Gives(OBJ_EDISCONNECTED));
  EXPECT_THAT(obj_free(reader.get(), range.buffer), Gives(OBJ_OK));
}

}  // namespace
}  // namespace obj::buffers_test
