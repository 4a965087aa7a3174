// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/reconciler.hh -- keeps each object at its number of kept copies. Pure.
//
// It serves replicated puts, drains and the offers of full nodes, repairs objects whose holders are
// lost, and releases surplus copies. It stores nothing about an object that has its number of
// copies. See docs/internals/replicas.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/replication_messages.hh"
#include "directory/server/replicas/replica_placement.hh"

namespace obj::replication {

// The seam to the directory. DirectoryState describes the questions about time.
class ReconcilerHost {
 public:
  virtual ~ReconcilerHost() = default;

  // Returns nothing if no live node has the object. It may call Reconciler::on_copies_changed().
  virtual std::optional<PutView> describe(const ObjectId& id) = 0;
  // The table has a put of the id, but may hide it until a silent node's earlier one is lost.
  virtual bool has_any_put(const ObjectId& id) = 0;
  // A standby only notes the objects with a wrong number of copies, for when it takes over.
  virtual bool is_leading() const = 0;
  virtual bool is_rebuilding() const = 0;
  virtual bool is_settled() const = 0;
  // The table has yet to tell of copies that went with a dead node.
  virtual bool is_sweeping() const = 0;
  virtual bool is_any_restarting() const = 0;
  // A node is joining or restarting, or it is silent and not lost yet.
  virtual bool expects_nodes() = 0;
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
  // How long a request lacks nodes or room before it is told so. Nodes may be joining, and their
  // states are up to 200 ms old.
  static constexpr uint64_t kShortageDelayNs = 1'500'000'000;
  // Repairs and releases in flight: objects in all, and bytes for each member.
  static constexpr size_t kBackgroundMax = 256;
  static constexpr uint64_t kBackgroundBytesMax = uint64_t{128} << 20;

  Reconciler(ReconcilerHost& host, uint64_t seed)
      : host_(host), placement_(members_, seed), jobs_(16, SeededIdHash{seed}) {}

  void on_message(NodeId from, const ToDirectory& message);
  // The node's connection has ended, and with it its requests and orders.
  void on_node_down(NodeId node);
  // The node has left the cluster, or was forgotten.
  void on_node_removed(NodeId node);
  void on_all_nodes_down();
  // The copies of a managed object have changed. `departed` has lost its primary, or is kNoNode.
  void on_copies_changed(const ObjectId& id, NodeId departed);
  void on_deleted(const ObjectId& id);

  // It stops early when `is_time_over` is given and returns true.
  void step(uint64_t now_ns, const std::function<bool()>& is_time_over = {});
  uint64_t next_step_ns() const;

  const Summary& summary() const { return summary_; }
  void set_disagreements(uint64_t ids, std::string examples) {
    summary_.ids_with_two_puts = ids;
    summary_.two_puts_examples = std::move(examples);
  }
  void set_gathering(bool is_gathering) { summary_.is_gathering = is_gathering; }
  // The node has sent its state on this connection.
  bool is_connected(NodeId node) const {
    return members_.contains(node) && members_.at(node).is_connected;
  }
  // Whether the summary counts the object as under-replicated.
  bool is_under_replicated(const ObjectId& id) const {
    const auto found = jobs_.find(id);
    return found != jobs_.end() && found->second.is_under_replicated;
  }
  // The nodes that have an order about the id.
  std::vector<NodeId> ordered(const ObjectId& id) const {
    const auto found = jobs_.find(id);
    return found == jobs_.end() ? std::vector<NodeId>() : ordered_nodes(found->second);
  }
  // The ids of which the node was told to keep a copy.
  std::vector<ObjectId> ordered_to_keep(NodeId node) const;
  // A put, a drain or a move of the id waits for an answer.
  bool has_request(const ObjectId& id) const {
    const auto found = jobs_.find(id);
    return found != jobs_.end() && !found->second.waiters.empty();
  }
  size_t jobs() const { return jobs_.size(); }

 private:
  struct SentOrder {
    NodeId node;
    uint64_t number;
    Action action;
    bool may_drop;
    uint64_t promised_bytes;
    uint64_t done_ns = kForeverNs;
    uint64_t guest_since_ns = kForeverNs;  // kForeverNs: it is no GuestOrder

    bool is_done() const { return done_ns != kForeverNs; }
  };
  struct Waiter {
    NodeId node;
    Request request;
    uint64_t number;
    uint64_t since_ns = kForeverNs;  // the start of its kShortageDelayNs
    std::optional<Guest> guest{};    // of an offer, whose request is like that of a drain

