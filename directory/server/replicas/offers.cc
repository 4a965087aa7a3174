// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/offers.hh"

#include <algorithm>
#include <utility>

namespace obj::replication {
namespace {

// A host that takes longer for a guest is the last choice for kRefusalNs.
constexpr uint64_t kSlowHostNs = 500'000'000;

}  // namespace

// An offer gives way to puts and drains, and does not wait for its put to show.
void Offers::decline_misplaced(Job& job, const std::optional<PutView>& put) {
  const bool has_others =
      std::ranges::any_of(job.waiters, [](const Waiter& each) { return !each.guest; });
  for (size_t at = job.waiters.size(); at > 0; at--) {
    const Waiter waiter = job.waiters[at - 1];
    const bool is_served = put && can_serve(waiter, *put) && state_.takes_copies(waiter.node);
    if (waiter.guest && (has_others || !is_served)) decline(job, waiter);
  }
}

void Offers::decline(Job& job, const Waiter& waiter) {
  const bool is_served = job.served == waiter.number;
  state_.host.send(waiter.node, Declined{job.id, waiter.request.origin,
                                         state_.placement.best_vacancy(waiter.node, state_.now_ns),
                                         is_served && refuser(job, Reply::kFailed) != kNoNode});
  std::erase_if(job.waiters, [&](const Waiter& each) { return each.number == waiter.number; });
  if (is_served) orders_.drop(job);
  if (!job.waiters.empty()) state_.make_ready(job);
}

// The giver's copy is a surplus once a host and the other replicas have confirmed theirs. It is
// released by the rule of Repairs::trim(). After an order that came too late, they confirm again.
void Offers::hand_on(Job& job, const PutView& put, const Waiter& waiter, const Guest& guest) {
  if (std::exchange(job.served, waiter.number) != waiter.number) {
    orders_.drop(job);
    job.refusals.clear();
    job.surplus = kNoNode;
    job.terms = {.must_keep = !guest.is_cache};
  }
  if (!job.orders.empty() && job.orders.front().action == Action::kRelease) {
    if (!job.orders.front().is_done()) return;
    job.orders.clear();
    std::erase_if(job.waiters, [&](const Waiter& each) { return each.number == waiter.number; });
    if (!job.waiters.empty()) state_.make_ready(job);
    return;
  }
  if (job.orders.empty()) job.surplus_stamp_ns = state_.members.at(waiter.node).state.stamp_ns;
  if (!has(put.primaries, waiter.node) || !order_keepers(job, put, waiter.node, guest)) {
    return decline(job, waiter);
  }
  bool is_secured = job.orders.size() == put.replicas;
  for (const SentOrder& order : job.orders) {
    // A host may drop a cache object before the table shows it.
    const bool is_dropped =
        guest.is_cache && order.is_done() && state_.now_ns >= order.done_ns + kReportSoonNs;
    is_secured = is_secured && (is_dropped || is_confirmed(order, put));
    if (!order.is_done() &&
        state_.now_ns - std::min(state_.now_ns, order.guest_since_ns) > kSlowHostNs) {
      state_.members.at(order.node).slow_until_ns = state_.now_ns + kRefusalNs;
    }
  }
  if (!is_secured) return;
  job.orders.assign(1, {waiter.node, 0, Action::kRelease, 0});
  orders_.send(job, job.orders.front());
}

// False: there are not enough nodes. A primary that an earlier move has left behind counts.
bool Offers::order_keepers(Job& job, const PutView& put, NodeId giver, const Guest& guest) {
  if (job.orders.size() >= put.replicas) return true;
  Constraints constraints = constraints_for(job, put);
  constraints.excluded.push_back(giver);
  for (const NodeId node : put.primaries) {
    if (constraints.chosen.size() == put.replicas) return true;
    if (!state_.takes_copies(node) || has(constraints.chosen, node) ||
        has(constraints.excluded, node))
      continue;
    if (!put.is_managed() && !state_.members.at(node).vacancy) continue;
    job.orders.push_back({node, 0, Action::kConfirm, 0});
    orders_.send(job, job.orders.back());
    constraints.chosen.push_back(node);
  }
  if (constraints.chosen.size() + 1 != put.replicas)
    return constraints.chosen.size() == put.replicas;
  const std::optional<Host> host =
      state_.placement.choose_host(constraints, giver, guest, state_.now_ns);
  if (!host) return false;
  if (host->is_crowded) {
    if (enter(job, kCrowded)) crowded_.push_back(job.id);
    return true;
  }
  state_.members.at(host->node).promised_bytes += guest.bytes;
  state_.members.at(host->node).guest_bytes += guest.bytes;
  const Order order{.id = job.id,
                    .origin = job.origin,
                    .number = ++state_.last_number,
                    .action = Action::kKeepForRepair};
  job.orders.push_back(
      {host->node, order.number, order.action, guest.bytes, kForeverNs, state_.now_ns});
  state_.host.send(host->node, GuestOrder{order, guest});
  return true;
}

// Two for each guest that has arrived, so that the queue shrinks. The periodic check has the rest.
void Offers::wake_crowded() {
  for (int woken = 0; woken < 2 && !crowded_.empty(); crowded_.pop_front()) {
    const auto found = state_.jobs.find(crowded_.front());
    if (found == state_.jobs.end()) continue;
    found->second.queues &= static_cast<uint8_t>(~kCrowded);
    state_.make_ready(found->second);
    woken++;
  }
}

}  // namespace obj::replication
