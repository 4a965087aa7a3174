// SPDX-License-Identifier: Apache-2.0
// tests/client/waiting_test.cc -- obj_get_many() and obj_wait(): batches, limits, leftovers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <obj/obj.h>

#include <algorithm>
#include <atomic>
#include <barrier>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.hh"
#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/open_client.hh"
#include "tests/counts.hh"

namespace obj::test::waiting_test {
namespace {

using session::RequestOp;
using testing::AnyOf;
using testing::Each;
using testing::ElementsAre;

constexpr FakeSizes kSizes{
    .requests_max = 16, .pins_max = 64, .slots = 256, .arena_bytes = 4 << 20};
constexpr uint32_t kWaitsMax = 12;  // the other tags are for puts

class WaitingTest : public testing::Test {
 protected:
  FakeDaemon daemon_{kSizes};
  ClientHandle client_ = open_client(daemon_.path());

  static std::vector<obj_id> ids(size_t count, const std::string& prefix = "id ") {
    std::vector<obj_id> made;
    for (size_t i = 0; i < count; i++) made.push_back(id_named(prefix + std::to_string(i)));
    return made;
  }
  void add(const obj_id& id) { daemon_.add_object(object_id(id), "bytes", ""); }
  void put_all_when_all_tags_for_waits_are_taken(const std::vector<obj_id>& all, RequestOp by) {
    while (daemon_.seen(by) < kWaitsMax) std::this_thread::yield();
    for (const obj_id& id : all) {
      const int status = put(client_, id, "bytes", {}, 1000);
      EXPECT_EQ(status, OBJ_OK) << obj_last_error();
      if (status != OBJ_OK) add(id);  // for those who wait
    }
  }
  // Until as many operations are in flight as there are tags, all held by this call: so no other,
  // left over, holds one any more.
  void await_all_tags() {
    std::vector<obj_request*> requests(kSizes.requests_max);
    std::vector<obj_view> views(kSizes.requests_max);
    const obj_id id = id_named("nothing");
    for (size_t i = 0; i < requests.size(); i++) {
      int status;
      do {
        status = obj_get_async(client_.get(), &id, OBJ_FOREVER, &views[i], &requests[i]);
      } while (status == OBJ_ELIMIT);
      ASSERT_EQ(status, OBJ_OK);
    }
    for (obj_request* request : requests) EXPECT_EQ(obj_cancel(client_.get(), request), OBJ_OK);
    EXPECT_EQ(obj_wait_all(client_.get(), requests.data(), requests.size(), OBJ_FOREVER, nullptr),
              OBJ_ECANCELLED);
  }
};

TEST_F(WaitingTest, get_many_gets_hits_and_misses_and_says_which) {
  const auto all = ids(5);
  add(all[1]);
  add(all[3]);
  std::vector<obj_view> views(5);
  std::vector<int> statuses(5, 77);
  EXPECT_EQ(obj_get_many(client_.get(), all.data(), 5, 0, views.data(), statuses.data()),
            OBJ_ENOTFOUND);
  EXPECT_THAT(statuses, ElementsAre(OBJ_ENOTFOUND, OBJ_OK, OBJ_ENOTFOUND, OBJ_OK, OBJ_ENOTFOUND));
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("3 of 5"));
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), 3u);
  EXPECT_EQ(daemon_.segment().pins_held(), 2u);
  EXPECT_EQ(obj_release(client_.get(), &views[1]), OBJ_OK);
  EXPECT_EQ(obj_release(client_.get(), &views[3]), OBJ_OK);
}

