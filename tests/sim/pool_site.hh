// SPDX-License-Identifier: Apache-2.0
// tests/sim/pool_site.hh -- a few whole nodes that pool their memory, with objects of one size.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "base/log.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::pool_site {

using Nodes = std::set<uint32_t>;
using session::Outcome;
using testing::IsSubstring;

inline constexpr size_t kBytes = 4096;
inline constexpr uint32_t kRoom = 32;  // objects in an arena, of which 2 are the headroom
inline constexpr uint32_t kNodesMax = 4;
inline constexpr uint64_t kMs = 1'000'000;
inline const Attributes kKept{.retention = Retention::kKeep};
inline const Attributes kCache{.retention = Retention::kCache};

inline WholeNodeOptions pooled(uint32_t objects = kRoom, PoolMode mode = PoolMode::kOn) {
  return {.arena_bytes = objects * kBytes, .slots = 1024, .pool = mode};
}

class Site {
 public:
  explicit Site(uint64_t seed = 1) : cluster(seed) {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = kMs;
    cluster.nodes_sleep = true;
    cluster.start_directory(0, {.rebuild_grace_ms = 0, .loss_timeout_ms = 3000});
  }

  void start(const std::vector<WholeNodeOptions>& nodes) {
    for (const WholeNodeOptions& options : nodes) cluster.start_node(++started_, options);
    EXPECT_TRUE(cluster.settle());
    cluster.run_ms(500);
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }
  Replication& pool(uint32_t number) { return node(number).objects.replication; }
  uint64_t given(uint32_t number) { return pool(number).giver().counters().given.objects; }
  uint64_t guests(uint32_t number) { return pool(number).host().guests().objects; }

  void hang_pulls_from(uint32_t number) { node(number).freeze_reads(true); }

  // Cache objects fill the node's memory and its disk, which takes so many.
  void fill_with_cache(uint32_t number, FakeTierDisk& its_disk, uint32_t records) {
    its_disk.capacity_bytes = records * kBytes;
    its_disk.has_lazy_removals = its_disk.frees_room_late = true;
    EXPECT_EQ(fill(number, 1000 * number, records + (2 * kRoom), kCache), records + (2 * kRoom));
    cluster.run_ms(500);
    EXPECT_GT(its_disk.records.size(), records * 3 / 4);
  }
  // The node's disk works only once in each period.
  void slow_down_disk(uint32_t number, uint64_t period_ms) {
    cluster.after_step = [this, number, period_ms] {
      if (!cluster.has(number)) return;
      const bool works = cluster.now_ns() / kMs % period_ms == 0;
      node(number).disk_completions_max = works ? SIZE_MAX : 0;
      node(number).tier->refuses_removals = !works;
    };
  }
  uint32_t held(uint32_t number, uint32_t first, uint32_t count) {
    uint32_t found = 0;
    for (uint32_t id = first; id < first + count; id++)
      found += node(number).holds(whole_id(id)) ? 1U : 0U;
    return found;
  }

  uint32_t begin_create(uint32_t number, uint32_t id, const Attributes& attributes,
                        size_t bytes = kBytes) {
    return node(number).ask(op::Create{whole_id(id), bytes, 0, timeout_ms,
                                       AttributesRef(attributes),
                                       attributes.scope != kNoScope ? "job" : ""});
  }
  FakeClients::Answer end_put(uint32_t number, uint32_t id, uint32_t tag) {
    FakeClients::Answer created = await(number, tag);
    const session::Completion& at = created.completion;
    if (at.outcome != Outcome::kOk) return created;
    node(number).fill(at.offset, whole_content(id, at.data_bytes));
    return await(number, node(number).ask(op::Seal{{at.slot, at.generation}, timeout_ms}));
  }
  FakeClients::Answer put(uint32_t number, uint32_t id, const Attributes& attributes,
                          size_t bytes = kBytes) {
    return end_put(number, id, begin_create(number, id, attributes, bytes));
  }
  // Puts the ids from `first` on until one fails, and returns how many succeeded.
  uint32_t fill(uint32_t number, uint32_t first, uint32_t count, const Attributes& attributes) {
    for (uint32_t done = 0; done < count; done++) {
      if (put(number, first + done, attributes).completion.outcome != Outcome::kOk) return done;
      cluster.step();
    }
    return count;
  }
  bool reads(uint32_t number, uint32_t id) {
    const auto answer = await(number, node(number).ask(op::Get{whole_id(id), 10'000, 0, false}));
    const bool is_right = answer.completion.outcome == Outcome::kOk &&
                          std::ranges::equal(node(number).bytes(answer),
                                             whole_content(id, answer.completion.data_bytes));
    node(number).release(0);
    return is_right;
  }
  FakeClients::Answer await(uint32_t number, uint32_t tag) {
    if (cluster.run_until([&] { return node(number).answer(tag) != nullptr; })) {
      return *node(number).answer(tag);
    }
    ADD_FAILURE() << "a request never ended";
    FakeClients::Answer none{};
    none.completion.outcome = Outcome::kTimeout;
    return none;
  }

  // The nodes with a primary copy in memory.
  Nodes holders(uint32_t id) {
    Nodes nodes;
    for (uint32_t number = 1; number <= kNodesMax; number++) {
      const auto sight =
          cluster.has(number) ? node(number).store.look_up(whole_id(id)) : std::nullopt;
      if (sight && sight->sealed && sight->placement.role == CopyRole::kPrimary) {
        nodes.insert(number);
      }
    }
    return nodes;
  }
  uint32_t present(uint32_t first, uint32_t count) {
    uint32_t found = 0;
    for (uint32_t id = first; id < first + count; id++) found += holders(id).empty() ? 0U : 1U;
    return found;
  }
  // Of the ids below `count`.
  uint32_t on_node(uint32_t number, uint32_t count) {
    uint32_t found = 0;
    for (uint32_t id = 0; id < count; id++) found += holders(id).contains(number) ? 1U : 0U;
    return found;
  }
  uint64_t ms_for(const std::function<void()>& action) const {
    const uint64_t began_ns = cluster.now_ns();
    action();
    return (cluster.now_ns() - began_ns) / kMs;
  }

  FakeTierDisk disk;
  FallbackFile file = new_guest_file();
  WholeCluster cluster;
  int32_t timeout_ms = 5000;

 private:
  uint32_t started_ = 0;
};

}  // namespace obj::sim::pool_site
