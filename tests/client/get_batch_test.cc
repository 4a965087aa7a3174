// SPDX-License-Identifier: Apache-2.0
// tests/client/get_batch_test.cc -- obj_get_many() of more missing objects than there are tags.
//
// Method: a daemon that, as objd does, brings objects of other nodes only to those who wait.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <obj/obj.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/calls/async_calls.hh"
#include "client/calls/multi_get.hh"
#include "tests/client/support/fake_daemon.hh"
#include "tests/client/support/open_client.hh"

namespace obj::test::get_batch_test {
namespace {

using session::Completion;
using session::Outcome;
using session::Request;
using session::RequestOp;
using testing::Each;

constexpr FakeSizes kSizes{
    .requests_max = 16, .pins_max = 512, .slots = 256, .arena_bytes = 4 << 20};

class GetBatchTest : public testing::Test {
 protected:
  GetBatchTest() {
    daemon_.answer = [this](const Request& request) { return answer(request); };
    client_ = open_client(daemon_.path());
  }

  // Only polls are answered here: nothing is on this node.
  std::optional<Completion> answer(const Request& request) {
    const bool waits = request.op == RequestOp::kCallWait ||
                       (request.op == RequestOp::kGet && request.get.call == 0);
    if (waits && request.get.timeout_ms == 0) polls_++;
    if (request.op != RequestOp::kGet || request.get.call != 0) return std::nullopt;
    if (request.get.timeout_ms != 0 && !times_out_) return std::nullopt;
    Completion completion{};
    completion.tag = request.tag;
    completion.outcome = times_out_ ? Outcome::kTimeout : Outcome::kNotFound;
    return completion;
  }
  void add_elsewhere(const obj_id& id) {
    daemon_.table().unlink(daemon_.add_object(object_id(id), "bytes", ""));
  }
  int get_many(size_t count, int32_t timeout_ms) {
    ids_.clear();
    for (size_t i = 0; i < count; i++) ids_.push_back(id_named(std::to_string(i)));
    views_.assign(count, {});
    statuses_.assign(count, 77);
    return obj_get_many(client_.get(), ids_.data(), count, timeout_ms, views_.data(),
                        statuses_.data());
  }
  void expect_nothing_held() {
    EXPECT_EQ(obj_release_many(client_.get(), views_.data(), views_.size()), OBJ_OK);
    EXPECT_EQ(daemon_.segment().pins_held(), 0u);
    EXPECT_LE(daemon_.most_in_flight(), kSizes.requests_max);
    // All cells are back: as many views as there may be.
    add_elsewhere(id_named("one"));
    const std::vector<obj_id> same(kSizes.pins_max, id_named("one"));
    std::vector<obj_view> views(same.size());
    std::vector<int> statuses(same.size());
    EXPECT_EQ(
        obj_get_many(client_.get(), same.data(), same.size(), 5000, views.data(), statuses.data()),
        OBJ_OK)
        << obj_last_error();
    EXPECT_EQ(obj_release_many(client_.get(), views.data(), views.size()), OBJ_OK);
  }