// So that obj_release_many() of all of them releases what was got, and nothing else.
TEST_F(WaitingTest, get_many_empties_the_views_of_what_it_does_not_get) {
  const auto all = ids(3);
  add(all[0]);
  add(all[1]);
  obj_view held{};
  ASSERT_EQ(obj_get(client_.get(), &all[0], 0, &held), OBJ_OK);
  std::vector<obj_view> views(70, held);
  std::vector<int> statuses(70);
  std::vector<obj_id> wanted(70, all[1]);
  wanted[0] = all[2];
  EXPECT_EQ(obj_get_many(client_.get(), wanted.data(), 70, 0, views.data(), statuses.data()),
            OBJ_ELIMIT);  // there are 64 pins
  EXPECT_EQ(obj_release_many(client_.get(), views.data(), 70), OBJ_OK) << obj_last_error();
  EXPECT_EQ(daemon_.segment().pins_held(), 1u);
  EXPECT_EQ(obj_release(client_.get(), &held), OBJ_OK);
}

TEST_F(WaitingTest, get_many_gets_duplicates_one_view_each) {
  std::vector<obj_id> same(3, id_named("one"));
  add(same[0]);
  std::vector<obj_view> views(3);
  std::vector<int> statuses(3);
  EXPECT_EQ(obj_get_many(client_.get(), same.data(), 3, 0, views.data(), statuses.data()), OBJ_OK);
  EXPECT_EQ(daemon_.segment().pins_held(), 3u);
  EXPECT_EQ(obj_release_many(client_.get(), views.data(), 3), OBJ_OK);
  EXPECT_EQ(daemon_.segment().pins_held(), 0u);
}

TEST_F(WaitingTest, get_many_asks_for_more_than_requests_max_without_overrunning_the_daemon) {
  const auto all = ids(50);
  for (const obj_id& id : all) add(id);
  for (uint32_t slot = 0; slot < 50; slot++) daemon_.table().unlink(slot);  // all must be asked for
  std::vector<obj_view> views(50);
  std::vector<int> statuses(50);
  ASSERT_EQ(obj_get_many(client_.get(), all.data(), 50, 1000, views.data(), statuses.data()),
            OBJ_OK)
      << obj_last_error();
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), 50u);
  EXPECT_LE(daemon_.most_in_flight(), kSizes.requests_max);
  for (const obj_view& view : views) EXPECT_EQ(data_of(view), "bytes");
  EXPECT_EQ(obj_release_many(client_.get(), views.data(), 50), OBJ_OK);
}

TEST_F(WaitingTest, get_many_beyond_pins_max_gets_what_it_can) {
  std::vector<obj_id> same(70, id_named("one"));
  add(same[0]);
  std::vector<obj_view> views(70);
  std::vector<int> statuses(70);
  EXPECT_EQ(obj_get_many(client_.get(), same.data(), 70, 0, views.data(), statuses.data()),
            OBJ_ELIMIT);
  EXPECT_EQ(std::count(statuses.begin(), statuses.end(), OBJ_OK), 64);
  for (size_t i = 0; i < 70; i++) {
    if (statuses[i] == OBJ_OK) {
      EXPECT_EQ(obj_release(client_.get(), &views[i]), OBJ_OK);
    }
  }
}

// Others may need that memory to get theirs: the daemon says whose turn it is.
TEST_F(WaitingTest, get_many_views_nothing_before_the_daemon_lets_it) {
  const auto all = ids(3);
  daemon_.add_object(object_id(all[0]), std::string(1 << 20, 'x'), "");  // a quarter of the arena
  add(all[1]);
  std::vector<obj_view> views(3);
  std::vector<int> statuses(3);
  const auto get = [&](size_t first, int32_t timeout_ms) {
    const size_t count = 3 - first;
    // The last one's: on a busy machine so little time may be up before the call asks.
    EXPECT_THAT(
        obj_get_many(client_.get(), &all[first], count, timeout_ms, views.data(), statuses.data()),
        AnyOf(OBJ_ENOTFOUND, OBJ_ETIMEOUT));
    EXPECT_THAT(std::span(statuses).first(count - 1), Each(OBJ_OK));
    EXPECT_EQ(daemon_.segment().pins_held(), count - 1);
    EXPECT_EQ(obj_release_many(client_.get(), views.data(), count), OBJ_OK);
  };
  get(0, 1);
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), 3u);
  get(0, 0);
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), 4u) << "who does not wait keeps nobody from anything";
  get(1, 1);
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), 6u) << "even a small view splits the arena";
}

