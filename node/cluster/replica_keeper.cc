// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/replica_keeper.hh"

#include <vector>

namespace obj {

using replication::Action;
using replication::Reply;

namespace {

Reply reply_for(const PullFailure& failure) {
  if (failure.is_damaged) return Reply::kDamaged;
  const ErrorCode code = failure.error.code;
  const bool is_full = code == ErrorCode::kOutOfMemory || code == ErrorCode::kTooLarge;
  return is_full ? Reply::kNoRoom : Reply::kFailed;
}

}  // namespace

ReplicaKeeper::ReplicaKeeper(const ClusterParts& parts, PullDriver& driver, ReconcilerLink& link,
                             Report report, const uint64_t& now_ns, uint64_t seed)
    : parts_(parts),
      driver_(driver),
      link_(link),
      report_(std::move(report)),
      now_ns_(now_ns),
      promises_(16, SeededIdHash{seed}) {}

void ReplicaKeeper::on_order(const replication::Order& order) {
  // If the new order needs the object too, the pull manager goes on with the same pull.
  stop_pull(order.id);
  if (order.action == Action::kRelease) {
    reply(order, release(order));
  } else if (order.action != Action::kCancel) {
    keep(order);
  }
}

void ReplicaKeeper::keep(const replication::Order& order) {
  if (is_draining_) return reply(order, Reply::kNotNow);
  if (order.action == Action::kConfirm || held_origin(parts_, order.id)) {
    return reply(order, keep_here(order, false));
  }
  const auto bundle = order.action == Action::kKeepForPut
                          ? driver_.request(PullClass::kWait, {&order.id, 1}, now_ns_)
                          : driver_.request_replica(order.id, now_ns_);
  if (!bundle) return reply(order, Reply::kFailed);
  if (pulls_.empty()) check_at_ns_ = now_ns_ + ReconcilerLink::kCheckEveryNs;
  pulls_.emplace(order.id, Fetch{order, *bundle, now_ns_, now_ns_});
  bundles_.emplace(*bundle, order.id);
}

bool ReplicaKeeper::on_bundle_ended(BundleId bundle, const PullFailure* failure) {
  const auto id = bundles_.extract(bundle);
  if (id.empty()) return false;
  const replication::Order order = pulls_.extract(id.mapped()).mapped().order;
  reply(order, failure == nullptr ? keep_here(order, true) : reply_for(*failure));
  return true;
}

bool ReplicaKeeper::spares_only_copies(const ObjectId& id) const {
  const auto found = pulls_.find(id);
  return found != pulls_.end() && !found->second.order.may_drop;
}

// The id may have been deleted and put again since the order was given.
Reply ReplicaKeeper::keep_here(const replication::Order& order, bool is_fetched) {
  if (held_origin(parts_, order.id) != order.origin) return Reply::kFailed;
  bool is_new = is_fetched;
  if (const auto sight = parts_.store.look_up(order.id); sight && sight->sealed) {
    const Placement& copy = sight->placement;
    const auto primary =
        copy.attributes.is_cache() ? parts_.store.promote(copy.ref) : parts_.store.keep(copy.ref);
    if (primary && copy.role == CopyRole::kSecondary) {
      report_(*primary);
      is_new = true;
    }
  }
  if (is_new) count_copy(order.action);
  promises_[order.id]++;
  promise_ends_.emplace_back(now_ns_ + replication::kPromiseNs, order.id);
  return Reply::kDone;
}

// The other holders confirmed their copies after this node sent the order's stamp. So their
// promises outlast this call, whatever other directories order meanwhile.
Reply ReplicaKeeper::release(const replication::Order& order) {
  const bool is_fresh = now_ns_ - order.stamp_ns < replication::kPromiseNs / 2;
  if (!is_fresh || promises_.contains(order.id)) return Reply::kNotNow;
  if (held_origin(parts_, order.id) != order.origin) return Reply::kDone;
  if (const auto sight = parts_.store.look_up(order.id); sight && sight->sealed) {
    if (sight->owner_pinned || sight->is_held) return demote(sight->placement.ref);
    parts_.store.withdraw(order.id);
  }
  if (parts_.find_record(order.id) != nullptr) parts_.storage->drop_record(order.id);
  parts_.admission.wake();
  counters_.released++;
  return Reply::kDone;
}

// A pinned copy must stay in memory. One that has a record cannot be demoted, and waits for its
// unpin.
Reply ReplicaKeeper::demote(ObjectRef ref) {
  const auto secondary = parts_.store.demote(ref);
  if (!secondary) return Reply::kNotNow;
  report_(*secondary);
  counters_.released++;
  return Reply::kDone;
}

void ReplicaKeeper::set_draining(bool is_draining) {
  is_draining_ = is_draining;
  if (!is_draining) return;
  for (const auto& [id, fetch] : pulls_) reply(fetch.order, Reply::kNotNow);
  forget_orders();
}

void ReplicaKeeper::forget_orders() {
  while (!pulls_.empty()) stop_pull(pulls_.begin()->first);
}

void ReplicaKeeper::step() {
  for (; !promise_ends_.empty() && promise_ends_.front().first <= now_ns_;
       promise_ends_.pop_front()) {
    const auto promise = promises_.find(promise_ends_.front().second);
    if (--promise->second == 0) promises_.erase(promise);
  }
  if (now_ns_ < next_step_ns()) return;
  check_at_ns_ = now_ns_ + ReconcilerLink::kCheckEveryNs;
  const bool has_pulled =
      driver_.pulled_bytes() != std::exchange(pulled_bytes_, driver_.pulled_bytes());
  std::vector<replication::Order> stalled;
  for (auto& [id, fetch] : pulls_) {
    if (has_stalled(fetch, has_pulled)) stalled.push_back(fetch.order);
  }
  for (const replication::Order& order : stalled) {
    stop_pull(order.id);
    reply(order, Reply::kNoRoom);
  }
}

// A pull that has its memory ends by itself. One without it would wait for ever.
bool ReplicaKeeper::has_stalled(Fetch& fetch, bool has_pulled) const {
  constexpr uint64_t kIdleNs = 3'000'000'000;
  constexpr uint64_t kBusyNs = 120'000'000'000;
  const ObjectId& id = fetch.order.id;
  const auto sight = parts_.store.look_up(id);
  const bool has_memory = sight && sight->creator > kClientSessionMax;
  const bool is_behind_others = has_pulled && fetch.order.action != Action::kKeepForPut;
  const bool waits_for_spill = parts_.store.ledger().being_spilled.objects > 0;
  if (has_memory) fetch.granted_ns = now_ns_;
  if (has_memory || is_behind_others || waits_for_spill) fetch.busy_ns = now_ns_;
  return now_ns_ >= fetch.busy_ns + kIdleNs || now_ns_ >= fetch.granted_ns + kBusyNs;
}

void ReplicaKeeper::stop_pull(const ObjectId& id) {
  const auto stopped = pulls_.extract(id);
  if (stopped.empty()) return;
  bundles_.erase(stopped.mapped().bundle);
  driver_.cancel(stopped.mapped().bundle);
}

void ReplicaKeeper::reply(const replication::Order& order, Reply reply) {
  if (reply != Reply::kDone && reply != Reply::kNotNow) counters_.refused++;
  link_.send(replication::OrderEnded{order.id, order.number, reply});
}

void ReplicaKeeper::count_copy(Action action) {
  if (action == Action::kKeepForPut) {
    counters_.for_puts++;
  } else if (action == Action::kKeepForDrain) {
    counters_.for_drains++;
  } else {
    counters_.for_repairs++;
  }
}

}  // namespace obj
