// SPDX-License-Identifier: Apache-2.0
#include "directory/server/reconciler.hh"

#include <algorithm>
#include <utility>
#include <variant>

namespace obj::replication {
namespace {

using directory::kNoNode;

// Jobs of one step(): about a millisecond.
constexpr size_t kJobsAtOnce = 1024;
// An unfinished job is examined this often. Each parked job adds to the period, so that millions
// take a few percent of the directory's time.
constexpr uint64_t kRecheckNs = 100'000'000;
constexpr uint64_t kRecheckNsEach = 20'000;
// A node's report follows its message within this time, unless the copy has gone again.
constexpr uint64_t kReportNs = 10'000'000'000;
// A background job leaves a node alone for this long after a refusal.
constexpr uint64_t kRefusalNs = 10'000'000'000;
constexpr uint64_t kSummaryEveryNs = 250'000'000;

}  // namespace

// ---- events -------------------------------------------------------------------------------------

void Reconciler::on_message(NodeId from, const ToDirectory& message) {
  std::visit([&](const auto& each) { take(from, each); }, message);
}

void Reconciler::take(NodeId from, const NodeState& state) {
  Member& member = members_[from];
  member.state = state;
  if (!state.is_draining) member.heirs.clear();
  if (!std::exchange(member.is_connected, true)) host_.send(from, told_);
}

void Reconciler::take(NodeId from, const Request& request) {
  Job& job = job_of(request.id);
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    return waiter.node == from && waiter.purpose == request.purpose;
  });
  if (!request.is_withdrawn) {
    job.waiters.push_back({from, request.origin, request.purpose});
    job.has_new_waiter = true;
  }
  make_ready(job);
}

void Reconciler::take(NodeId from, const OrderEnded& ended) {
  const auto found = jobs_.find(ended.id);
  if (found == jobs_.end()) return;
  Job& job = found->second;
  const auto order = std::ranges::find(job.orders, ended.number, &SentOrder::number);
  if (order == job.orders.end() || order->node != from) return;
  end_promise(*order);
  if (ended.reply == Reply::kDone) {
    order->done_ns = now_ns_;
  } else {
    job.orders.erase(order);
    if (ended.reply != Reply::kNotNow) job.refusals.push_back({from, ended.reply, now_ns_});
  }
  // An order that came too early is repeated at the next periodic check.
  if (ended.reply != Reply::kNotNow) make_ready(job);
}

void Reconciler::take(NodeId from, const ListMembers&) {
  for (const auto& [node, member] : members_) {
    host_.send(from, MemberInfo{node, member.state.domain, member.state.is_draining});
  }
  host_.send(from, MemberInfo{});
}

void Reconciler::on_node_down(NodeId node) {
  const auto down = members_.find(node);
  if (down == members_.end() || !down->second.is_connected) return;
  std::erase_if(members_, [&](const auto& each) {
    return !each.second.is_connected && host_.is_lost(each.first);
  });
  down->second.is_connected = false;
  for (auto& [other, member] : members_) {
    if (member.heirs.erase(node) > 0 && member.is_connected) host_.send(other, HeirLost{});
  }
  for (const Due& due : waiting_) {
    const auto found = jobs_.find(due.id);
    if (found != jobs_.end()) make_ready(found->second);
  }
  for (const ObjectId& id : ready_) {
    const auto found = jobs_.find(id);
    if (found == jobs_.end()) continue;
    Job& job = found->second;
    std::erase_if(job.waiters, [&](const Waiter& waiter) { return waiter.node == node; });
    drop_orders(job, [&](const SentOrder& order) { return order.node == node; });
  }
}

void Reconciler::on_copies_changed(const ObjectId& id, NodeId departed) {
  Job& job = job_of(id);
  if (departed != kNoNode && !host_.is_alive(departed) && !has(job.absent, departed)) {
    job.absent.push_back(departed);
  }
  make_ready(job);
}

// ---- queues -------------------------------------------------------------------------------------

Reconciler::Job& Reconciler::job_of(const ObjectId& id) {
  Job& job = jobs_[id];
  job.id = id;
  return job;
}

