// SPDX-License-Identifier: Apache-2.0
// tests/loopback/restart_test.cc -- C clients across obj_restart(), and across a crash of objd.
#include <gtest/gtest.h>
#include <poll.h>

#include <array>
#include <cstring>
#include <fstream>
#include <string>
#include <vector>

#include "tests/loopback/support/objd_process.hh"
#include "tests/loopback/support/raw_client.hh"
#include "tests/loopback/support/wait_until.hh"

namespace obj::restart_test {
namespace {

constexpr int32_t kPatienceMs = 60'000;
constexpr size_t kMiB = 1 << 20;

bool maps_an_arena() {
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    if (line.contains("memfd:objd-arena")) return true;
  }
  return false;
}

bool is_readable(int fd, int timeout_ms) {
  pollfd wanted{fd, POLLIN, 0};
  return ::poll(&wanted, 1, timeout_ms) == 1;
}

class Restarts : public testing::Test {
 protected:
  void restart() { ASSERT_THAT(obj_restart(objd_.open().get(), kPatienceMs), Gives(OBJ_OK)); }
  void crash() {
    objd_.kill();
    objd_.restart();
  }
  // Overwrites all memory that nobody holds.
  void churn() {
    for (int i = 0; i < 40; i++) {
      ASSERT_THAT(
          put_cache(client_, id_of("churn " + std::to_string(i)), pattern(kMiB, 99), kPatienceMs),
          Gives(OBJ_OK));
    }
  }
  obj_request* start_get(const obj_id& id, obj_view& view, int32_t timeout_ms = OBJ_FOREVER) {
    obj_request* request = nullptr;
    EXPECT_THAT(obj_get_async(client_.get(), &id, timeout_ms, &view, &request), Gives(OBJ_OK));
    return request;
  }

