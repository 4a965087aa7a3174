// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_moves_test.cc -- objects that move within an arena, as clients, other nodes and
// storage see them.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "node/base/location_reporter.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_moves_test {
namespace {

using session::Outcome;

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = 1024 * kKiB;
constexpr int32_t kPatienceMs = 20'000;
constexpr uint32_t kMoved = 1;

class WholeMoves : public ::testing::Test {
 protected:
  void start(const WholeNodeOptions& options, FakeTierDisk* disk = nullptr) {
    WholeNodeOptions first = options;
    first.disk = disk;
    cluster_.start_node(1, first);
    cluster_.start_node(2, options);
    ASSERT_TRUE(cluster_.settle());
  }
  WholeNode& holder() { return cluster_.node(1); }
  WholeNode& reader() { return cluster_.node(2); }

  // Leaves `below_bytes` free below object kMoved.
  void put_above(uint64_t below_bytes, uint64_t bytes) {
    const Placement below = holder().store.create({whole_id(99), below_bytes, 0, 1}).value();
    content_ = whole_content(kMoved, bytes);
    ASSERT_TRUE(holder().put(whole_id(kMoved), content_));
    holder().store.abort(below.ref, 1).value();
    ASSERT_TRUE(cluster_.settle());
  }
  // A create that needs all free memory. It takes that at once, because a replace claims later.
  uint32_t create_in_all_free(uint32_t id) {
    return holder().ask(op::Create{whole_id(id), holder().store.ledger().free_bytes, 0, 0,
                                   AttributesRef({.is_replacing = true})});
  }
  uint32_t get(WholeNode& node, int32_t timeout_ms = kPatienceMs) {
    return node.ask(op::Get{whole_id(kMoved), timeout_ms, 0, false});
  }
  Outcome outcome(WholeNode& node, uint32_t tag) {
    EXPECT_TRUE(cluster_.run_until([&] { return node.answer(tag) != nullptr; }));
    return node.answer(tag) != nullptr ? node.answer(tag)->completion.outcome : Outcome::kNoRoom;
  }
  void expect_content(WholeNode& node, uint32_t tag) {
    ASSERT_EQ(outcome(node, tag), Outcome::kOk) << node.answer(tag)->detail;
    const auto bytes = node.bytes(*node.answer(tag));
    ASSERT_EQ(bytes.size(), content_.size());
    EXPECT_EQ(std::memcmp(bytes.data(), content_.data(), bytes.size()), 0);
    node.release(0);
  }
  Placement moved() { return holder().store.look_up(whole_id(kMoved)).value().placement; }