bool Reconciler::enter(Job& job, Queue queue) {
  const bool is_new = (job.queues & queue) == 0;
  job.queues |= queue;
  return is_new;
}

void Reconciler::make_ready(Job& job) {
  if (enter(job, kReady)) ready_.push_back(job.id);
}

void Reconciler::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  size_t jobs = 0;
  while (jobs < kJobsAtOnce && run_next()) jobs++;
  tell_summary();
}

uint64_t Reconciler::next_step_ns() const {
  if (!ready_.empty() || (!backlog_.empty() && has_background_room())) return 0;
  return std::min({waiting_.empty() ? kForeverNs : waiting_.front().at_ns,
                   parked_.empty() ? kForeverNs : parked_.front().at_ns,
                   summary_ == told_ ? kForeverNs : tell_at_ns_});
}

bool Reconciler::run_next() {
  const auto pop = [](auto& queue) {
    const auto first = queue.front();
    queue.pop_front();
    return first;
  };
  if (!ready_.empty()) {
    run(pop(ready_), kReady);
  } else if (!waiting_.empty() && waiting_.front().at_ns <= now_ns_) {
    run(pop(waiting_).id, kWaiting);
  } else if (!backlog_.empty() && has_background_room()) {
    run(pop(backlog_), kBacklog);
  } else if (!parked_.empty() && parked_.front().at_ns <= now_ns_) {
    run(pop(parked_).id, kParked);
  } else {
    return false;
  }
  return true;
}

void Reconciler::run(const ObjectId& id, Queue from) {
  const auto found = jobs_.find(id);
  if (found == jobs_.end() || (found->second.queues & from) == 0) return;
  found->second.queues &= static_cast<uint8_t>(~from);
  reconcile(found->second);
}

void Reconciler::reconcile(Job& job) {
  const std::optional<PutView> put = host_.describe(job.id);
  forget_outdated(job, put);
  answer_strangers(job, put.has_value());
  if (put) answer_secondaries(job, *put);
  const bool is_replicated = put && put->replicas > 1;
  const bool is_short = is_replicated && put->primaries.size() < put->replicas;
  const bool has_surplus = is_replicated && put->primaries.size() > put->replicas;
  job.short_since_ns = is_short ? std::min(job.short_since_ns, now_ns_) : kForeverNs;
  if (!has_surplus) job.surplus = kNoNode;

  if (put && std::ranges::count(job.waiters, put->origin, &Waiter::origin) > 0) {
    secure(job, *put);
  } else if (is_short) {
    repair(job, *put);
  } else if (has_surplus) {
    trim(job, *put);
  } else {
    drop_orders(job);
  }
  account(job, is_short);
  schedule(job, is_short || has_surplus);
}

void Reconciler::forget_outdated(Job& job, const std::optional<PutView>& put) {
  if (!put || put->origin != job.origin) {
    drop_orders(job);
    job.refusals.clear();
    job.origin = put ? put->origin : 0;
  }
  // A holder that is back has reported its copy once the directory is not rebuilding.
  std::erase_if(job.absent, [&](NodeId node) {
    return host_.is_lost(node) || (host_.is_alive(node) && !host_.is_rebuilding());
  });
  // The drain was cancelled.
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    return waiter.purpose != Purpose::kPut && takes_copies(waiter.node);
  });
  drop_orders(job, [&](const SentOrder& order) {
    const bool is_unreported =
        order.is_done() && now_ns_ > order.done_ns + kReportNs &&
        (order.action == Action::kRelease || !has(put->primaries, order.node));
    return is_unreported || !takes_copies(order.node);
  });
  if (!job.waiters.empty()) return;
  std::erase_if(job.refusals,
                [&](const Refusal& refusal) { return now_ns_ > refusal.at_ns + kRefusalNs; });
}

