// SPDX-License-Identifier: Apache-2.0
// Goal: a use on any node counts at the holder, with the later entries of a batch colder; and four
// nodes hit nearly as often as one LRU cache of their size. Method: whole nodes in one thread.
// Their reads are one-sided.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <numeric>
#include <span>
#include <vector>

#include "tests/sim/whole_cluster.hh"
#include "tools/objbench/load/cache_trace.hh"

namespace obj::sim::whole_recency_test {
namespace {

using Blocks = std::span<const uint64_t>;

constexpr uint32_t kBytes = 4096;
constexpr uint32_t kRoom = 128;  // blocks of a node

ObjectId id_of(uint64_t block) { return whole_id(static_cast<uint32_t>(block)); }

// Makes the requests that libobj makes. Nodes count from 0.
class Nodes final : public objbench::BlockCache {
 public:
  explicit Nodes(uint32_t count, WholeNodeOptions options = {}) {
    options.arena_bytes = uint64_t{kRoom} * kBytes;
    for (uint32_t number = 1; number <= count; number++) {
      cluster.start_node(number, options).range_lanes = std::make_shared<session::RangeLane[]>(1);
    }
    EXPECT_TRUE(cluster.settle());
    cluster.run_ms(50);
  }

  objbench::Outcome<std::vector<bool>> look_up(uint32_t node, Blocks blocks) override {
    std::vector<bool> found;
    in_parts(blocks, [&](Blocks part, uint32_t batch) {
      op::Lookup lookup{.ids = {}, .timeout_ms = 1000, .batch = batch, .is_no_use = is_no_use};
      for (const uint64_t block : part) lookup.ids.push_back(id_of(block));
      const uint32_t tag = at(node).ask(lookup);
      await(node, tag);
      std::vector<session::Presence> results(part.size());
      const std::vector<std::byte>& bytes = at(node).clients.results.at({1, tag});
      std::memcpy(static_cast<void*>(results.data()), bytes.data(),
                  std::span(results).size_bytes());
      for (const auto& each : results) found.push_back(each.place >= session::Place::kLocalMemory);
    });
    return found;
  }

  objbench::Outcome<size_t> read(uint32_t node, Blocks blocks) override {
    std::vector<bool> is_read;
    session::RangeLane& lane = at(node).range_lanes[0];
    in_parts(blocks, [&](Blocks part, uint32_t batch) {
      const auto count = static_cast<uint32_t>(part.size());
      std::fill_n(lane.results, count, session::RangeResult{});
      for (uint32_t i = 0; i < count; i++) {
        lane.requests[i] = {{}, 0, kBytes, i * kBytes, {}, 0};
        std::memcpy(&lane.requests[i].id[0], id_of(part[i]).bytes.data(), ObjectId::kBytes);
      }
      await(node, at(node).ask(op::ReadRanges{0, count, 1000, batch}));
      for (uint32_t i = 0; i < count; i++) {
        is_read.push_back(lane.results[i].verdict == session::RangeVerdict::kOk);
      }
    });
    return static_cast<size_t>(std::ranges::find(is_read, false) - is_read.begin());
  }

  objbench::Outcome<void> put(uint32_t node, Blocks blocks) override {
    const AttributesRef cache({.retention = Retention::kCache});
    for (const uint64_t block : blocks) {
      const auto made = await(node, at(node).ask(op::Create{id_of(block), kBytes, 0, 1000, cache}));
      if (made.outcome == session::Outcome::kExists) continue;
      if (made.outcome != session::Outcome::kOk) return std::unexpected("a put has failed");
      await(node, at(node).ask(op::Seal{{made.slot, made.generation}}));
    }
    cluster.run_ms(1);
    return {};
  }

  void get(uint32_t node, Blocks blocks) {
    uint32_t tag = 0;
    for (uint32_t i = 0; i < blocks.size(); i++) {
      op::Get get{id_of(blocks[i]), 1000, i};
      get.more = i + 1 < blocks.size();
      tag = at(node).ask(get);
    }
    EXPECT_EQ(await(node, tag).outcome, session::Outcome::kOk);
    for (uint32_t i = 0; i < blocks.size(); i++) at(node).release(i);
  }

  WholeNode& at(uint32_t node) { return cluster.node(node + 1); }

  WholeCluster cluster;
  bool is_no_use = false;  // of lookups

 private:
  template <class Ask>
  void in_parts(Blocks blocks, Ask ask) {
    constexpr size_t kPart = 32;
    const uint32_t batch = blocks.size() > 1 ? ++batches_ : 0;
    for (size_t first = 0; first < blocks.size(); first += kPart) {
      ask(blocks.subspan(first, std::min(kPart, blocks.size() - first)), batch);
    }
  }
  session::Completion await(uint32_t node, uint32_t tag) {
    const bool is_answered = cluster.run_until([&] { return at(node).answer(tag) != nullptr; });
    EXPECT_TRUE(is_answered);
    return is_answered ? at(node).answer(tag)->completion : session::Completion{};
  }