TEST_F(WaitingTest, get_many_of_nothing_is_a_success) {
  EXPECT_EQ(obj_get_many(client_.get(), nullptr, 0, 0, nullptr, nullptr), OBJ_OK);
}

TEST_F(WaitingTest, get_many_waits_for_all_that_are_late) {
  const auto all = ids(3);
  std::thread putter([&] {
    for (uint32_t i = 0; i < 3; i++) {
      while (daemon_.seen(RequestOp::kGet) < 3) std::this_thread::yield();
      add(all[i]);
    }
  });
  std::vector<obj_view> views(3);
  std::vector<int> statuses(3);
  EXPECT_EQ(obj_get_many(client_.get(), all.data(), 3, OBJ_FOREVER, views.data(), statuses.data()),
            OBJ_OK);
  putter.join();
  EXPECT_EQ(obj_release_many(client_.get(), views.data(), 3), OBJ_OK);
}

// A producer and a consumer may share a client, however much the consumer asks for.
TEST_F(WaitingTest, what_a_get_many_of_requests_max_waits_for_can_be_put_by_the_same_client) {
  const auto all = ids(kSizes.requests_max);
  std::thread getter([&] {
    std::vector<obj_view> views(all.size());
    std::vector<int> statuses(all.size());
    EXPECT_EQ(obj_get_many(client_.get(), all.data(), all.size(), OBJ_FOREVER, views.data(),
                           statuses.data()),
              OBJ_OK);
    EXPECT_EQ(obj_release_many(client_.get(), views.data(), views.size()), OBJ_OK);
  });
  while (daemon_.seen(RequestOp::kCallWait) == 0) std::this_thread::yield();
  for (const obj_id& id : all) ASSERT_EQ(put(client_, id, "bytes"), OBJ_OK);
  getter.join();
}

TEST_F(WaitingTest, what_requests_max_threads_wait_for_can_be_put_by_the_same_client) {
  const auto all = ids(kSizes.requests_max);
  std::vector<std::thread> getters;
  for (const obj_id& id : all) {
    getters.emplace_back([&] {
      obj_view view{};
      EXPECT_EQ(obj_get(client_.get(), &id, OBJ_FOREVER, &view), OBJ_OK);
      EXPECT_EQ(obj_release(client_.get(), &view), OBJ_OK);
    });
  }
  put_all_when_all_tags_for_waits_are_taken(all, RequestOp::kGet);
  for (std::thread& getter : getters) getter.join();
}

TEST_F(WaitingTest, what_a_wait_of_as_many_as_it_may_waits_for_can_be_put_by_the_same_client) {
  const auto all = ids(kWaitsMax);
  std::thread waiter([&] {
    std::vector<uint8_t> ready(all.size());
    size_t ready_count = 0;
    EXPECT_EQ(obj_wait(client_.get(), all.data(), all.size(), all.size(), OBJ_FOREVER, ready.data(),
                       &ready_count),
              OBJ_OK);
  });
  put_all_when_all_tags_for_waits_are_taken(all, RequestOp::kWait);
  waiter.join();
}

TEST_F(WaitingTest, wait_returns_at_once_with_enough_in_the_table) {
  const auto all = ids(3);
  add(all[0]);
  add(all[2]);
  std::vector<uint8_t> ready(3, 9);
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 3, 2, OBJ_FOREVER, ready.data(), &ready_count),
            OBJ_OK);
  EXPECT_THAT(ready, ElementsAre(1, 0, 1));
  EXPECT_EQ(ready_count, 2u);
  EXPECT_EQ(daemon_.seen(RequestOp::kWait), 0u);
}