void Reconciler::account(Job& job, bool is_short) {
  const auto recount = [](auto& total, auto& share, auto value) {
    total -= std::exchange(share, value);
    total += value;
  };
  const bool is_put = std::ranges::count(job.waiters, Purpose::kPut, &Waiter::purpose) > 0;
  const bool is_background = job.waiters.empty() && !job.orders.empty();
  uint64_t bytes = 0;
  for (const SentOrder& order : job.orders) bytes += order.promised_bytes;
  recount(summary_.under_replicated, job.is_under_replicated, is_short && !is_put);
  recount(summary_.repairs, job.is_repairing, is_short && is_background);
  recount(background_jobs_, job.is_background, is_background);
  recount(background_bytes_, job.background_bytes, is_background ? bytes : 0);
}

void Reconciler::schedule(Job& job, bool has_wrong_count) {
  if (!job.waiters.empty() || !job.orders.empty()) {
    if (enter(job, kWaiting)) waiting_.push_back({job.id, now_ns_ + kRecheckNs});
  } else if (!has_wrong_count && job.absent.empty()) {
    jobs_.erase(ObjectId(job.id));
  } else if ((job.queues & kBacklog) == 0 && enter(job, kParked)) {
    parked_.push_back({job.id, now_ns_ + kRecheckNs + kRecheckNsEach * parked_.size()});
  }
}

// ---- requests -----------------------------------------------------------------------------------

template <class Matches>
void Reconciler::answer(Job& job, Answer answer, Matches matches) {
  answer.id = job.id;
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    if (!matches(waiter)) return false;
    answer.origin = waiter.origin;
    answer.purpose = waiter.purpose;
    host_.send(waiter.node, answer);
    return true;
  });
}

bool Reconciler::has_been_blocked(Job& job, uint64_t patience_ns) {
  if (host_.is_rebuilding() || job.blocked_since_ns == kForeverNs) job.blocked_since_ns = now_ns_;
  return now_ns_ >= job.blocked_since_ns + patience_ns;
}

// A request can overtake the report of its put, so it waits before it fails. While the shown put
// has waiters of its own, they go first.
void Reconciler::answer_strangers(Job& job, bool is_known) {
  if (job.has_new_waiter) job.blocked_since_ns = kForeverNs;
  if (is_known && std::ranges::count(job.waiters, job.origin, &Waiter::origin) > 0) return;
  job.has_new_waiter = false;
  if (job.waiters.empty() || !has_been_blocked(job, is_known ? kPatienceNs : kReportNs)) return;
  answer(job, {.id = job.id, .verdict = is_known ? Verdict::kOtherPut : Verdict::kUnknown},
         [](const Waiter&) { return true; });
}

void Reconciler::answer_secondaries(Job& job, const PutView& put) {
  if (job.waiters.empty()) return;
  const auto holder =
      std::ranges::find_if(put.primaries, [&](NodeId node) { return takes_copies(node); });
  if (holder == put.primaries.end()) return;
  answer(job, {.id = job.id}, [&](const Waiter& waiter) {
    if (waiter.purpose != Purpose::kDrainSecondary) return false;
    members_[waiter.node].heirs.insert(*holder);
    return true;
  });
}

// Only a node's own confirmation counts. The table may show a copy that is being released, or whose
// node has just begun to drain.
void Reconciler::secure(Job& job, const PutView& put) {
  const auto is_for_put = [&](const Waiter& waiter) { return waiter.origin == put.origin; };
  const bool is_put = std::ranges::any_of(job.waiters, [&](const Waiter& waiter) {
    return is_for_put(waiter) && waiter.purpose == Purpose::kPut;
  });
  const Action action = is_put ? Action::kKeepForPut : Action::kKeepForDrain;
  if (std::exchange(job.has_new_waiter, false)) renew_orders(job, action);
  if (std::ranges::count(job.refusals, Reply::kDamaged, &Refusal::reply) > 0) {
    answer(job, {.id = job.id, .verdict = Verdict::kDamaged}, is_for_put);
    return drop_orders(job);
  }
  const size_t takers = count_takers(members_);
  const bool needs_all = is_put || host_.is_rebuilding();
  const size_t wanted = needs_all ? put.replicas : std::clamp<size_t>(takers, 1, put.replicas);
  if (takers >= wanted) place(job, put, ordered_nodes(job), wanted, action);
  if (job.orders.size() < wanted) return fail_when_hopeless(job, put, wanted, is_put);
  job.blocked_since_ns = kForeverNs;

  // The reconciler hears of reports only for objects with several replicas.
  const auto is_confirmed = [&](const SentOrder& order) {
    return order.is_done() && (put.replicas == 1 || has(put.primaries, order.node));
  };
  if (!std::ranges::all_of(job.orders, is_confirmed)) return;
  const std::vector<NodeId> holders = ordered_nodes(job);
  const auto count = static_cast<uint32_t>(holders.size());
  answer(job, {.id = job.id, .wanted = put.replicas, .possible = count}, [&](const Waiter& waiter) {
    if (is_for_put(waiter) && waiter.purpose != Purpose::kPut) {
      members_[waiter.node].heirs.insert(holders.begin(), holders.end());
    }
    return is_for_put(waiter);
  });
  drop_orders(job);
}