  ObjdProcess objd_;
  Client client_ = objd_.open();
  const obj_id id_ = id_of("object");
  const obj_id late_ = id_of("late");
};

TEST_F(Restarts, keep_views_of_deleted_objects_and_unsealed_objects) {
  const std::string data = pattern(kMiB, 1);
  ASSERT_THAT(put(client_, id_, data), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(client_, id_, view), Gives(OBJ_OK));
  ASSERT_THAT(obj_delete(client_.get(), &id_), Gives(OBJ_OK));
  obj_buffer buffer{};
  ASSERT_THAT(obj_create(client_.get(), &late_, kMiB, 0, 0, &buffer), Gives(OBJ_OK));
  std::memcpy(buffer.data, data.data(), kMiB);
  restart();
  restart();
  churn();
  EXPECT_TRUE(data_of(view) == data);
  EXPECT_FALSE(contains(client_, id_));
  EXPECT_THAT(obj_release(client_.get(), &view), Gives(OBJ_OK));
  ASSERT_THAT(obj_seal(client_.get(), &buffer), Gives(OBJ_OK));
  ASSERT_THAT(get(client_, late_, view), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
}

TEST_F(Restarts, leave_hits_local) {
  ASSERT_THAT(put(client_, id_, "bytes"), Gives(OBJ_OK));
  restart();
  obj_view view{};
  ASSERT_THAT(get(client_, id_, view), Gives(OBJ_OK));
  EXPECT_EQ(status_of(client_)["counters"]["slow_gets"], 0);
}

TEST_F(Restarts, repeat_waiting_gets_with_the_rest_of_their_time) {
  std::array<obj_view, 2> views{};
  std::array requests{start_get(late_, views[0]), start_get(id_, views[1], 1500)};
  ASSERT_TRUE(wait_until([&] { return status_of(client_)["waiting"]["gets"] >= 1; }));
  restart();
  ASSERT_THAT(put(objd_.open(), late_, "late"), Gives(OBJ_OK));
  std::array<int, 2> statuses{};
  obj_wait_all(client_.get(), requests.data(), 2, kPatienceMs, statuses.data());
  ASSERT_THAT(statuses[0], Gives(OBJ_OK));
  EXPECT_EQ(data_of(views[0]), "late");
  EXPECT_THAT(statuses[1], Gives(OBJ_ENOTFOUND));
}

// It has more ids than tags. Nobody drives it, so each restart finds it at another stage.
TEST_F(Restarts, continue_a_long_multi_get_at_any_stage) {
  constexpr size_t kCount = 40;
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.requests_max = 16;
  const Client reader = objd_.open(options);
  std::vector<obj_id> ids;
  for (size_t i = 0; i < kCount; i++) ids.push_back(id_of(std::to_string(i)));
  std::vector<obj_view> views(kCount);
  std::vector<int> statuses(kCount);
  obj_request* request = nullptr;
  ASSERT_THAT(obj_get_many_async(reader.get(), ids.data(), kCount, OBJ_FOREVER, 0, views.data(),
                                 statuses.data(), &request),
              Gives(OBJ_OK));
  int status = OBJ_EINVAL;
  for (int round = 0, done = 0; done == 0 && round < 30; round++) {
    restart();
    for (size_t i = 0; round == 6 && i < kCount; i++) {
      ASSERT_THAT(put(client_, ids[i], std::to_string(i)), Gives(OBJ_OK));
    }
    ASSERT_THAT(obj_test(reader.get(), &request, &done, &status), Gives(OBJ_OK));
  }
  ASSERT_THAT(status, Gives(OBJ_OK));
  for (size_t i = 0; i < kCount; i++) EXPECT_EQ(data_of(views[i]), std::to_string(i));
}

TEST_F(Restarts, honour_the_pins_of_a_client_that_never_calls) {
  const std::string data = pattern(kMiB, 1);
  ASSERT_THAT(put_cache(client_, id_, data), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(client_, id_, view), Gives(OBJ_OK));
  const void* const bytes = view.data;
  const RawClient idle(objd_.socket());
  idle.header().pin_cells_used = 1;
  idle.pins()[0] = view.private_[0];
  ASSERT_THAT(obj_release(client_.get(), &view), Gives(OBJ_OK));
  restart();
  restart();
  churn();
  EXPECT_EQ(std::memcmp(bytes, data.data(), kMiB), 0);
}

TEST_F(Restarts, do_not_gather_descriptors) {
  restart();
  ASSERT_TRUE(wait_until([&] { return status_of(client_)["sessions"].size() == 1; }));
  const size_t before = objd_.descriptor_count();
  restart();
  restart();
  EXPECT_TRUE(wait_until([&] { return objd_.descriptor_count() <= before; }));
}

TEST_F(Restarts, after_a_crash_requests_of_two_sessions_can_be_awaited_together) {
  std::array<obj_view, 2> views{};
  std::array<obj_request*, 2> requests{start_get(late_, views[0]), nullptr};
  crash();
  requests[1] = start_get(id_, views[1]);
  ASSERT_THAT(put(client_, id_, "bytes"), Gives(OBJ_OK));
  std::array<int, 2> statuses{};
  EXPECT_THAT(obj_wait_all(client_.get(), requests.data(), 2, kPatienceMs, statuses.data()),
              Gives(OBJ_EDISCONNECTED));
  EXPECT_THAT(statuses[0], Gives(OBJ_EDISCONNECTED));
  EXPECT_THAT(statuses[1], Gives(OBJ_OK));
  EXPECT_TRUE(requests[0] == nullptr && requests[1] == nullptr);
}

TEST_F(Restarts, after_a_crash_the_completion_descriptor_goes_on) {
  int fd = -1;
  ASSERT_THAT(obj_completion_fd(client_.get(), &fd), Gives(OBJ_OK));
  std::array<obj_view, 2> views{};
  ASSERT_THAT(obj_watch(client_.get(), start_get(late_, views[0]), nullptr), Gives(OBJ_OK));
  crash();
  ASSERT_THAT(obj_watch(client_.get(), start_get(id_, views[1]), nullptr), Gives(OBJ_OK));
  obj_completion completion{};
  size_t count = 0;
  ASSERT_THAT(obj_collect(client_.get(), &completion, 1, &count), Gives(OBJ_OK));
  ASSERT_EQ(count, 1U);
  EXPECT_THAT(completion.status, Gives(OBJ_EDISCONNECTED));
  EXPECT_FALSE(is_readable(fd, 0));
  ASSERT_THAT(put(objd_.open(), id_, "bytes"), Gives(OBJ_OK));
  ASSERT_TRUE(is_readable(fd, kPatienceMs));
  ASSERT_THAT(obj_collect(client_.get(), &completion, 1, &count), Gives(OBJ_OK));
  ASSERT_EQ(count, 1U);
  EXPECT_THAT(completion.status, Gives(OBJ_OK));
}

TEST_F(Restarts, after_a_crash_buffers_are_registered_again) {
  void* memory = nullptr;
  ASSERT_THAT(obj_alloc(client_.get(), kMiB, &memory), Gives(OBJ_OK));
  for (uint32_t round = 1; round <= 2; round++) {
    crash();
    const std::string data = pattern(kMiB, round);
    ASSERT_THAT(put(client_, id_, data), Gives(OBJ_OK));
    EXPECT_EQ(status_of(client_)["buffers"]["bytes"], kMiB);
    obj_range range{};
    range.id = id_;
    range.size_bytes = kMiB;
    range.buffer = memory;
    ASSERT_THAT(obj_read_ranges(client_.get(), &range, 1, kPatienceMs, 0), Gives(OBJ_OK));
    EXPECT_EQ(std::memcmp(memory, data.data(), kMiB), 0);
  }
  EXPECT_THAT(obj_free(client_.get(), memory), Gives(OBJ_OK));
  EXPECT_EQ(status_of(client_)["buffers"]["bytes"], 0);
  EXPECT_THAT(obj_free(client_.get(), memory), Gives(OBJ_EINVAL));
}

TEST_F(Restarts, after_a_crash_the_last_view_or_buffer_lets_go_of_the_arena) {
  ASSERT_THAT(put(client_, id_, "bytes"), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(client_, id_, view), Gives(OBJ_OK));
  obj_buffer buffer{};
  ASSERT_THAT(obj_create(client_.get(), &late_, 8, 0, 0, &buffer), Gives(OBJ_OK));
  objd_.kill();
  EXPECT_THAT(put(client_, late_, "x"), Gives(OBJ_EDISCONNECTED));
  EXPECT_EQ(data_of(view), "bytes");
  EXPECT_THAT(obj_release(client_.get(), &view), Gives(OBJ_OK));
  EXPECT_TRUE(maps_an_arena());
  EXPECT_THAT(obj_seal(client_.get(), &buffer), Gives(OBJ_EDISCONNECTED));
  EXPECT_FALSE(maps_an_arena());
}

}  // namespace
}  // namespace obj::restart_test
