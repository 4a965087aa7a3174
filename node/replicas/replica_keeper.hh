// SPDX-License-Identifier: Apache-2.0
// node/replicas/replica_keeper.hh -- carries out the reconciler's orders: pulls a copy and keeps
// it, or releases a surplus one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/get/pull_driver.hh"
#include "node/replicas/pool_host.hh"
#include "node/replicas/put_digests.hh"

namespace obj {

// Logs why this node could not make a copy, and returns that as the leader takes it.
std::string note_copy_failure(const ObjectId& id, replication::Reply reply, const std::string& why);

class Replication;

// Counted since the start.
struct ReplicaCounters {
  uint64_t for_puts = 0;  // these three: copies that this node took
  uint64_t for_repairs = 0;
  uint64_t for_drains = 0;
  uint64_t refused = 0;  // orders that failed or lacked room
  uint64_t released = 0;
};

// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class ReplicaKeeper {
 public:
  ReplicaKeeper(NodeParts& parts, PullDriver& driver, Replication& link, PutDigests& digests);

  void on_order(const replication::Order& order);
  void on_order(const replication::GuestOrder& order);
  bool is_fetching() const { return !pulls_.empty(); }
  bool is_fetching(const ObjectId& id) const { return pulls_.contains(id); }
  // GetService calls this when a fetch_replica() has ended. With kOk, the object is on this node.
  void on_fetched(const ObjectId& id, session::Outcome outcome, const std::string& why);
  // A draining node ends its pulls and refuses to keep anything.
  void set_draining(bool is_draining);
  // Ends all orders without a reply.
  void forget_orders();

  void count_copy(replication::Action action);
  const ReplicaCounters& counters() const { return counters_; }

 private:
  struct Fetch {
    replication::Order order;
    uint64_t granted_ns;  // when it last had memory, or began
    uint64_t busy_ns;     // when it last had memory or a reason to lack it
    bool is_guest = false;
    replication::Guest guest{};
    uint64_t ordered_ns = 0;
    bool is_pulled = false;
    PullProgress told{};  // at the last tell_advances()
  };

  void keep(const replication::Order& order);
  uint64_t unplaced_bytes() const;
  void start_pull(const Fetch& fetch);
  void take_guest(const Fetch& fetch);
  void check_put(const replication::Order& order, bool is_fetched);
  void keep_here(const replication::Order& order, bool is_fetched);
  void store(const replication::Order& order, bool is_unreported);
  void settle_promotion(const replication::Order& order, bool is_stored);
  replication::Reply release(const replication::Order& order);
  replication::Reply demote(ObjectRef ref);
  void report(const Placement& copy);
  uint64_t now_ns() const { return parts_.timers.now_ns(); }
  void watch_advances(const replication::Order& order);
  void tell_advances();
  bool has_memory(const ObjectId& id) const;
  void check_pulls();
  bool has_stalled(Fetch& fetch, bool has_pulled) const;
  void stop_pull(const ObjectId& id);
  void reply(const replication::Order& order, replication::Reply reply,
             const std::string& why = {});

  NodeParts& parts_;
  PullDriver& driver_;
  Replication& link_;
  PutDigests& digests_;
  bool is_draining_ = false;
  std::map<ObjectId, Fetch> pulls_;
  std::map<uint64_t, ObjectId> storing_;  // by number: the orders for drains that await a record
  Timer advance_timer_{parts_.timers, [this](uint64_t /*now_ns*/) { tell_advances(); }};
  uint64_t write_progress_ = 0;  // of storage, at the last tell_advances()
  uint64_t advanced_ns_ = 0;     // when bytes for a drain have last arrived
  Timer check_timer_;
  uint64_t pulled_bytes_ = 0;  // at the last check
  uint64_t forgotten_ = 0;     // how often; work for an order that was forgotten sends no reply
  ReplicaCounters counters_;
};

}  // namespace obj
