// SPDX-License-Identifier: Apache-2.0
// tests/client/completion_fd_test.cc -- obj_completion_fd(), obj_watch() and obj_collect().
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <obj/obj.h>
#include <poll.h>

#include <array>
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/open_client.hh"
#include "tests/counts.hh"

namespace obj::test::completion_fd_test {
namespace {

using session::RequestOp;
using testing::HasSubstr;

// Alone, less than the time after which the timer would wake a test.
int patience_ms() { return static_cast<int>(time_limit_ms(8000)); }

class CompletionFdTest : public testing::Test {
 protected:
  explicit CompletionFdTest(uint64_t grace_ms = 60'000)
      : client_(open_impatient(daemon_.path(), grace_ms)) {
    EXPECT_EQ(obj_completion_fd(client_.get(), &fd_), OBJ_OK);
  }

  bool is_readable(int timeout_ms = 0) const {
    pollfd watched{fd_, POLLIN, 0};
    return ::poll(&watched, 1, timeout_ms) == 1;
  }
  obj_request* watch_get(int32_t timeout_ms = OBJ_FOREVER) {
    obj_request* request = nullptr;
    EXPECT_EQ(obj_get_async(client_.get(), &id_, timeout_ms, &view_, &request), OBJ_OK);
    EXPECT_EQ(obj_watch(client_.get(), request, &view_), OBJ_OK);
    return request;
  }
  // Calls the library only when the descriptor is readable.
  obj_completion next_completion() {
    obj_completion completion{nullptr, 77};
    for (size_t count = 0; count == 0 && is_readable(patience_ms()); wake_ups_++) {
      if (obj_collect(client_.get(), &completion, 1, &count) != OBJ_OK) break;
    }
    return completion;
  }
  uint32_t sleep_flag() { return daemon_.segment().header().client_sleeps.load(); }

  FakeDaemon daemon_;
  ClientHandle client_;
  int fd_ = -1;
  obj_id id_ = id_named("an object");
  obj_view view_{};
  size_t wake_ups_ = 0;
};

TEST_F(CompletionFdTest, is_readable_at_once_after_a_local_hit_and_not_after_its_collection) {
  ASSERT_EQ(put(client_, id_, "here"), OBJ_OK);
  EXPECT_FALSE(is_readable());
  watch_get();
  EXPECT_TRUE(is_readable());
  const obj_completion completion = next_completion();
  EXPECT_EQ(completion.context, &view_);
  EXPECT_EQ(completion.status, OBJ_OK);
  EXPECT_EQ(data_of(view_), "here");
  EXPECT_FALSE(is_readable());
}

TEST_F(CompletionFdTest, asks_for_the_doorbell_only_while_a_watched_request_is_pending) {
  EXPECT_EQ(sleep_flag(), session::kClientAwake);
  obj_request* request = watch_get();
  EXPECT_EQ(sleep_flag(), session::kClientSleepsOnBell);
  EXPECT_FALSE(is_readable(20));
  int done = 0;
  EXPECT_EQ(obj_test(client_.get(), &request, &done, nullptr), OBJ_EINVAL);
  EXPECT_EQ(obj_watch(client_.get(), request, nullptr), OBJ_EINVAL);
  ASSERT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
  EXPECT_EQ(next_completion().status, OBJ_ECANCELLED);
  EXPECT_EQ(sleep_flag(), session::kClientAwake);
}

TEST_F(CompletionFdTest, hears_of_an_answer_that_a_blocking_call_has_read) {
  watch_get();
  ASSERT_EQ(put(client_, id_, "late"), OBJ_OK);
  EXPECT_EQ(next_completion().status, OBJ_OK);
  EXPECT_EQ(data_of(view_), "late");
}

TEST_F(CompletionFdTest, gets_the_doorbell_back_from_a_thread_that_has_waited) {
  obj_request* const request = watch_get();
  const obj_id missing = id_named("missing");
  obj_view view;
  ASSERT_EQ(obj_get(client_.get(), &missing, 20, &view), OBJ_ENOTFOUND);
  EXPECT_EQ(sleep_flag(), session::kClientSleepsOnBell);
  ASSERT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
  EXPECT_EQ(next_completion().status, OBJ_ECANCELLED);
}

TEST_F(CompletionFdTest, drives_large_puts_and_batches_through_their_steps) {
  std::string data(100'000, 'x');
  obj_request* request = nullptr;
  ASSERT_EQ(obj_put_async(client_.get(), &id_, data.data(), data.size(), nullptr, 0, 0, &request),
            OBJ_OK);
  ASSERT_EQ(obj_watch(client_.get(), request, nullptr), OBJ_OK);
  EXPECT_EQ(next_completion().status, OBJ_OK);

  const iovec part{data.data(), 5000};
  std::vector<obj_id> ids(200);
  std::vector<obj_put_entry> entries;
  for (obj_id& id : ids) {
    obj_id_random(&id);
    entries.push_back({&id, &part, 1, nullptr, 0, nullptr});
  }
  std::vector<int> statuses(ids.size());
  ASSERT_EQ(obj_put_many_async(client_.get(), entries.data(), entries.size(), 0, statuses.data(),
                               &request),
            OBJ_OK);
  ASSERT_EQ(obj_watch(client_.get(), request, nullptr), OBJ_OK);
  EXPECT_EQ(next_completion().status, OBJ_OK);
  EXPECT_EQ(daemon_.seen(RequestOp::kSeal), 201u);
}

// A timer would rescue a forgotten put, but only after 10 ms.
TEST_F(CompletionFdTest, the_first_collection_after_a_grant_seals_the_put) {
  std::string data(100'000, 'x');
  const iovec part{data.data(), data.size()};
  const obj_put_entry entry{&id_, &part, 1, nullptr, 0, nullptr};
  int status = 77;
  obj_request* request = nullptr;
  daemon_.freeze();
  EXPECT_EQ(obj_put_many_async(client_.get(), &entry, 1, 0, &status, &request), OBJ_OK);
  EXPECT_EQ(obj_watch(client_.get(), request, nullptr), OBJ_OK);
  daemon_.thaw();
  EXPECT_EQ(next_completion().status, OBJ_OK);
  if (counts_are_checked()) {
    EXPECT_LE(wake_ups_, 2u) << "for the grant and for the answer to the seal";
  }
}

TEST_F(CompletionFdTest, empties_the_doorbell_because_a_full_one_cannot_ring) {
  daemon_.freeze();
  watch_get(0);
  daemon_.thaw();
  EXPECT_EQ(next_completion().status, OBJ_ENOTFOUND);
  pollfd bell{daemon_.segment().bell_to_client.get(), POLLIN, 0};
  EXPECT_EQ(::poll(&bell, 1, 0), 0);
}

TEST_F(CompletionFdTest, a_failure_ends_the_list_so_that_its_message_can_be_read) {
  std::array<obj_request*, 2> requests{};
  for (obj_request*& request : requests) {
    ASSERT_EQ(obj_wait_object_async(client_.get(), &id_, 0, &request), OBJ_OK);
    ASSERT_EQ(obj_watch(client_.get(), request, nullptr), OBJ_OK);
  }
  ASSERT_EQ(put(client_, id_named("behind them"), "x"), OBJ_OK);
  for (size_t i = 0; i < requests.size(); i++) {
    ASSERT_TRUE(is_readable());
    std::array<obj_completion, 8> completions{};
    size_t count = 0;
    ASSERT_EQ(obj_collect(client_.get(), completions.data(), completions.size(), &count), OBJ_OK);
    EXPECT_EQ(count, 1u);
    EXPECT_THAT(obj_last_error(), HasSubstr("was not found"));
  }
}

TEST_F(CompletionFdTest, a_collection_without_room_is_refused) {
  obj_completion completion{};
  size_t count = 0;
  EXPECT_EQ(obj_collect(client_.get(), &completion, 0, &count), OBJ_EINVAL);
}

TEST_F(CompletionFdTest, stays_readable_once_the_daemon_is_gone) {
  watch_get();
  daemon_.die();
  EXPECT_EQ(next_completion().status, OBJ_EDISCONNECTED);
  obj_completion completion{};
  size_t count = 7;
  EXPECT_EQ(obj_collect(client_.get(), &completion, 1, &count), OBJ_EDISCONNECTED);
  EXPECT_EQ(count, 0u);
  EXPECT_TRUE(is_readable());
}

TEST_F(CompletionFdTest, reports_the_death_of_the_daemon_without_a_request) {
  daemon_.die();
  ASSERT_TRUE(is_readable(patience_ms()));
  obj_completion completion{};
  size_t count = 0;
  EXPECT_EQ(obj_collect(client_.get(), &completion, 1, &count), OBJ_EDISCONNECTED);
}

TEST_F(CompletionFdTest, loses_no_wake_up_beside_threads_that_come_and_go) {
  std::atomic<bool> is_over = false;
  const std::jthread other([&] {
    const obj_id missing = id_named("missing");
    obj_view view;
    // The long waits reach the doorbell.
    for (int32_t round = 0; !is_over; round++) {
      obj_get(client_.get(), &missing, round % 64 == 63 ? 70 : round % 2, &view);
    }
  });
  constexpr size_t kRounds = 400;
  for (size_t round = 0; round < kRounds && !HasFailure(); round++) {
    watch_get(static_cast<int32_t>(round % 3 == 0));
    EXPECT_EQ(next_completion().status, OBJ_ENOTFOUND);
  }
  is_over = true;
}

class SilentDaemonTest : public CompletionFdTest {
 protected:
  SilentDaemonTest() : CompletionFdTest(50) { daemon_.freeze(); }
};

TEST_F(SilentDaemonTest, a_watched_request_ends_by_the_timer) {
  watch_get(10);
  EXPECT_EQ(next_completion().status, OBJ_ETIMEOUT);
  EXPECT_THAT(obj_last_error(), HasSubstr("does not answer"));
  if (counts_are_checked()) {
    EXPECT_LE(wake_ups_, 2u);
  }
  EXPECT_FALSE(is_readable());
}

TEST_F(SilentDaemonTest, the_timer_is_set_again_after_it_has_run_out) {
  for (int round = 0; round < 2; round++) {
    watch_get(10);
    ASSERT_EQ(next_completion().status, OBJ_ETIMEOUT) << round;
  }
}

TEST_F(SilentDaemonTest, a_watched_batch_ends_by_the_timer) {
  int status = 77;
  obj_request* request = nullptr;
  ASSERT_EQ(obj_delete_many_async(client_.get(), &id_, 1, &status, &request), OBJ_OK);
  ASSERT_EQ(obj_watch(client_.get(), request, nullptr), OBJ_OK);
  EXPECT_EQ(next_completion().status, OBJ_ETIMEOUT);
  EXPECT_EQ(status, OBJ_ETIMEOUT);
  if (counts_are_checked()) {
    EXPECT_LE(wake_ups_, 2u);
  }
}

}  // namespace
}  // namespace obj::test::completion_fd_test