// A confirmation must be younger than the request, and a background pull may have become urgent.
void Reconciler::renew_orders(Job& job, Action action) {
  job.refusals.clear();
  job.surplus = kNoNode;
  drop_orders(job, [](const SentOrder& order) { return order.action == Action::kRelease; });
  for (SentOrder& order : job.orders) {
    order.action = action;
    send_order(job, order);
  }
}

void Reconciler::fail_when_hopeless(Job& job, const PutView& put, size_t wanted, bool may_drop) {
  const size_t takers = count_takers(members_);
  if (takers >= wanted &&
      may_find_room(members_, {put, ordered_nodes(job), refusing_nodes(job), may_drop})) {
    job.blocked_since_ns = kForeverNs;
    return;
  }
  if (!has_been_blocked(job, kPatienceNs)) return;
  Answer failure{.id = job.id,
                 .verdict = Verdict::kNoRoom,
                 .wanted = static_cast<uint32_t>(wanted),
                 .possible = static_cast<uint32_t>(job.orders.size())};
  const auto failed = std::ranges::find(job.refusals, Reply::kFailed, &Refusal::reply);
  if (takers < wanted) {
    failure.verdict = Verdict::kTooFewNodes;
    failure.possible = static_cast<uint32_t>(takers);
  } else if (failed != job.refusals.end()) {
    failure.verdict = Verdict::kCopyFailed;
    failure.node = failed->node;
  }
  answer(job, failure, [&](const Waiter& waiter) { return waiter.origin == put.origin; });
  job.blocked_since_ns = kForeverNs;
  drop_orders(job);
}

// ---- background ---------------------------------------------------------------------------------

bool Reconciler::has_background_room() const {
  return background_jobs_ < kBackgroundMax &&
         background_bytes_ <= kBackgroundBytesMax * members_.size();
}

bool Reconciler::may_start_background(Job& job) {
  if (!host_.is_settled()) return false;
  if (job.is_background || has_background_room()) return true;
  if (enter(job, kBacklog)) backlog_.push_back(job.id);
  return false;
}

void Reconciler::repair(Job& job, const PutView& put) {
  drop_orders(job, [&](const SentOrder& order) {
    return order.action != Action::kKeepForRepair || has(put.primaries, order.node);
  });
  std::vector<NodeId> holders = ordered_nodes(job);
  holders.insert(holders.end(), put.primaries.begin(), put.primaries.end());
  for (const NodeId node : job.absent) {
    if (!has(holders, node)) holders.push_back(node);
  }
  // A new put's request follows its report, and an object that expires leaves one node after the
  // other. Neither needs a repair.
  const bool is_recent = now_ns_ < job.short_since_ns + kRecheckNs;
  if (is_recent || holders.size() >= put.replicas || !may_start_background(job)) return;
  place(job, put, std::move(holders), put.replicas, Action::kKeepForRepair);
}

