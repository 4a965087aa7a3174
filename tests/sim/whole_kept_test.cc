// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_kept_test.cc -- no kept object is dropped, whatever else competes for the memory.
//
// Method: random puts of each retention, gets and deletes on three small nodes, of which one has
// storage that is full at times. Directories restart and nodes pause, but no holder dies.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_kept_test {
namespace {

using session::Outcome;

constexpr uint32_t kNodes = 3;
constexpr size_t kObjectBytes = 4096;

class KeptRun {
 public:
  explicit KeptRun(uint64_t seed) : random_(seed), cluster_(seed) {
    cluster_.step_ns = 2'000'000;
    for (uint32_t number = 1; number <= kNodes; number++) {
      cluster_.start_node(number, {.disk = number == kNodes ? &disk_ : nullptr});
    }
    EXPECT_TRUE(cluster_.settle());
  }

  void step() {
    WholeNode& node = cluster_.node(static_cast<uint32_t>(1 + random_() % kNodes));
    const uint64_t choice = random_() % 100;
    if (choice < 70) return put(node);
    if (choice < 90) return get(node);
    if (choice < 95) return remove();
    if (choice < 98) return fill_storage(choice % 2 == 0);
    if (choice < 99) return pause(node);
    cluster_.kill_directory();
    cluster_.start_directory(0, {.rebuild_grace_ms = 100});
  }

  void check() {
    for (const auto& [id, holder] : kept_) {
      ASSERT_TRUE(cluster_.node(holder).holds(whole_id(id))) << "object " << id;
    }
  }

  uint32_t refused() const { return refused_; }

 private:
  const FakeClients::Answer& await(WholeNode& node, const Operation& operation) {
    const uint32_t tag = node.ask(operation);
    OBJ_CHECK(cluster_.run_until([&] { return node.answer(tag) != nullptr; }));
    return *node.answer(tag);
  }

  void put(WholeNode& node) {
    const uint32_t id = ++last_id_;
    const AttributesRef attributes({.retention = static_cast<Retention>(random_() % 2)});
    const auto& created = await(node, op::Create{whole_id(id), kObjectBytes, 0, 20, attributes});
    if (created.completion.outcome != Outcome::kOk) {
      EXPECT_EQ(created.completion.outcome, Outcome::kOutOfMemory);
      if (created.detail.contains("kept objects")) refused_++;
      return;
    }
    node.fill(created.completion.offset, whole_content(id, kObjectBytes));
    await(node, op::Seal{{created.completion.slot, created.completion.generation}});
    if (attributes.is_kept()) kept_[id] = node.self().node;
  }

  // It may find no room, or an object that was dropped.
  void get(WholeNode& node) {
    const auto id = static_cast<uint32_t>(random_() % (last_id_ + 1));
    const auto& got = await(node, op::Get{whole_id(id), 50, 0});
    if (got.completion.outcome != Outcome::kOk) return;
    EXPECT_TRUE(std::ranges::equal(node.bytes(got), whole_content(id, kObjectBytes)));
    node.release(0);
  }

  void remove() {
    if (kept_.empty()) return;
    const auto oldest = kept_.extract(kept_.begin());
    await(cluster_.node(oldest.mapped()), op::Delete{whole_id(oldest.key())});
  }

  void fill_storage(bool is_full) { disk_.capacity_bytes = is_full ? 0 : UINT64_MAX; }

  void pause(WholeNode& node) {
    node.freeze(true);
    cluster_.run_ms(1500);
    node.freeze(false);
    cluster_.step();
  }

  std::mt19937_64 random_;
  FakeTierDisk disk_;
  WholeCluster cluster_;
  std::map<uint32_t, uint32_t> kept_;  // the holder of each id
  uint32_t last_id_ = 0;
  uint32_t refused_ = 0;  // puts that failed, and named kept objects
};

TEST(WholeKept, a_put_fails_before_a_kept_object_is_dropped) {
  const uint64_t seed = test_seed();
  uint32_t refused = 0;
  for (uint64_t round = 0; round < 4; round++) {
    KeptRun run(seed + round);
    for (int step = 0; step < 400; step++) {
      run.step();
      ASSERT_NO_FATAL_FAILURE(run.check()) << "round " << round << ", step " << step;
    }
    refused += run.refused();
  }
  EXPECT_GT(refused, 0u);
}

TEST(WholeKept, a_get_that_does_not_fit_beside_kept_objects_names_them) {
  WholeCluster cluster;
  cluster.step_ns = 1'000'000;
  WholeNode& holder = cluster.start_node(1);
  WholeNode& reader = cluster.start_node(2);
  ASSERT_TRUE(holder.put(whole_id(0), whole_content(0, 2 * kObjectBytes)));
  for (uint32_t id = 1; id <= 15; id++) {
    ASSERT_TRUE(
        reader.put(whole_id(id), whole_content(id, kObjectBytes), {.retention = Retention::kKeep}));
  }
  ASSERT_TRUE(cluster.settle());
  const uint32_t refused = reader.ask(op::Get{whole_id(0), 500, 0});
  ASSERT_TRUE(cluster.run_until([&] { return reader.answer(refused) != nullptr; }));
  EXPECT_NE(reader.answer(refused)->completion.outcome, Outcome::kOk);
  EXPECT_TRUE(reader.answer(refused)->detail.contains("15 kept objects"))
      << reader.answer(refused)->detail;

  const uint32_t waiting = reader.ask(op::Get{whole_id(0), 20'000, 0});
  cluster.run_ms(500);
  reader.ask(op::Delete{whole_id(3)});
  ASSERT_TRUE(cluster.run_until([&] { return reader.answer(waiting) != nullptr; }));
  EXPECT_EQ(reader.answer(waiting)->completion.outcome, Outcome::kOk)
      << reader.answer(waiting)->detail;
}

// Claims yield when allocations have waited, and once more at their deadline.
TEST(WholeKept, two_nodes_that_need_the_room_of_each_others_kept_object_lose_neither) {
  constexpr size_t kLargeBytes = 10 * kObjectBytes;
  WholeCluster cluster;
  cluster.step_ns = 1'000'000;
  for (const uint32_t number : {1U, 2U}) {
    ASSERT_TRUE(cluster.start_node(number).put(whole_id(number), whole_content(number, kLargeBytes),
                                               {.retention = Retention::kKeep}));
  }
  ASSERT_TRUE(cluster.settle());
  std::map<uint32_t, uint32_t> gets;
  for (const uint32_t number : {1U, 2U}) {
    gets[number] = cluster.node(number).ask(op::Get{whole_id(3 - number), 5000, 0});
  }
  cluster.run_ms(5100);
  for (const auto& [number, tag] : gets) {
    const FakeClients::Answer* const answer = cluster.node(number).answer(tag);
    ASSERT_NE(answer, nullptr);
    EXPECT_NE(answer->completion.outcome, Outcome::kOk);
    EXPECT_TRUE(answer->detail.contains("kept object")) << answer->detail;
    EXPECT_TRUE(cluster.node(number).holds(whole_id(number)));
  }
}

}  // namespace
}  // namespace obj::sim::whole_kept_test