  FakeTierDisk disk_;
  WholeCluster cluster_;
  std::vector<std::byte> content_;
};

TEST_F(WholeMoves, a_get_with_timeout_0_waits_for_the_move_and_a_delete_does_not_hurt_it) {
  for (const bool is_deleted : {false, true}) {
    start({.arena_bytes = 24 * kMiB});
    put_above(kMiB, 18 * kMiB);
    create_in_all_free(2);
    ASSERT_TRUE(moved().is_moving);
    const uint32_t tag = get(holder(), 0);
    const uint32_t contains = holder().ask(op::Wait{whole_id(kMoved), 0});
    const uint32_t stat = holder().ask(op::Stat{whole_id(kMoved)});
    cluster_.step();
    ASSERT_TRUE(moved().is_moving);
    EXPECT_EQ(holder().answer(tag), nullptr);
    const uint32_t removal = is_deleted ? holder().ask(op::Delete{whole_id(kMoved)}) : stat;
    expect_content(holder(), tag);
    for (const uint32_t each : {contains, stat, removal}) {
      EXPECT_EQ(outcome(holder(), each), Outcome::kOk);
    }
    EXPECT_EQ(holder().holds(whole_id(kMoved)), !is_deleted);
    holder().store.check_invariants();
  }
}

TEST_F(WholeMoves, a_move_ends_although_its_create_is_cancelled) {
  start({.arena_bytes = 24 * kMiB});
  put_above(kMiB, 18 * kMiB);
  holder().ask(op::Cancel{create_in_all_free(2)});
  ASSERT_TRUE(moved().is_moving);
  expect_content(reader(), get(reader()));
}

// Each move overwrites the old place, at any moment of the pull.
TEST_F(WholeMoves, a_pull_follows_an_object_that_moves_again_and_again) {
  std::mt19937_64 random(test_seed());
  for (uint32_t round = 0; round < 12; round++) {
    cluster_.fabric.proves = round % 3 == 0;
    WholeNodeOptions options{.arena_bytes = kMiB, .slots = 512};
    options.pull.object_chunk_size = 4096;
    options.pull.max_bytes_in_flight = 16 * kKiB;
    start(options);
    cluster_.run_ms(3000);  // the directory forgets the nodes of the last round
    constexpr uint32_t kBelow = 100;
    std::vector<ObjectRef> below;
    below.reserve(kBelow);
    for (uint32_t i = 0; i < kBelow; i++) {
      below.push_back(holder().store.create({whole_id(1000 + i), 4096, 0, 1}).value().ref);
    }
    put_above(4096, 256 * kKiB);
    ASSERT_TRUE(holder().store.pin(whole_id(kMoved), "job"));
    const uint32_t origin = shape_of(moved(), holder().self()).origin;
    const uint32_t tag = get(reader());
    while (reader().answer(tag) == nullptr && !below.empty()) {
      for (uint64_t steps = 1 + random() % 12; steps > 0; steps--) cluster_.step();
      holder().store.abort(below.back(), 1).value();
      below.pop_back();
      const auto all =
          holder().store.create({whole_id(2), holder().store.ledger().free_bytes, 0, 1});
      if (all) holder().store.abort(all->ref, 1).value();
    }
    EXPECT_FALSE(below.empty()) << "the pull starved";
    expect_content(reader(), tag);
    EXPECT_GT(holder().store.counters().moved.objects, 0u);
    EXPECT_EQ(shape_of(moved(), holder().self()).origin, origin);
  }
}

TEST_F(WholeMoves, a_delete_on_another_node_finds_the_object_at_its_new_place) {
  start({.arena_bytes = kMiB});
  put_above(256 * kKiB, 256 * kKiB);
  const uint32_t removal = reader().ask(op::Delete{whole_id(kMoved)});
  create_in_all_free(2);
  ASSERT_EQ(moved().offset, 0u);
  EXPECT_EQ(outcome(reader(), removal), Outcome::kOk);
  EXPECT_FALSE(holder().holds(whole_id(kMoved)));
}

TEST_F(WholeMoves, a_moved_object_keeps_its_record) {
  start({.arena_bytes = kMiB}, &disk_);
  put_above(256 * kKiB, 256 * kKiB);
  ASSERT_EQ(outcome(holder(), holder().ask(op::Spill{whole_id(kMoved)})), Outcome::kOk);
  ASSERT_TRUE(holder().store.pin(whole_id(kMoved), "job"));
  const uint32_t create = create_in_all_free(2);
  ASSERT_EQ(outcome(holder(), create), Outcome::kOk);
  ASSERT_EQ(moved().offset, 0u);
  ASSERT_TRUE(holder().store.unpin(whole_id(kMoved), "job"));
  const auto evicting = holder().store.create({whole_id(3), 256 * kKiB, 0, 1});
  ASSERT_FALSE(holder().store.look_up(whole_id(kMoved)));
  holder().store.abort(evicting.value().ref, 1).value();
  expect_content(holder(), get(holder()));
}

TEST_F(WholeMoves, a_create_that_views_keep_out_names_the_gap_and_the_viewer) {
  start({.arena_bytes = kMiB});
  put_above(508 * kKiB, 4 * kKiB);
  ASSERT_EQ(outcome(holder(), get(holder())), Outcome::kOk);
  const uint32_t tag = create_in_all_free(2);
  ASSERT_EQ(outcome(holder(), tag), Outcome::kOutOfMemory);
  const std::string& detail = holder().answer(tag)->detail;
  EXPECT_NE(detail.find("the largest gap between them has 512 KiB"), std::string::npos) << detail;
  EXPECT_NE(detail.find("viewed by 1"), std::string::npos) << detail;
  EXPECT_EQ(holder().answer(tag)->completion.offset, 512 * kKiB);
}

}  // namespace
}  // namespace obj::sim::whole_moves_test