// A copy is released only after enough other nodes have promised to keep theirs.
void Reconciler::trim(Job& job, const PutView& put) {
  const bool is_released = std::ranges::count(job.orders, Action::kRelease, &SentOrder::action) > 0;
  if (is_released && has(put.primaries, job.surplus)) return;
  const bool is_under_way = !is_released && has(put.primaries, job.surplus) &&
                            takes_copies(job.surplus) && job.orders.size() == put.replicas;
  if (!is_under_way) return begin_trim(job, put);
  if (!std::ranges::all_of(job.orders, &SentOrder::is_done)) return;
  job.orders.assign(1, {job.surplus, 0, Action::kRelease, false, 0});
  send_order(job, job.orders.front());
}

void Reconciler::begin_trim(Job& job, const PutView& put) {
  drop_orders(job);
  job.surplus = kNoNode;
  std::vector<NodeId> others = put.primaries;
  std::erase_if(others, [&](NodeId node) { return !takes_copies(node); });
  if (others.size() <= put.replicas || !may_start_background(job)) return;
  place(job, put, {}, put.replicas, Action::kConfirm);
  if (job.orders.size() < put.replicas) return drop_orders(job);
  const std::vector<NodeId> keepers = ordered_nodes(job);
  job.surplus = *std::ranges::find_if(others, [&](NodeId node) { return !has(keepers, node); });
  job.surplus_stamp_ns = members_.at(job.surplus).state.stamp_ns;
}

// ---- orders -------------------------------------------------------------------------------------

// Orders further nodes to keep the put, until they and `chosen` are `wanted` or none is left.
void Reconciler::place(Job& job, const PutView& put, std::vector<NodeId> chosen, size_t wanted,
                       Action action) {
  const std::vector<NodeId> excluded = refusing_nodes(job);
  while (chosen.size() < wanted) {
    const auto target =
        choose_target(members_, {put, chosen, excluded, action != Action::kKeepForDrain});
    if (!target || (action == Action::kConfirm && !has(put.primaries, target->node))) return;
    const uint64_t bytes = put.is_at(target->node) ? 0 : put.bytes;
    members_.at(target->node).promised_bytes += bytes;
    job.orders.push_back({target->node, 0, action, target->needs_drop, bytes});
    send_order(job, job.orders.back());
    chosen.push_back(target->node);
  }
}

void Reconciler::send_order(const Job& job, SentOrder& order) {
  order.number = ++last_number_;
  order.done_ns = kForeverNs;
  host_.send(order.node, Order{job.id, job.origin, order.number, order.action, order.may_drop,
                               job.surplus_stamp_ns});
}

void Reconciler::end_promise(SentOrder& order) {
  members_.at(order.node).promised_bytes -= std::exchange(order.promised_bytes, 0);
}

template <class Matches>
void Reconciler::drop_orders(Job& job, Matches matches) {
  for (SentOrder& order : job.orders) {
    if (!matches(order)) continue;
    end_promise(order);
    if (!order.is_done() && members_.at(order.node).is_connected) {
      host_.send(order.node, Order{.id = job.id, .action = Action::kCancel});
    }
  }
  std::erase_if(job.orders, matches);
}

void Reconciler::drop_orders(Job& job) {
  drop_orders(job, [](const SentOrder&) { return true; });
}

bool Reconciler::takes_copies(NodeId node) const {
  const auto member = members_.find(node);
  return member != members_.end() && member->second.takes_copies();
}

std::vector<NodeId> Reconciler::ordered_nodes(const Job& job) {
  std::vector<NodeId> nodes(job.orders.size());
  std::ranges::transform(job.orders, nodes.begin(), &SentOrder::node);
  return nodes;
}

std::vector<NodeId> Reconciler::refusing_nodes(const Job& job) {
  std::vector<NodeId> nodes(job.refusals.size());
  std::ranges::transform(job.refusals, nodes.begin(), &Refusal::node);
  return nodes;
}

void Reconciler::tell_summary() {
  if (summary_ == told_ || now_ns_ < tell_at_ns_) return;
  told_ = summary_;
  tell_at_ns_ = now_ns_ + kSummaryEveryNs;
  for (const auto& [node, member] : members_) {
    if (member.is_connected) host_.send(node, told_);
  }
}

}  // namespace obj::replication
