// SPDX-License-Identifier: Apache-2.0
// node/serve/claimed_copies.hh -- on a node without storage, keeps the only copies that other
// nodes wait for. See "Read claims" in docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "fabric/record_source.hh"
#include "node/base/node_parts.hh"
#include "node/serve/replaced_copies.hh"

namespace obj {

// A claimed primary is pinned, so allocations evict other objects or wait. When they have waited
// for kYieldNs, the pins yield: first those for readers with a higher node id, and after another
// kYieldNs the rest. Of two nodes that need each other's only copy, one therefore keeps its own.
// All pins yield before an allocation would fail at its deadline.
//
// Lifetime: both arguments must outlive it.  Threads: the reactor thread.
// Limits:   kClaimsMax; further claims only get a lease.
class ClaimedCopies : private ChangeListener {
 public:
  static constexpr uint64_t kClaimNs = 1'500'000'000;  // unless it is renewed
  static constexpr uint64_t kYieldNs = 1'000'000'000;
  static constexpr size_t kClaimsMax = 4096;

  ClaimedCopies(NodeParts& parts, ReplacedCopies& replaced);
  ~ClaimedCopies() override;

  // False: this node has storage, and so loses nothing by evicting.
  bool on_claim(const RecordRequest& request, uint64_t now_ns);

 private:
  static constexpr uint64_t kBeforeDeadlineNs = 20'000'000;

  // Which claims have their pins.
  enum class Level : uint8_t { kAll, kOfLowerNodes, kNone };
  struct Entry {
    uint64_t expires_ns = 0;
    bool is_of_lower_node = false;
    std::optional<ObjectRef> pinned{};
  };
  using Claims = std::map<std::pair<ObjectId, uint32_t>, Entry>;  // by object and reader

  // ChangeListener.
  void on_gone(const Placement& placement, Departure why) override;

  void step(uint64_t now_ns);
  uint64_t next_yield_ns() const;
  Level level_at(uint64_t now_ns) const;
  // True: some pin was removed.
  bool set_level(Level level);
  bool fit_pin(const ObjectId& id, Entry& entry);
  bool unpin(Entry& entry);
  Claims::iterator erase(Claims::iterator claim);

  NodeParts& parts_;
  ReplacedCopies& replaced_;
  Claims claims_;
  Level level_ = Level::kAll;
  uint64_t waiting_since_ns_ = kForeverNs;  // of allocations, while there are claims
  uint64_t sweep_at_ns_ = 0;
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
