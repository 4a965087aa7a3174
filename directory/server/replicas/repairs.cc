// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/repairs.hh"

#include <algorithm>
#include <iterator>
#include <utility>

namespace obj::replication {

void Repairs::account(Job& job) {
  if (job.is_background) background_jobs_--;
  background_bytes_ -= std::exchange(job.background_bytes, 0);
  job.is_background = job.waiters.empty() && !job.orders.empty();
  if (!job.is_background) return;
  for (const SentOrder& order : job.orders) job.background_bytes += order.promised_bytes;
  background_jobs_++;
  background_bytes_ += job.background_bytes;
}

bool Repairs::has_background_room() const {
  return background_jobs_ < kBackgroundMax &&
         background_bytes_ <= kBackgroundBytesMax * state_.members.size();
}

bool Repairs::may_start_background(Job& job) {
  if (job.served != 0) return true;
  if (!state_.host.is_settled()) return false;
  if (job.is_background || has_background_room()) return true;
  if (enter(job, kBacklog)) state_.backlog.push_back(job.id);
  return false;
}

void Repairs::repair(Job& job, const PutView& put) {
  orders_.drop(job, [&](const SentOrder& order) {
    return order.action != Action::kKeepForRepair || has(put.primaries, order.node);
  });
  Constraints constraints = constraints_for(job, put);
  std::ranges::copy(state_.replicas_of(put), std::back_inserter(constraints.chosen));
  for (const NodeId node : job.absent) {
    if (!has(constraints.chosen, node)) constraints.chosen.push_back(node);
  }
  // A new put's request follows its report, and an object that expires leaves one node after the
  // other. Neither needs a repair.
  const bool is_recent = state_.now_ns < job.short_since_ns + kRecheckNs;
  if (is_recent || constraints.chosen.size() >= put.replicas || !may_start_background(job)) return;
  orders_.place(job, constraints, put.replicas, Action::kKeepForRepair);
}

// A copy is released only after enough other nodes have confirmed theirs.
void Repairs::trim(Job& job, const PutView& put) {
  const bool is_released = std::ranges::count(job.orders, Action::kRelease, &SentOrder::action) > 0;
  if (is_released && has(put.primaries, job.surplus)) return;
  const bool is_under_way = !is_released && has(put.primaries, job.surplus) &&
                            state_.takes_copies(job.surplus) && job.orders.size() == put.replicas;
  if (!is_under_way) return begin_trim(job, put);
  if (!std::ranges::all_of(job.orders, &SentOrder::is_done)) return;
  job.orders.assign(1, {job.surplus, 0, Action::kRelease, 0});
  orders_.send(job, job.orders.front());
}

void Repairs::begin_trim(Job& job, const PutView& put) {
  orders_.drop(job);
  job.surplus = kNoNode;
  std::vector<NodeId> others = put.primaries;
  std::erase_if(others, [&](NodeId node) { return !state_.takes_copies(node); });
  if (others.size() <= put.replicas || !may_start_background(job)) return;
  Constraints constraints = constraints_for(job, put);
  orders_.place(job, constraints, put.replicas, Action::kConfirm);
  if (job.orders.size() < put.replicas) return orders_.drop(job);
  const std::vector<NodeId> keepers = ordered_nodes(job);
  job.surplus = *std::ranges::find_if(others, [&](NodeId node) { return !has(keepers, node); });
  job.surplus_stamp_ns = state_.members.at(job.surplus).state.stamp_ns;
}

}  // namespace obj::replication