TEST_F(WaitingTest, wait_for_k_of_n_ends_with_the_kth_and_cancels_the_rest) {
  const auto all = ids(10);
  add(all[0]);
  std::thread putter([&] {
    while (daemon_.seen(RequestOp::kWait) < 9) std::this_thread::yield();
    add(all[4]);
    add(all[7]);
  });
  std::vector<uint8_t> ready(10);
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 10, 3, OBJ_FOREVER, ready.data(), &ready_count),
            OBJ_OK);
  putter.join();
  EXPECT_EQ(ready_count, 3u);
  EXPECT_EQ(ready[0] + ready[4] + ready[7], 3);
  await_all_tags();
  EXPECT_EQ(daemon_.seen(RequestOp::kCancel), 7u + kSizes.requests_max);
}

TEST_F(WaitingTest, wait_that_runs_out_of_time_says_what_is_here) {
  const auto all = ids(3);
  add(all[1]);
  std::vector<uint8_t> ready(3, 9);
  size_t ready_count = 9;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 3, 2, 20, ready.data(), &ready_count),
            OBJ_ETIMEOUT);
  EXPECT_THAT(ready, ElementsAre(0, 1, 0));
  EXPECT_EQ(ready_count, 1u);
  await_all_tags();
}

TEST(Waiting, wait_says_why_too_few_came) {
  FakeDaemon daemon(kSizes);
  const obj_id lost = id_named("lost");
  daemon.answer = [&](const session::Request& request) -> std::optional<session::Completion> {
    if (std::memcmp(request.id, lost.bytes, sizeof lost.bytes) != 0) return std::nullopt;
    session::Completion completion{};
    completion.tag = request.tag;
    completion.outcome = session::Outcome::kUnavailable;
    return completion;
  };
  const ClientHandle client = open_client(daemon.path());
  const std::vector<obj_id> all{id_named("absent"), lost, id_named("here")};
  daemon.add_object(object_id(all[2]), "bytes", "");
  std::vector<uint8_t> ready(3);
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client.get(), all.data(), 3, 2, 20, ready.data(), &ready_count),
            OBJ_EUNAVAILABLE);
  EXPECT_THAT(ready, ElementsAre(0, 0, 1));
  EXPECT_EQ(ready_count, 1u);
  EXPECT_EQ(obj_wait(client.get(), all.data(), 3, 1, 20, ready.data(), &ready_count), OBJ_OK);
}

// What obj_wait() left to itself holds tags until the daemon has seen the cancels.
TEST_F(WaitingTest, requests_max_can_be_started_right_after_a_wait_of_as_many_as_it_may) {
  const auto all = ids(kSizes.requests_max);
  add(all[0]);
  daemon_.table().unlink(0);  // it must be asked for
  std::vector<uint8_t> ready(all.size());
  size_t ready_count = 0;
  std::vector<obj_view> views(all.size());
  std::vector<obj_request*> requests(all.size());
  for (int round = 0; round < 10; round++) {
    ASSERT_EQ(
        obj_wait(client_.get(), all.data(), kWaitsMax, 1, OBJ_FOREVER, ready.data(), &ready_count),
        OBJ_OK);
    for (size_t i = 0; i < all.size(); i++) {
      ASSERT_EQ(obj_get_async(client_.get(), &all[i], 0, &views[i], &requests[i]), OBJ_OK)
          << i << ": " << obj_last_error();
    }
    EXPECT_EQ(obj_wait_all(client_.get(), requests.data(), requests.size(), OBJ_FOREVER, nullptr),
              OBJ_ENOTFOUND);
    EXPECT_EQ(obj_release(client_.get(), &views[0]), OBJ_OK);
  }
}

