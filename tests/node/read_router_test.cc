// SPDX-License-Identifier: Apache-2.0
// Which transport a read takes. The transports note what they are asked for.
#include "fabric/read_router.hh"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "fabric/verbs/link.hh"

namespace obj::read_router_test {
namespace {

using verbs::PathState;

constexpr SourceNode kNode{7, 1};

class Recorder : public ReadTransport {
 public:
  void connect(SourceNode, const std::string&) override { connects++; }
  void forget(SourceNode) override { forgets++; }
  void post_read(const ReadOrder& order) override { posted.push_back(order.cookie); }
  void post_check(const CheckOrder& order) override { posted.push_back(order.cookie); }
  void hurry(ReadCookie cookie) override { hurried.push_back(cookie); }

  int connects = 0;
  int forgets = 0;
  std::vector<ReadCookie> posted;
  std::vector<ReadCookie> hurried;
};

using Cookies = std::vector<ReadCookie>;

class ReadRouterTest : public testing::Test {
 protected:
  ReadRouterTest() {
    reads.add({.transport = &shm, .reaches = [this](SourceNode) { return is_near; }});
    reads.add({.transport = &verbs,
               .reaches = [this](SourceNode) { return path != PathState::kDown; },
               .why_unreachable = [this](SourceNode) { return trouble; }});
    reads.add({.transport = &ucx, .is_lazy = true, .carries_records = true});
    reads.connect(kNode, "node:1");
  }
  void read(ReadCookie cookie) { reads.post_read({.cookie = cookie, .copy = {kNode, {}}}); }
  void check(ReadCookie cookie) { reads.post_check({.cookie = cookie, .copy = {kNode, {}}}); }
  bool break_read(ReadCookie cookie) {
    return reads.take_over(ReadOrder{.cookie = cookie, .copy = {kNode, {}}},
                           {ErrorCode::kDisconnected, 0, "a lane broke"});
  }

  Recorder shm, verbs, ucx;
  bool is_near = false;
  PathState path = PathState::kUp;
  std::string trouble;
  ReadRouter reads;
};

TEST_F(ReadRouterTest, takes_the_first_route_that_reaches_the_node_at_that_moment) {
  read(1);
  is_near = true;
  read(2);
  check(3);
  is_near = false;
  read(4);
  reads.hurry(2);
  EXPECT_EQ(shm.posted, (Cookies{2, 3}));
  EXPECT_EQ(shm.hurried, Cookies{2});
  EXPECT_EQ(verbs.posted, (Cookies{1, 4}));
  EXPECT_EQ(reads.downgrades().count, 0u);
}

TEST_F(ReadRouterTest, gives_a_read_that_a_transport_passes_on_to_the_next_without_a_downgrade) {
  reads.pass_on(verbs, {.cookie = 1, .copy = {kNode, {}}});
  EXPECT_EQ(ucx.posted, Cookies{1});
  EXPECT_EQ(ucx.connects, 1);
  EXPECT_EQ(reads.downgrades().count, 0u);
}

TEST_F(ReadRouterTest, records_take_the_route_that_carries_them_which_is_no_downgrade) {
  is_near = true;
  reads.post_read({.cookie = 1, .copy = {kNode, {}, kRecordSlot}});
  is_near = false;
  reads.post_check({.cookie = 2, .copy = {kNode, {}, kRecordSlot}});
  EXPECT_EQ(ucx.posted, (Cookies{1, 2}));
  EXPECT_EQ(ucx.connects, 1);
  EXPECT_EQ(reads.downgrades().count, 0u);
  reads.forget(kNode);
  EXPECT_EQ(ucx.forgets, 1);
}

TEST_F(ReadRouterTest, uses_verbs_while_it_is_up_or_may_come_up) {
  read(1);
  path = PathState::kConnecting;
  check(2);
  EXPECT_EQ(verbs.posted, (Cookies{1, 2}));
  EXPECT_EQ(ucx.connects, 0) << "no connection that nobody needs";
}

TEST_F(ReadRouterTest, uses_the_other_while_verbs_is_down) {
  path = PathState::kDown;
  read(1);
  check(2);
  EXPECT_TRUE(verbs.posted.empty());
  EXPECT_EQ(ucx.posted, (Cookies{1, 2}));
  EXPECT_EQ(ucx.connects, 1);
  reads.hurry(1);
  EXPECT_EQ(ucx.hurried, Cookies{1});
  path = PathState::kUp;
  read(3);
  EXPECT_EQ(verbs.posted, Cookies{3});
}

TEST_F(ReadRouterTest, asks_again_what_broke_with_its_path) {
  read(1);
  EXPECT_TRUE(break_read(1));
  EXPECT_TRUE(reads.take_over(CheckOrder{2, {kNode, {}}}, {ErrorCode::kDisconnected}));
  EXPECT_EQ(ucx.posted, (Cookies{1, 2}));
  EXPECT_EQ(reads.downgrades().asked_again, 2u);
  reads.forget(kNode);
  EXPECT_EQ(reads.downgrades().nodes, 0u);
}

TEST_F(ReadRouterTest, counts_what_was_downgraded_and_keeps_the_last_reason) {
  EXPECT_FALSE(reads.downgrades().last.has_value());
  path = PathState::kDown;
  trouble = "the owner refuses";
  reads.step(5);
  read(1);
  reads.step(6);
  read(2);
  verbs::Downgrades now = reads.downgrades();
  EXPECT_EQ(now.nodes, 1u);
  EXPECT_EQ(now.count, 1u) << "one change, however many reads";
  EXPECT_EQ(now.diverted, 2u);
  ASSERT_TRUE(now.last.has_value());
  EXPECT_EQ(now.last->node, kNode.node);
  EXPECT_EQ(now.last->why, "the owner refuses");
  EXPECT_EQ(now.last->at_ns, 5u);

  path = PathState::kUp;
  read(3);
  reads.on_answered(kNode);
  now = reads.downgrades();
  EXPECT_EQ(now.nodes, 0u) << "it is read over verbs again";
  EXPECT_EQ(now.count, 1u);
  EXPECT_TRUE(now.last.has_value());
}

TEST_F(ReadRouterTest, one_lane_that_broke_is_the_reason_where_the_path_has_no_trouble) {
  read(1);
  break_read(1);
  ASSERT_TRUE(reads.downgrades().last.has_value());
  EXPECT_NE(reads.downgrades().last->why.find("a lane broke"), std::string::npos);
}

TEST_F(ReadRouterTest, a_forgotten_node_is_asked_no_more) {
  read(1);
  reads.forget(kNode);
  EXPECT_FALSE(break_read(1));
  EXPECT_EQ(verbs.forgets, 1);
  EXPECT_EQ(ucx.forgets, 0) << "it was never connected there";
}

}  // namespace
}  // namespace obj::read_router_test