    bool is_put() const { return request.purpose == Purpose::kPut; }
    bool is_take_back() const { return request.purpose == Purpose::kTakeBack; }
  };
  struct Refusal {
    NodeId node;
    Reply reply;
    uint64_t at_ns;
    std::string why;
  };
  // A job is in each queue at most once.
  enum Queue : uint8_t {
    kReady = 1,
    kBacklog = 2,
    kWaiting = 4,
    kParked = 8,
    kReporting = 16,
    kCrowded = 32
  };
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
    std::vector<NodeId> heirs;   // were ordered to take a new copy from a draining node
    // The orders serve one waiter at a time, and have its terms. 0: none.
    uint64_t served = 0;
    Terms terms;
    NodeId surplus = directory::kNoNode;
    uint64_t surplus_stamp_ns = 0;
    uint64_t short_since_ns = kForeverNs;
    uint64_t blocked_since_ns = kForeverNs;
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
  void take(NodeId from, const Vacancy& vacancy);
  void take(NodeId from, const Offer& offer);

  Job& job_of(const ObjectId& id);
  static bool enter(Job& job, Queue queue);
  void make_ready(Job& job);
  bool run_next();
  void run(const ObjectId& id, Queue from);
  void reconcile(Job& job);
  void forget_outdated(Job& job, const std::optional<PutView>& put);
  void account(Job& job, bool is_short);
  void schedule(Job& job, bool has_wrong_count);

  static bool is_confirmed(const SentOrder& order, const PutView& put);
  static bool can_serve(const Waiter& waiter, const PutView& put);
  void answer_unmatched(Job& job, const std::optional<PutView>& put);
  void add_heir(NodeId node, NodeId heir);
  void answer_secondaries(Job& job, const PutView& put);
  void secure(Job& job, const PutView& put, const Waiter& waiter);
  bool stands(const SentOrder& order) const;
  bool waits_for_rivals(Job& job, const PutView& put) const;
  bool is_for_stop(const Waiter& waiter) const;
  void renew_orders(Job& job, Action action);
  void tell_shortage(Job& job, const Constraints& constraints, const Waiter& waiter, size_t wanted);
  void tell_stop(Job& job, Answer shortage, const Waiter& waiter);
  Answer name_shortage(const Job& job, const Constraints& constraints, const Waiter& waiter,
                       size_t wanted) const;
  void take_back(Job& job, const PutView& put, const Waiter& waiter);
  void tell(const Waiter& waiter, Answer answer);
  template <class Matches>
  void answer(Job& job, const Answer& answer, Matches matches);
  void finish(Job& job, const Answer& answer);

  void decline_misplaced(Job& job, const std::optional<PutView>& put);
  void decline(Job& job, const Waiter& waiter);
  PutView as_it_stands(const Job& job, PutView put, NodeId giver) const;
  void hand_on(Job& job, const PutView& put, const Waiter& waiter, const Guest& guest);
  bool order_keepers(Job& job, const PutView& put, NodeId giver, const Guest& guest);
  void wake_crowded();

  void repair(Job& job, const PutView& put);
  void trim(Job& job, const PutView& put);
  void begin_trim(Job& job, const PutView& put);
  bool has_background_room() const;
  bool may_start_background(Job& job);

  void place(Job& job, Constraints& constraints, size_t wanted, Action action);
  void send_order(const Job& job, SentOrder& order,
                  const std::optional<directory::PutSource>& source = {});
  void end_promise(SentOrder& order);
  template <class Matches>
  void drop_orders(Job& job, Matches matches);
  void drop_orders(Job& job);
  bool takes_copies(NodeId node) const;
  bool has_storage(NodeId node) const;
  std::vector<NodeId> replicas_of(const PutView& put) const;
  static Constraints constraints_for(const Job& job, const PutView& put);
  static std::vector<NodeId> ordered_nodes(const Job& job);
  static NodeId refuser(const Job& job, Reply reply);
  void tell_summary();

  ReconcilerHost& host_;
  uint64_t now_ns_ = 0;
  uint64_t last_number_ = 0;
  Members members_;
  ReplicaPlacement placement_;
  std::deque<NodeId> down_;      // in the order of their disconnects; some have returned
  std::set<NodeId> with_heirs_;  // or that had some
  std::unordered_map<ObjectId, Job, SeededIdHash> jobs_;
  std::deque<ObjectId> ready_;
  std::deque<ObjectId> backlog_;  // wait for room among the background jobs
  std::deque<ObjectId> crowded_;  // wait until other guests have arrived
  std::deque<Due> waiting_;       // with waiters or orders
  std::deque<Due> reporting_;     // their replies have overtaken their reports
  std::deque<Due> parked_;        // wait for time to pass, or for nodes
  size_t background_jobs_ = 0;
  uint64_t background_bytes_ = 0;
  Summary summary_;
  Summary told_;
  std::vector<NodeId> untold_;  // nodes that have not been sent the summary
  uint64_t tell_at_ns_ = 0;
};

}  // namespace obj::replication