TEST_F(WaitingTest, wait_asks_the_daemon_once_even_without_time) {
  const auto all = ids(2);
  for (const obj_id& id : all) add(id);
  for (uint32_t slot = 0; slot < 2; slot++) daemon_.table().unlink(slot);
  std::vector<uint8_t> ready(2);
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 2, 2, 0, ready.data(), &ready_count), OBJ_OK);
  int present = 0;
  EXPECT_EQ(obj_contains(client_.get(), &all[0], &present), OBJ_OK);
  EXPECT_EQ(present, 1);
}

TEST_F(WaitingTest, wait_counts_a_duplicate_for_each_time_it_is_named) {
  std::vector<obj_id> all{id_named("one"), id_named("one"), id_named("other")};
  std::thread putter([&] {
    while (daemon_.seen(RequestOp::kWait) < 3) std::this_thread::yield();
    add(all[0]);
  });
  std::vector<uint8_t> ready(3);
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 3, 2, OBJ_FOREVER, ready.data(), &ready_count),
            OBJ_OK);
  EXPECT_THAT(ready, ElementsAre(1, 1, 0));
  putter.join();
}

TEST_F(WaitingTest, wait_refuses_what_it_cannot_do) {
  const auto all = ids(13);
  std::vector<uint8_t> ready(13);
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 13, 14, 0, ready.data(), &ready_count), OBJ_EINVAL);
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 13, 1, 0, ready.data(), &ready_count),
            OBJ_ETIMEOUT);
  EXPECT_EQ(obj_wait(client_.get(), all.data(), 13, 0, 0, ready.data(), &ready_count), OBJ_OK);
  EXPECT_EQ(ready_count, 0u);
  EXPECT_EQ(obj_wait(client_.get(), nullptr, 0, 0, 0, nullptr, &ready_count), OBJ_OK);
}

