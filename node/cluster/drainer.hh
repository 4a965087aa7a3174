// SPDX-License-Identifier: Apache-2.0
// node/cluster/drainer.hh -- asks the reconciler to secure each of this node's objects on other
// nodes, a window at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "base/flat_map.hh"
#include "base/seeded_id_hash.hh"
#include "node/base/replicator.hh"
#include "node/cluster/reconciler_link.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it. `now_ns` is the time of the current step.
// Threads:  the reactor thread.
// Limits:   about 100 bytes for each object while it runs.
class Drainer {
 public:
  Drainer(const ClusterParts& parts, ReconcilerLink& link, const uint64_t& now_ns, uint64_t seed)
      : parts_(parts), link_(link), now_ns_(now_ns), listed_(0, SeededIdHash{seed}) {}

  // See Replicator.
  void start(uint64_t now_ns);
  void cancel();
  const DrainStatus& status() const { return status_; }

  void on_answer(const replication::Answer& answer);
  // What other nodes have confirmed may be gone, so a running drain asks for all objects again.
  void start_over();
  bool is_idle() const { return !is_running(); }
  void step();
  uint64_t next_step_ns() const;

 private:
  struct Item {
    ObjectId id;
    uint32_t origin;
    replication::Purpose purpose;
    uint64_t bytes;
  };
  struct Listed {
    uint32_t origin;
    bool is_primary;
  };

  bool is_running() const { return status_.stage == DrainStatus::Stage::kRunning; }
  void check();
  void list_objects(bool with_secondaries);
  void add(const Item& item);
  void fill_window();
  bool is_gone(const Item& item) const;
  void count_done(const Item& item);
  void close(const ObjectId& id, bool is_answered);
  void finish_if_empty();
  void stop(session::Outcome outcome, std::string why);
  void forget_objects();

  const ClusterParts parts_;
  ReconcilerLink& link_;
  const uint64_t& now_ns_;
  DrainStatus status_;
  FlatMap<ObjectId, Listed, SeededIdHash> listed_;
  std::deque<Item> queue_;
  std::map<ObjectId, Item> open_;  // requests without an answer
  uint64_t open_bytes_ = 0;
  uint64_t check_at_ns_ = 0;
  uint64_t connected_ns_ = 0;  // when the directory was last reachable
};

}  // namespace obj
