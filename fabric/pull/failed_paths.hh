// SPDX-License-Identifier: Apache-2.0
// fabric/pull/failed_paths.hh -- remembers across reads which nodes have failed to deliver. Pure.
// See "Failed paths" in docs/internals/reads.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "fabric/source_node.hh"

namespace obj {

// Failures only order the sources of a read. An object whose holders are all avoided is still read.
//
// Threads: the reactor thread.  Limits: one entry for each node number.
class FailedPaths {
 public:
  static constexpr uint64_t kFirstProbeNs = 1'000'000'000;
  static constexpr uint64_t kLongestProbeNs = 30'000'000'000;
  static constexpr uint64_t kIdleSenderNs = 60'000'000'000;
  static constexpr uint64_t kRestartNsMax = 30'000'000'000;

  explicit FailedPaths(uint64_t seed) : jitter_(seed) {}

  // A read or a probe broke with its connection, or stalled. Reads that fail together count once.
  void on_failed(SourceNode node, uint64_t now_ns) {
    Path& path = path_to(node);
    if (path.is_avoided && now_ns < path.probe_at_ns) return;
    path.is_avoided = true;
    path.probe_at_ns = now_ns + path.backoff.next(jitter_);
  }
  // The node has answered a probe. The backoff stays, since a path may carry only small messages.
  void on_answered(SourceNode node) {
    if (is_avoided(node)) paths_.at(node.node).is_avoided = false;
  }
  // This sender of a broadcast delivered nothing while a pull waited for it.
  void on_idle_sender(SourceNode node, uint64_t now_ns) {
    path_to(node).idle_until_ns = now_ns + kIdleSenderNs;
  }
  // The node has delivered bytes, or has died.
  void forget(uint32_t number) {
    if (!paths_.empty()) paths_.erase(number);
  }

  // The node has announced a restart, so reads that have lost their last source with it wait.
  void expect_return(uint32_t number, uint64_t now_ns) {
    expected_until_ns_[number] = now_ns + kRestartNsMax;
  }
  void end_expecting(uint32_t number) { expected_until_ns_.erase(number); }
  bool is_expected(uint32_t number, uint64_t now_ns) const {
    const auto found = expected_until_ns_.find(number);
    return found != expected_until_ns_.end() && now_ns < found->second;
  }

  // Number 0 stands for the directory, which may run inside any node.
  bool may_be_restarting(uint32_t number, uint64_t now_ns) const {
    if (number != 0) return is_expected(number, now_ns);
    return std::ranges::any_of(expected_until_ns_,
                               [&](const auto& each) { return now_ns < each.second; });
  }

  // Bytes of the node's reads are arriving, so those that have not completed wait only for the
  // link. A record may wait for its disk instead, unless these bytes may be of a record.
  void on_bytes(uint32_t number, bool may_be_record, uint64_t now_ns) {
    Arrivals& arrivals = arrivals_[number];
    arrivals = {now_ns, may_be_record ? now_ns : arrivals.record_ns};
  }
  // Since when a reader that last had something at `waits_since_ns` has waited in vain.
  uint64_t quiet_since_ns(uint32_t number, bool is_record, uint64_t waits_since_ns) const {
    const auto found = arrivals_.find(number);
    if (found == arrivals_.end()) return waits_since_ns;
    return std::max(is_record ? found->second.record_ns : found->second.any_ns, waits_since_ns);
  }

  bool empty() const { return paths_.empty(); }
  bool is_avoided(SourceNode node) const {
    const Path* const path = find(node);
    return path != nullptr && path->is_avoided;
  }
  bool is_idle_sender(SourceNode node, uint64_t now_ns) const {
    const Path* const path = find(node);
    return path != nullptr && now_ns < path->idle_until_ns;
  }
  // Each stays due until on_failed() or on_answered().
  std::vector<SourceNode> due_for_probe(uint64_t now_ns) const {
    std::vector<SourceNode> due;
    for (const auto& [number, path] : paths_) {
      if (path.is_avoided && now_ns >= path.probe_at_ns) due.push_back({number, path.incarnation});
    }
    return due;
  }

 private:
  struct Path {
    uint64_t incarnation = 0;
    bool is_avoided = false;
    uint64_t probe_at_ns = 0;
    uint64_t idle_until_ns = 0;
    Backoff backoff{kFirstProbeNs, kLongestProbeNs};
  };
  struct Arrivals {
    uint64_t any_ns;
    uint64_t record_ns;
  };

  Path& path_to(SourceNode node) {
    Path& path = paths_[node.node];
    if (path.incarnation != node.incarnation) path = {.incarnation = node.incarnation};
    return path;
  }
  const Path* find(SourceNode node) const {
    const auto found = paths_.find(node.node);
    const bool is_known = found != paths_.end() && found->second.incarnation == node.incarnation;
    return is_known ? &found->second : nullptr;
  }

  std::map<uint32_t, Path> paths_;
  std::map<uint32_t, uint64_t> expected_until_ns_;
  std::map<uint32_t, Arrivals> arrivals_;
  Jitter jitter_;
};

}  // namespace obj
