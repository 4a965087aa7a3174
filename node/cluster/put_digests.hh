// SPDX-License-Identifier: Apache-2.0
// node/cluster/put_digests.hh -- hashes the bytes of this node's puts, so that a drain can tell
// whether two puts of one id are equal.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>

#include "base/clock.hh"
#include "node/cluster/cluster_parts.hh"

namespace obj {

// Works on one put at a time and on a slice of it in each step, and restores it if necessary.
//
// Lifetime: the constructor's arguments must outlive it. `now_ns` is the time of the current step.
// Threads:  the reactor thread.
class PutDigests {
 public:
  // Nothing: the put has gone, or its record cannot be restored.
  using Done = std::function<void(const std::optional<ObjectId>& digest)>;

  PutDigests(const ClusterParts& parts, const uint64_t& now_ns) : parts_(parts), now_ns_(now_ns) {}

  // Calls `done` from a later step.
  void compute(const ObjectId& id, uint32_t origin, Done done);

  bool is_idle() const { return tasks_.empty(); }
  void step();
  uint64_t next_step_ns() const { return tasks_.empty() ? kForeverNs : step_at_ns_; }

 private:
  struct Task {
    ObjectId id;
    uint32_t origin;
    Done done;
    ObjectId digest{};  // of the bytes so far
    uint64_t hashed_bytes = 0;
    uint64_t restored_at = UINT64_MAX;  // hashed_bytes at the last restore
    uint64_t give_up_ns = kForeverNs;
  };

  bool hash_slice(Task& task, const Placement& object);
  void finish(std::optional<ObjectId> digest);

  const ClusterParts parts_;
  const uint64_t& now_ns_;
  std::deque<Task> tasks_;
  uint64_t step_at_ns_ = 0;
};

}  // namespace obj