  uint32_t batches_ = 0;
};

std::vector<uint64_t> blocks_from(uint64_t first, size_t count) {
  std::vector<uint64_t> blocks(count);
  std::iota(blocks.begin(), blocks.end(), first);
  return blocks;
}

enum class Way : uint8_t { kLookup, kRanges, kGet };

// Node 0 is full of the blocks from 0 on, and node 1 uses some.
class RemoteUse : public testing::TestWithParam<Way> {
 protected:
  RemoteUse() { EXPECT_TRUE(nodes.put(0, blocks_from(0, kRoom))); }
  void use(Blocks blocks) {
    if (GetParam() == Way::kLookup) {
      EXPECT_EQ(nodes.look_up(1, blocks).value(), std::vector<bool>(blocks.size(), true));
    } else if (GetParam() == Way::kRanges) {
      EXPECT_EQ(nodes.read(1, blocks).value(), blocks.size());
    } else {
      nodes.get(1, blocks);
    }
  }
  // Of the first blocks, after node 0 has put so many new ones.
  std::vector<uint64_t> left_after(size_t puts) {
    nodes.cluster.run_ms(10);
    EXPECT_TRUE(nodes.put(0, blocks_from(1000, puts)));
    std::vector<uint64_t> left = blocks_from(0, kRoom);
    std::erase_if(left, [&](uint64_t block) { return !nodes.at(0).holds(id_of(block)); });
    return left;
  }

  Nodes nodes{2};
};

TEST_P(RemoteUse, of_one_object_makes_it_the_warmest) {
  use(blocks_from(3, 1));
  use(blocks_from(2, 1));
  EXPECT_EQ(left_after(kRoom - 1), blocks_from(2, 1));
}

TEST_P(RemoteUse, of_a_batch_keeps_its_head_longest) {
  use(blocks_from(0, 96));
  EXPECT_EQ(left_after(kRoom - 40), blocks_from(0, 40));
}

TEST_P(RemoteUse, is_told_again_after_the_holder_has_restarted) {
  use(blocks_from(3, 1));
  nodes.cluster.run_ms(10);
  nodes.cluster.start_node(1, {.arena_bytes = uint64_t{kRoom} * kBytes});
  ASSERT_TRUE(nodes.cluster.settle());
  nodes.cluster.run_ms(2000);
  ASSERT_TRUE(nodes.put(0, blocks_from(4, kRoom)));
  use(blocks_from(4, 1));
  EXPECT_EQ(left_after(kRoom - 1), blocks_from(4, 1));
}

TEST_P(RemoteUse, is_told_again_after_the_connection_has_given_way) {
  use(blocks_from(3, 1));
  nodes.cluster.network.idle_steps_max = 50;
  nodes.cluster.run_ms(1100);
  ASSERT_GT(nodes.cluster.network.given_way, 0U);
  use(blocks_from(2, 1));
  EXPECT_EQ(left_after(kRoom - 1), blocks_from(2, 1));
}

INSTANTIATE_TEST_SUITE_P(Ways, RemoteUse, testing::Values(Way::kLookup, Way::kRanges, Way::kGet));

TEST(RemoteUses, share_their_messages) {
  Nodes nodes(2);
  ASSERT_TRUE(nodes.put(0, blocks_from(0, kRoom)));
  nodes.cluster.step_ns = 10'000;
  const uint64_t before = nodes.at(1).messages_to_nodes();
  for (uint64_t block = 0; block < kRoom; block++) ASSERT_TRUE(nodes.read(1, {&block, 1}));
  nodes.cluster.run_ms(2);
  EXPECT_GT(nodes.at(1).messages_to_nodes(), before);
  EXPECT_LT(nodes.at(1).messages_to_nodes() - before, kRoom / 4);
}

TEST(RemoteUses, leave_out_a_lookup_that_is_no_use_on_either_node) {
  Nodes nodes(2);
  ASSERT_TRUE(nodes.put(0, blocks_from(0, kRoom)));
  nodes.is_no_use = true;
  for (const uint32_t node : {0U, 1U})
    EXPECT_TRUE(nodes.look_up(node, blocks_from(0, 1)).value()[0]);
  nodes.cluster.run_ms(10);
  EXPECT_FALSE(nodes.cluster.network.is_connected(address_of(2), address_of(1)));
  ASSERT_TRUE(nodes.put(0, blocks_from(1000, 1)));
  EXPECT_FALSE(nodes.at(0).holds(id_of(0)));
}

TEST(RemoteUses, dial_a_holder_that_they_cannot_reach_once_a_second) {
  Nodes nodes(2);
  ASSERT_TRUE(nodes.put(0, blocks_from(0, kRoom)));
  nodes.cluster.network.set_partition(address_of(2), address_of(1), true);
  const uint64_t before = nodes.at(1).messages_to_nodes();
  for (uint64_t block = 0; block < 50; block++) {
    ASSERT_TRUE(nodes.look_up(1, {&block, 1}));
    nodes.cluster.run_ms(30);
  }
  EXPECT_EQ(nodes.at(1).messages_to_nodes() - before, 2U);
}

// The hits of four nodes over those of one LRU cache of their size.
double share_of_ideal(uint32_t writers, PoolMode pool) {
  constexpr uint32_t kNodes = 4;
  const objbench::CacheTrace trace = objbench::chat_trace(600, 1);
  WholeNodeOptions options;
  options.pool = pool;
  Nodes nodes(kNodes, options);
  const uint64_t hits = objbench::replay_cache_trace(trace, writers, nodes).value();
  const uint64_t ideal = objbench::ideal_hits(trace, uint64_t{kNodes} * kRoom);
  return static_cast<double>(hits) / static_cast<double>(ideal);
}

TEST(HitRate, with_one_writer_is_nine_tenths_of_the_ideal) {
  EXPECT_GE(share_of_ideal(1, PoolMode::kOn), 0.9);
}

TEST(HitRate, with_four_writers_is_nine_tenths_of_the_ideal) {
  EXPECT_GE(share_of_ideal(4, PoolMode::kOn), 0.9);
}

TEST(HitRate, with_one_writer_needs_the_memory_of_the_others) {
  EXPECT_LT(share_of_ideal(1, PoolMode::kOff), 0.7);
}

}  // namespace
}  // namespace obj::sim::whole_recency_test