TEST_F(WaitingTest, long_wait_finds_a_put_outside_the_window) {
  const auto all = ids(100'000);  // the window needs minutes to go round
  std::thread putter([&] {
    while (daemon_.seen(RequestOp::kWait) == 0) std::this_thread::yield();
    for (const size_t i : {0UL, 50'000UL, 99'999UL}) add(all[i]);
  });
  std::vector<uint8_t> ready(all.size(), 9);
  size_t ready_count = 0;
  const uint64_t start_ns = monotonic_ns();
  EXPECT_EQ(obj_wait(client_.get(), all.data(), all.size(), 3, 60'000, ready.data(), &ready_count),
            OBJ_OK);
  EXPECT_LT(monotonic_ns() - start_ns, 30'000'000'000U) << "it was found only at the deadline";
  putter.join();
  EXPECT_EQ(ready_count, 3u);
  EXPECT_EQ(ready[0] + ready[50'000] + ready[99'999], 3);
  EXPECT_EQ(std::ranges::count(ready, 0), 99'997);
  if (counts_are_checked()) {
    EXPECT_LT(daemon_.seen(RequestOp::kWait), 3000u);
  }
  await_all_tags();
}

TEST_F(WaitingTest, long_wait_asks_the_daemon_about_each_id_even_without_time) {
  const auto all = ids(100);
  for (uint32_t slot = 0; slot < 3; slot++) {
    add(all[slot * 40]);
    daemon_.table().unlink(slot);  // only the daemon knows of it, as of a spilled object
  }
  std::vector<uint8_t> ready(all.size());
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client_.get(), all.data(), all.size(), 4, 0, ready.data(), &ready_count),
            OBJ_ETIMEOUT);
  EXPECT_EQ(ready_count, 3u);
  EXPECT_EQ(ready[0] + ready[40] + ready[80], 3);
  EXPECT_EQ(daemon_.seen(RequestOp::kWait), all.size());
}

// The daemon answers each wait at once: "on its way" for one id, "unavailable" for another.
TEST(Waiting, long_wait_stays_with_an_object_on_its_way_and_drops_one_that_failed) {
  std::vector<obj_id> all;
  for (int i = 0; i < 600; i++) all.push_back(id_named(std::to_string(i)));
  std::atomic<int> asks = 0, asks_since_slow = 0, slow_asks = 0, lost_asks = 0;
  FakeDaemon daemon(kSizes);  // last, since its thread uses the others
  daemon.answer = [&](const session::Request& request) -> std::optional<session::Completion> {
    if (request.op != RequestOp::kWait) return std::nullopt;
    const auto is = [&](size_t i) { return std::memcmp(request.id, &all[i], sizeof all[i]) == 0; };
    session::Completion completion{};
    completion.tag = request.tag;
    completion.outcome = session::Outcome::kNotFound;
    asks++;
    if (is(1)) {
      lost_asks++;
      completion.outcome = session::Outcome::kUnavailable;
    } else if (is(0)) {
      if (slow_asks++ > 0) {
        EXPECT_LE(asks_since_slow, int{kWaitsMax});
      }
      asks_since_slow = 0;
      completion.outcome = asks < 2000 ? session::Outcome::kTimeout : session::Outcome::kOk;
    }
    asks_since_slow++;
    return completion;
  };
  const ClientHandle client = open_client(daemon.path());
  std::vector<uint8_t> ready(all.size());
  size_t ready_count = 0;
  EXPECT_EQ(obj_wait(client.get(), all.data(), all.size(), 1, 60'000, ready.data(), &ready_count),
            OBJ_OK);
  EXPECT_EQ(ready[0], 1);
  EXPECT_EQ(lost_asks, 1);
}

TEST_F(WaitingTest, long_wait_leaves_tags_to_other_threads) {
  const auto all = ids(100);
  std::thread waiter([&] {
    std::vector<uint8_t> ready(all.size());
    size_t ready_count = 0;
    EXPECT_EQ(
        obj_wait(client_.get(), all.data(), all.size(), 1, OBJ_FOREVER, ready.data(), &ready_count),
        OBJ_OK);
  });
  while (daemon_.seen(RequestOp::kWait) == 0) std::this_thread::yield();
  const auto others = ids(kSizes.requests_max - kWaitsMax / 2, "other ");
  std::vector<obj_view> views(others.size());
  std::vector<obj_request*> requests(others.size());
  for (size_t i = 0; i < others.size(); i++) {
    EXPECT_EQ(obj_get_async(client_.get(), &others[i], 100, &views[i], &requests[i]), OBJ_OK);
  }
  EXPECT_EQ(obj_wait_all(client_.get(), requests.data(), requests.size(), OBJ_FOREVER, nullptr),
            OBJ_ENOTFOUND);
  add(all.back());
  waiter.join();
}

// Two threads that each want most of the tags must not end up with half of them each.
TEST_F(WaitingTest, waits_of_many_objects_at_once_do_not_block_each_other) {
  // At once, and to calls with much time: those with little soon give up looking for tags.
  daemon_.freeze();  // it serves a client already
  daemon_.answer = [](const session::Request& request) -> std::optional<session::Completion> {
    if (request.op != RequestOp::kWait) return std::nullopt;
    session::Completion completion{};
    completion.tag = request.tag;
    completion.outcome = session::Outcome::kTimeout;
    return completion;
  };
  daemon_.thaw();
  const auto one = ids(12, "one ");
  const auto other = ids(12, "other ");
  std::barrier together(2);  // else the quicker one could take them time and again
  const auto wait_for = [&](const std::vector<obj_id>& all) {
    for (int i = 0; i < 50; i++) {
      together.arrive_and_wait();
      std::vector<uint8_t> ready(all.size());
      size_t ready_count = 0;
      EXPECT_EQ(
          obj_wait(client_.get(), all.data(), all.size(), 1, 10'000, ready.data(), &ready_count),
          OBJ_ETIMEOUT)
          << obj_last_error();
    }
  };
  std::thread first([&] { wait_for(one); });
  std::thread second([&] { wait_for(other); });
  first.join();
  second.join();
  await_all_tags();
}

}  // namespace
}  // namespace obj::test::waiting_test
