// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/orders.hh -- sends and cancels the orders of a job, and counts the
// memory that they will take.
#pragma once

#include <cstddef>
#include <optional>

#include "directory/server/replicas/reconciler_state.hh"

namespace obj::replication {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's thread.
class Orders {
 public:
  explicit Orders(ReconcilerState& state) : state_(state) {}

  void place(Job& job, Constraints& constraints, size_t wanted, Action action);
  void send(const Job& job, SentOrder& order);
  void end_promise(SentOrder& order);
  // Forgets the matching orders, and cancels those that are not done.
  template <class Matches>
  void drop(Job& job, Matches matches) {
    for (SentOrder& order : job.orders) {
      if (!matches(order)) continue;
      end_promise(order);
      if (!order.is_done() && state_.members.at(order.node).is_connected) {
        state_.host.send(order.node, Order{.id = job.id, .action = Action::kCancel});
      }
    }
    std::erase_if(job.orders, matches);
  }
  void drop(Job& job);

 private:
  ReconcilerState& state_;
};

}  // namespace obj::replication
