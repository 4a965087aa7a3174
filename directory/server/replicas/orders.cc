// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/orders.hh"

#include <algorithm>
#include <utility>

namespace obj::replication {

// Orders further nodes to keep the put, until `wanted` are chosen or none is left. Each copy of a
// durable put needs storage, and one copy of another put that must stay stored.
void Orders::place(Job& job, Constraints& constraints, size_t wanted, Action action) {
  const PutView& put = constraints.put;
  if (action == Action::kConfirm) constraints.last_resort = job.heirs;
  while (constraints.chosen.size() < wanted) {
    if (job.terms.must_store) {
      constraints.storing =
          put.is_durable || constraints.chosen.empty() ? Storing::kRequired : Storing::kPreferred;
    }
    const auto target = state_.placement.choose_target(constraints);
    if (!target) return;
    const NodeId node = target->node;
    const bool is_new = !has(put.primaries, node) && !has(put.rivals, node);
    if (is_new && action == Action::kConfirm) return;
    const bool is_drain = action == Action::kKeepForDrain;
    if (is_new && is_drain && !has(job.heirs, node)) job.heirs.push_back(node);
    const uint64_t bytes = is_new && !put.is_at(node) ? put.bytes : 0;
    state_.members.at(node).promised_bytes += bytes;
    job.orders.push_back({node, 0, action, bytes});
    send(job, job.orders.back());
    constraints.chosen.push_back(node);
  }
}

void Orders::send(const Job& job, SentOrder& order) {
  order.number = ++state_.last_number;
  order.done_ns = kForeverNs;
  Terms terms = job.terms;
  terms.must_store &= state_.has_storage(order.node);
  const bool is_urgent =
      terms.must_keep && std::ranges::any_of(job.waiters, [&](const Waiter& each) {
        return each.number == job.served && state_.members.at(each.node).state.is_stopping;
      });
  state_.host.send(order.node, Order{job.id, job.origin, order.number, order.action,
                                     job.surplus_stamp_ns, terms, order.promised_bytes, is_urgent});
}

void Orders::end_promise(SentOrder& order) {
  Member& member = state_.members.at(order.node);
  if (order.guest_since_ns != kForeverNs) member.guest_bytes -= order.promised_bytes;
  member.promised_bytes -= std::exchange(order.promised_bytes, 0);
}

void Orders::drop(Job& job) {
  drop(job, [](const SentOrder&) { return true; });
}

}  // namespace obj::replication