  std::atomic<bool> times_out_{false};  // every get does, at once
  std::atomic<int> polls_{0};
  FakeDaemon daemon_{kSizes};
  ClientHandle client_;
  std::vector<obj_id> ids_;
  std::vector<obj_view> views_;
  std::vector<int> statuses_;
};

TEST_F(GetBatchTest, finds_what_stands_behind_more_missing_ids_than_requests_max) {
  add_elsewhere(id_named("49"));
  EXPECT_EQ(get_many(50, 1000), OBJ_ENOTFOUND);
  EXPECT_EQ(statuses_[49], OBJ_OK);
  EXPECT_THAT(std::span(statuses_).first(49), Each(OBJ_ENOTFOUND));
  expect_nothing_held();
}

TEST_F(GetBatchTest, waits_as_one_call_with_one_request_and_no_view) {
  std::thread putter([&] {
    while (daemon_.seen(RequestOp::kCallWait) == 0) std::this_thread::yield();
    EXPECT_EQ(daemon_.seen(RequestOp::kCallAdd), 50u);
    EXPECT_EQ(daemon_.seen(RequestOp::kGet), 0u);
    for (int i = 0; i < 50; i++) add_elsewhere(id_named(std::to_string(i)));
  });
  EXPECT_EQ(get_many(50, OBJ_FOREVER), OBJ_OK) << obj_last_error();
  putter.join();
  expect_nothing_held();
  EXPECT_GE(daemon_.seen(RequestOp::kCallEnd), 1u);
}

// A busy machine may let the caller go on only when its time is up.
TEST_F(GetBatchTest, whose_time_is_up_before_it_could_ask_still_asks_other_nodes) {
  add_elsewhere(id_named("0"));
  for (const size_t count : {1U, 50U}) {  // the short form and the long one
    ids_.assign(count, id_named("0"));
    views_.assign(count, {});
    statuses_.assign(count, 77);
    auto batch = std::make_unique<client::MultiGet>(
        *client_, client::GetMany{ids_, {}, 1, 0, views_, statuses_},
        client::MultiGet::Caller::kBlocks);
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
    EXPECT_EQ(client::run_batch(*client_, std::move(batch)), OBJ_OK);
    EXPECT_EQ(obj_release_many(client_.get(), views_.data(), count), OBJ_OK);
  }
  EXPECT_EQ(polls_, 0);
  expect_nothing_held();
}

TEST_F(GetBatchTest, returns_a_local_object_although_its_request_times_out) {
  daemon_.add_object(object_id(id_named("0")), "bytes", "");
  times_out_ = true;
  EXPECT_EQ(get_many(2, 1000), OBJ_ETIMEOUT);
  EXPECT_THAT(statuses_, testing::ElementsAre(OBJ_OK, OBJ_ETIMEOUT));
  times_out_ = false;
  expect_nothing_held();
}

TEST_F(GetBatchTest, without_time_asks_for_each_once) {
  EXPECT_EQ(get_many(50, 0), OBJ_ENOTFOUND);
  EXPECT_THAT(statuses_, Each(OBJ_ENOTFOUND));
  EXPECT_EQ(daemon_.seen(RequestOp::kGet), 50u);
  EXPECT_EQ(daemon_.seen(RequestOp::kCancel), 0u);
}

// The short form is the cheaper one for objd, and a default client has 4096 tags.
TEST(GetBatch, takes_the_short_form_on_all_tags_but_those_for_puts) {
  FakeDaemon daemon({.requests_max = 64, .pins_max = 512, .slots = 256, .arena_bytes = 4 << 20});
  const ClientHandle client = open_client(daemon.path());
  const std::vector<obj_id> ids(61, id_named("elsewhere"));
  daemon.table().unlink(daemon.add_object(object_id(ids[0]), "bytes", ""));
  std::vector<obj_view> views(ids.size());
  std::vector<int> statuses(ids.size());
  for (const size_t count : {60u, 61u}) {
    EXPECT_EQ(obj_get_many(client.get(), ids.data(), count, 60'000, views.data(), statuses.data()),
              OBJ_OK);
    EXPECT_EQ(daemon.seen(RequestOp::kCallWait), count - 60);
    EXPECT_EQ(obj_release_many(client.get(), views.data(), count), OBJ_OK);
  }
}

TEST_F(GetBatchTest, waiting_calls_leave_tags_for_the_put_that_they_wait_for) {
  const obj_id id = id_named("late");
  std::vector<obj_request*> requests(kSizes.requests_max);
  views_.resize(requests.size());
  statuses_.resize(requests.size());
  for (size_t i = 0; i < requests.size(); i++) {
    ASSERT_EQ(obj_get_many_async(client_.get(), &id, 1, OBJ_FOREVER, 0, &views_[i], &statuses_[i],
                                 &requests[i]),
              OBJ_OK);
  }
  // A call that finds only those tags ends at its deadline, long before the grace period.
  const obj_id absent = id_named("absent");
  obj_view view{};
  int status = 77;
  obj_request* brief = nullptr;
  ASSERT_EQ(obj_get_many_async(client_.get(), &absent, 1, 20, 0, &view, &status, &brief), OBJ_OK);
  EXPECT_EQ(obj_wait_all(client_.get(), &brief, 1, 8000, nullptr), OBJ_ENOTFOUND);
  EXPECT_EQ(status, OBJ_ENOTFOUND);
  ASSERT_EQ(put(client_, id, "bytes", {}, 20'000), OBJ_OK) << obj_last_error();
  EXPECT_EQ(obj_wait_all(client_.get(), requests.data(), requests.size(), OBJ_FOREVER, nullptr),
            OBJ_OK);
  expect_nothing_held();
}

TEST(GetBatch, names_the_failure_that_more_time_would_not_cure) {
  uint32_t answers = 0;
  FakeDaemon daemon(kSizes);
  daemon.answer = [&](const Request& request) -> std::optional<Completion> {
    Completion completion{};
    completion.tag = request.tag;
    completion.outcome = answers++ == 1 ? Outcome::kLost : Outcome::kNotFound;
    return completion;
  };
  const ClientHandle client = open_client(daemon.path());
  const std::vector<obj_id> ids{id_named("absent"), id_named("lost"), id_named("also absent")};
  std::vector<obj_view> views(ids.size());
  std::vector<int> statuses(ids.size());
  EXPECT_EQ(obj_get_many(client.get(), ids.data(), 3, 0, views.data(), statuses.data()),
            OBJ_ENOTFOUND);
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("3 of 3"));
  EXPECT_THAT(obj_last_error(), testing::HasSubstr("its last copy is gone"));
}

}  // namespace
}  // namespace obj::test::get_batch_test
