// SPDX-License-Identifier: Apache-2.0
// directory/server/reconciler.hh -- keeps each object at its number of kept copies. Pure.
//
// It serves replicated puts and drains, repairs objects whose holders are lost, and releases
// surplus copies. It stores nothing about an object that has its number of copies. See
// docs/internals/replicas.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/clock.hh"
#include "base/seeded_id_hash.hh"
#include "directory/replication_messages.hh"
#include "directory/server/replica_placement.hh"

namespace obj::replication {

// The seam to the directory. DirectoryState describes the questions about time.
class ReconcilerHost {
 public:
  virtual ~ReconcilerHost() = default;

  // Nothing: no live node has the object. May call Reconciler::on_copies_changed().
  virtual std::optional<PutView> describe(const ObjectId& id) = 0;
  virtual bool is_rebuilding() const = 0;
  virtual bool is_settled() const = 0;
  virtual bool is_alive(NodeId node) const = 0;
  virtual bool is_lost(NodeId node) const = 0;
  // Messages arrive in order, or Reconciler::on_node_down() follows.
  virtual void send(NodeId node, const ToNode& message) = 0;
};

// Events only record what happened, and step() decides.
//
// Lifetime: `host` must outlive it.  Threads: the directory's thread.
class Reconciler {
 public:
  // How long a request may lack nodes or room before it fails. Nodes may be joining, and their
  // states are up to 200 ms old.
  static constexpr uint64_t kPatienceNs = 1'500'000'000;
  // Repairs and releases in flight: objects in all, and bytes for each member.
  static constexpr size_t kBackgroundMax = 256;
  static constexpr uint64_t kBackgroundBytesMax = uint64_t{128} << 20;

  Reconciler(ReconcilerHost& host, uint64_t seed) : host_(host), jobs_(16, SeededIdHash{seed}) {}

  void on_message(NodeId from, const ToDirectory& message);
  // The node's connection has ended, and with it its requests and orders.
  void on_node_down(NodeId node);
  // Of an object with several replicas. `departed`: the node whose primary copy went, or kNoNode.
  void on_copies_changed(const ObjectId& id, NodeId departed);

  void step(uint64_t now_ns);
  uint64_t next_step_ns() const;

  const Summary& summary() const { return summary_; }
  size_t jobs() const { return jobs_.size(); }

 private:
  struct SentOrder {
    NodeId node;
    uint64_t number;
    Action action;
    bool may_drop;
    uint64_t promised_bytes;
    uint64_t done_ns = kForeverNs;

    bool is_done() const { return done_ns != kForeverNs; }
  };
  struct Waiter {
    NodeId node;
    uint32_t origin;
    Purpose purpose;
  };
  struct Refusal {
    NodeId node;
    Reply reply;
    uint64_t at_ns;
  };
  // A job is in each queue at most once.
  enum Queue : uint8_t { kReady = 1, kBacklog = 2, kWaiting = 4, kParked = 8 };
  struct Due {
    ObjectId id;
    uint64_t at_ns;
  };

  // An object that somebody asks for, or that has too few or too many copies.
  struct Job {
    ObjectId id;
    uint32_t origin = 0;  // of the put that the orders and refusals are about
    std::vector<Waiter> waiters;
    std::vector<SentOrder> orders;
    std::vector<Refusal> refusals;
    std::vector<NodeId> absent;  // holders that are dead but not lost
    NodeId surplus = directory::kNoNode;
    uint64_t surplus_stamp_ns = 0;
    uint64_t short_since_ns = kForeverNs;
    uint64_t blocked_since_ns = kForeverNs;
    bool has_new_waiter = false;
    uint8_t queues = 0;
    // What the job adds to the reconciler's totals.
    bool is_under_replicated = false;
    bool is_repairing = false;
    bool is_background = false;
    uint64_t background_bytes = 0;
  };

  void take(NodeId from, const NodeState& state);
  void take(NodeId from, const Request& request);
  void take(NodeId from, const OrderEnded& ended);
  void take(NodeId from, const ListMembers& list);

  Job& job_of(const ObjectId& id);
  static bool enter(Job& job, Queue queue);
  void make_ready(Job& job);
  bool run_next();
  void run(const ObjectId& id, Queue from);
  void reconcile(Job& job);
  void forget_outdated(Job& job, const std::optional<PutView>& put);
  void account(Job& job, bool is_short);
  void schedule(Job& job, bool has_wrong_count);

  void answer_strangers(Job& job, bool is_known);
  void answer_secondaries(Job& job, const PutView& put);
  void secure(Job& job, const PutView& put);
  void renew_orders(Job& job, Action action);
  void fail_when_hopeless(Job& job, const PutView& put, size_t wanted, bool may_drop);
  bool has_been_blocked(Job& job, uint64_t patience_ns);
  template <class Matches>
  void answer(Job& job, Answer answer, Matches matches);

  void repair(Job& job, const PutView& put);
  void trim(Job& job, const PutView& put);
  void begin_trim(Job& job, const PutView& put);
  bool has_background_room() const;
  bool may_start_background(Job& job);

  void place(Job& job, const PutView& put, std::vector<NodeId> chosen, size_t wanted,
             Action action);
  void send_order(const Job& job, SentOrder& order);
  void end_promise(SentOrder& order);
  template <class Matches>
  void drop_orders(Job& job, Matches matches);
  void drop_orders(Job& job);
  bool takes_copies(NodeId node) const;
  static std::vector<NodeId> ordered_nodes(const Job& job);
  static std::vector<NodeId> refusing_nodes(const Job& job);
  void tell_summary();

  ReconcilerHost& host_;
  uint64_t now_ns_ = 0;
  uint64_t last_number_ = 0;
  Members members_;
  std::unordered_map<ObjectId, Job, SeededIdHash> jobs_;
  std::deque<ObjectId> ready_;
  std::deque<ObjectId> backlog_;  // wait for room among the background jobs
  std::deque<Due> waiting_;       // with waiters or orders
  std::deque<Due> parked_;        // wait for time to pass, or for nodes
  size_t background_jobs_ = 0;
  uint64_t background_bytes_ = 0;
  Summary summary_;
  Summary told_;
  uint64_t tell_at_ns_ = 0;
};

}  // namespace obj::replication
