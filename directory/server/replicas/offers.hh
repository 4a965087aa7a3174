// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/offers.hh -- moves the objects that full nodes offer into the pooled
// memory of other nodes.
#pragma once

#include <deque>
#include <optional>

#include "directory/server/replicas/orders.hh"
#include "directory/server/replicas/reconciler_state.hh"

namespace obj::replication {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's thread.
class Offers {
 public:
  Offers(ReconcilerState& state, Orders& orders) : state_(state), orders_(orders) {}

  void decline_misplaced(Job& job, const std::optional<PutView>& put);
  // The call may remove the waiter from the job, so `waiter` and `guest` must be copies.
  void hand_on(Job& job, const PutView& put, const Waiter& waiter, const Guest& guest);
  void wake_crowded();

 private:
  void decline(Job& job, const Waiter& waiter);
  bool order_keepers(Job& job, const PutView& put, NodeId giver, const Guest& guest);

  ReconcilerState& state_;
  Orders& orders_;
  std::deque<ObjectId> crowded_;  // wait until other guests have arrived
};

}  // namespace obj::replication
