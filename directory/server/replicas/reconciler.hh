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
#include <string>
#include <utility>
#include <vector>

#include "directory/replication_messages.hh"
#include "directory/server/replicas/offers.hh"
#include "directory/server/replicas/orders.hh"
#include "directory/server/replicas/reconciler_state.hh"
#include "directory/server/replicas/repairs.hh"
#include "directory/server/replicas/requests.hh"

namespace obj::replication {

// Events only record what happened, and step() decides. It passes each job that is due to
// Requests, Offers or Repairs.
//
// Lifetime: `host` must outlive it.  Threads: the directory's thread.
class Reconciler {
 public:
  Reconciler(ReconcilerHost& host, uint64_t seed) : state_(host, seed) {}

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
  // The node has sent its state on this connection.
  bool is_connected(NodeId node) const {
    return state_.members.contains(node) && state_.members.at(node).is_connected;
  }
  // It has yet to look at objects whose copies have changed.
  bool is_behind() const { return !state_.ready.empty(); }
  // Whether the summary counts the object as under-replicated.
  bool is_under_replicated(const ObjectId& id) const {
    const auto found = state_.jobs.find(id);
    return found != state_.jobs.end() && found->second.is_under_replicated;
  }
  // The nodes that have an order about the id.
  std::vector<NodeId> ordered(const ObjectId& id) const {
    const auto found = state_.jobs.find(id);
    return found == state_.jobs.end() ? std::vector<NodeId>() : ordered_nodes(found->second);
  }
  // The ids of which the node was told to keep a copy.
  std::vector<ObjectId> ordered_to_keep(NodeId node) const;
  // When bytes of a stopping node have last reached another node, or 0.
  uint64_t handed_on_ns() const { return handed_on_ns_; }
  size_t jobs() const { return state_.jobs.size(); }

 private:
  struct Due {
    ObjectId id;
    uint64_t at_ns;
  };

  void take(NodeId from, const NodeState& state);
  void take(NodeId from, const Request& request);
  void take(NodeId from, const OrderEnded& ended);
  void take(NodeId from, const OrderAdvanced& advanced);
  void take(NodeId from, const ListMembers& list);
  void take(NodeId from, const Vacancy& vacancy);
  void take(NodeId from, const Offer& offer);

  bool is_of_stop(const Waiter& waiter) const;
  Job& job_of(const ObjectId& id);
  bool run_next();
  void run(const ObjectId& id, Queue from);
  void reconcile(Job& job);
  void forget_outdated(Job& job, const std::optional<PutView>& put);
  bool stands(const SentOrder& order) const;
  void account(Job& job, bool is_short);
  void schedule(Job& job, bool has_wrong_count);

  void tell_summary();

  ReconcilerState state_;
  Orders orders_{state_};
  Repairs repairs_{state_, orders_};
  Requests requests_{state_, orders_, repairs_};
  Offers offers_{state_, orders_};
  std::deque<NodeId> down_;    // in the order of their disconnects; some have returned
  std::deque<Due> waiting_;    // with waiters or orders
  std::deque<Due> reporting_;  // their replies have overtaken their reports
  std::deque<Due> parked_;     // wait for time to pass, or for nodes
  Summary summary_;
  Summary told_;
  std::vector<NodeId> untold_;  // nodes that have not been sent the summary
  uint64_t tell_at_ns_ = 0;
  uint64_t handed_on_ns_ = 0;
};

}  // namespace obj::replication
