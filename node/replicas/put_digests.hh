// SPDX-License-Identifier: Apache-2.0
// node/replicas/put_digests.hh -- hashes the bytes of this node's puts, so that a drain can tell
// whether two puts of one id are equal.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "base/clock.hh"
#include "node/base/node_parts.hh"

namespace obj {

// Works on one put at a time, and restores it if necessary. The put is pinned while a job hashes a
// part of it.
//
// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class PutDigests {
 public:
  // There is no digest if the put has gone, or if its record cannot be restored.
  using Done = std::function<void(const std::optional<ObjectId>& digest)>;

  explicit PutDigests(NodeParts& parts);

  // Calls `done` from a later step.
  void compute(const ObjectId& id, uint32_t origin, Done done);

 private:
  struct Task {
    ObjectId id;
    uint32_t origin;
    Done done;
    ObjectId digest{};  // of the bytes so far
    uint64_t hashed_bytes = 0;
    bool is_whole = false;
    bool is_unreadable = false;
    uint64_t restored_at = UINT64_MAX;  // hashed_bytes at the last restore
    uint64_t give_up_ns = kForeverNs;
  };

  void step(uint64_t now_ns);
  void hash(Task& task, const Placement& object);
  bool hash_slice(Task& task, const Placement& object) const;
  void finish(std::optional<ObjectId> digest);

  NodeParts& parts_;
  std::deque<Task> tasks_;
  Timer timer_;  // not set while a job has the first task
  const std::unique_ptr<JobQueue> jobs_;
};

}  // namespace obj
