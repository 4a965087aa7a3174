// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/requests.hh -- serves and answers the requests of puts, drains and
// stops.
#pragma once

#include <cstddef>
#include <optional>

#include "directory/server/replicas/orders.hh"
#include "directory/server/replicas/reconciler_state.hh"
#include "directory/server/replicas/repairs.hh"

namespace obj::replication {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's thread.
class Requests {
 public:
  Requests(ReconcilerState& state, Orders& orders, Repairs& repairs)
      : state_(state), orders_(orders), repairs_(repairs) {}

  void answer_unmatched(Job& job, const std::optional<PutView>& put);
  void answer_secondaries(Job& job, const PutView& put);
  // These two may remove the waiter from the job, so `waiter` must be a copy.
  void secure(Job& job, const PutView& put, const Waiter& waiter);
  void take_back(Job& job, const PutView& put, const Waiter& waiter);

 private:
  void add_heir(NodeId node, NodeId heir);
  bool waits_for_rivals(Job& job, const PutView& put) const;
  bool is_for_stop(const Waiter& waiter) const;
  void renew_orders(Job& job, Action action);
  void tell_shortage(Job& job, const Constraints& constraints, const Waiter& waiter, size_t wanted);
  void tell_stop(Job& job, Answer shortage, const Waiter& waiter);
  Answer name_shortage(const Job& job, const Constraints& constraints, const Waiter& waiter,
                       size_t wanted) const;
  void tell(const Waiter& waiter, Answer answer);
  template <class Matches>
  void answer(Job& job, const Answer& answer, Matches matches);
  void finish(Job& job, const Answer& answer);

  ReconcilerState& state_;
  Orders& orders_;
  Repairs& repairs_;
};

}  // namespace obj::replication
