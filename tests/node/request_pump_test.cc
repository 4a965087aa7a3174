// SPDX-License-Identifier: Apache-2.0
// tests/node/request_pump_test.cc -- how many requests a client gets served in a turn.
//
// Real sessions and the real service; the test is the client, and the rest of the cluster.
#include "base/clock.hh"
#include "node/session/session_set.hh"
#include "node/wiring/dispatcher.hh"
#include "node/wiring/request_pump.hh"
#include "tests/base/fake_workers.hh"

#include <gtest/gtest.h>

#include <set>
#include <vector>

#include "store/object_table.hh"
#include "tests/node/idle_cluster.hh"

namespace obj {
namespace {

using session::Layout;
using session::Request;
using session::RequestOp;

class RequestPumpTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kArenaBytes = 64 * 1024;
  static constexpr uint32_t kEventsMax = 64;
  static constexpr Layout kLayout = Layout::of(8192, 8192);

  // A client asks for `count` objects in one call.
  void get_many(uint32_t count) {
    auto& header = *at<session::SegmentHeader>(0);
    for (uint32_t i = 0; i < count; i++) {
      Request request{};
      request.op = RequestOp::kGet;
      request.flags = i + 1 < count ? session::kMore : 0;
      request.tag = i;
      request.get.timeout_ms = -1;
      request.get.pin_cell = i;
      at<Request>(kLayout.requests_offset)[i] = request;
    }
    header.requests.tail.store(count);
  }
  // All gets name the same id, so the calls are the distinct owners of its wants.
  size_t calls() const {
    std::set<const Call*> found;
    for (const Want* want = cluster_.wants_of({}); want != nullptr; want = want->next_want) {
      found.insert(static_cast<const CallMember*>(want)->call);
    }
    return found.size();
  }
  template <class T>
  T* at(uint64_t offset) {
    return reinterpret_cast<T*>(client_.bytes().data() + offset);
  }

  ObjectTable table_ =
      ObjectTable::create({.slot_count = 64, .incarnation = 1, .arena_bytes = kArenaBytes}).value();
  std::vector<std::byte> arena_ = std::vector<std::byte>(kArenaBytes);
  SessionSet sessions_{table_.header()};
  TimerQueue timers_;
  FakeWorkers workers_;
  ObjectStore store_{table_, kArenaBytes, sessions_};
  Admission admission_{store_};
  NodeParts parts_{store_, admission_, sessions_, arena_, timers_, workers_};
  Dispatcher service_{parts_, sessions_};
  IdleCluster cluster_{parts_, monotonic_ns()};
  RequestPump pump_{table_.header(), sessions_, service_, [](SessionId) {}};
  Session& session_ = sessions_.admit(std::make_unique<Session>(
      Session::create(sessions_.next_id(), Peer{1, 2, false, "test"}, kLayout).value()));
  Mapping client_ = Mapping::map(session_.segment_file().get(), kLayout.segment_bytes,
                                 Mapping::Access::kReadWrite, 4096)
                        .value();
};

TEST_F(RequestPumpTest, takes_a_multi_get_as_a_whole) {
  get_many(1000);
  pump_.progress(kEventsMax);
  ASSERT_EQ(service_.gets().calls().requests(), 1000u);
  EXPECT_EQ(calls(), 1u);
}

TEST_F(RequestPumpTest, the_end_of_a_session_is_an_event_though_nobody_asks) {
  EXPECT_EQ(pump_.progress(kEventsMax), 0u);
  sessions_.end(session_.id(), "gone", false);
  EXPECT_EQ(pump_.progress(kEventsMax), 1u);
  EXPECT_EQ(sessions_.size(), 0u);
}

TEST_F(RequestPumpTest, does_not_let_one_call_take_the_turn_for_ever) {
  get_many(8192);
  EXPECT_EQ(pump_.progress(kEventsMax), RequestPump::kCallMax);
  pump_.progress(kEventsMax);
  ASSERT_EQ(service_.gets().calls().requests(), kLayout.requests_max);
  EXPECT_EQ(calls(), 2u);
}

}  // namespace
}  // namespace obj
