// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/reconciler.hh"

#include <algorithm>
#include <utility>
#include <variant>

namespace obj::replication {
namespace {

// Jobs of one step(), and between two looks at the time.
constexpr size_t kJobsAtOnce = 1024;
constexpr size_t kJobsUntimed = 4;
// Each parked job adds this to kRecheckNs, so that millions take a few percent of the directory's
// time.
constexpr uint64_t kRecheckNsEach = 20'000;
constexpr uint64_t kSummaryEveryNs = 250'000'000;
// Each full group of members adds to that pause.
constexpr uint64_t kSummaryGroup = 64;
constexpr uint64_t kSummaryGroupNs = 10'000'000;

}  // namespace

// ---- events -------------------------------------------------------------------------------------

void Reconciler::on_message(NodeId from, const ToDirectory& message) {
  std::visit([&](const auto& each) { take(from, each); }, message);
}

void Reconciler::take(NodeId from, const NodeState& state) {
  Member& member = state_.members[from];
  const bool is_moving = !member.is_connected || state.domain != member.state.domain ||
                         state.is_draining != member.state.is_draining ||
                         state.has_storage != member.state.has_storage;
  if (is_moving) state_.placement.remove(from);
  member.state = state;
  member.vacancy.reset();
  if (!state.is_draining) member.heirs.clear();
  if (!std::exchange(member.is_connected, true)) untold_.push_back(from);
  if (is_moving) state_.placement.add(from);
}

void Reconciler::take(NodeId from, const Request& request) {
  Job& job = job_of(request.id);
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    return waiter.node == from && !waiter.guest &&
           waiter.is_put() == (request.purpose == Purpose::kPut) &&
           waiter.request.origin == request.origin;
  });
  if (!request.is_withdrawn) job.waiters.push_back({from, request, ++state_.last_number});
  state_.make_ready(job);
}

void Reconciler::take(NodeId from, const Vacancy& vacancy) {
  Member& member = state_.members[from];
  member.vacancy = vacancy;
  member.vacancy_ns = state_.now_ns;
}

void Reconciler::take(NodeId from, const Offer& offer) {
  Job& job = job_of(offer.id);
  std::erase_if(job.waiters, [&](const Waiter& each) { return each.node == from && each.guest; });
  const Request request{.id = offer.id, .origin = offer.origin, .purpose = Purpose::kDrain};
  job.waiters.push_back({from, request, ++state_.last_number, kForeverNs, offer.guest});
  state_.make_ready(job);
}

void Reconciler::take(NodeId from, const OrderEnded& ended) {
  const auto found = state_.jobs.find(ended.id);
  if (found == state_.jobs.end()) return;
  Job& job = found->second;
  const auto order = std::ranges::find(job.orders, ended.number, &SentOrder::number);
  if (order == job.orders.end() || order->node != from) return;
  if (order->guest_since_ns != kForeverNs && order->promised_bytes > 0 &&
      ended.reply == Reply::kDone) {
    state_.members.at(from).rate.on_arrived(order->promised_bytes, order->guest_since_ns,
                                            state_.now_ns);
  }
  orders_.end_promise(*order);
  if (order->guest_since_ns != kForeverNs) offers_.wake_crowded();
  if (ended.reply == Reply::kDone) {
    order->done_ns = state_.now_ns;
    const auto stops = [this](const Waiter& waiter) { return is_of_stop(waiter); };
    if (std::ranges::any_of(job.waiters, stops)) handed_on_ns_ = state_.now_ns;
  } else {
    job.orders.erase(order);
    if (ended.reply != Reply::kNotNow) {
      job.refusals.push_back({from, ended.reply, state_.now_ns, ended.why.substr(0, kWhyBytesMax)});
    }
  }
  // An order that came too early is repeated at the next periodic check.
  if (ended.reply != Reply::kNotNow) state_.make_ready(job);
}

void Reconciler::take(NodeId from, const OrderAdvanced& advanced) {
  const auto found = state_.jobs.find(advanced.id);
  if (found == state_.jobs.end()) return;
  const Job& job = found->second;
  const auto order = std::ranges::find(job.orders, advanced.number, &SentOrder::number);
  if (order == job.orders.end() || order->node != from) return;
  for (const Waiter& waiter : job.waiters) {
    if (!is_of_stop(waiter)) continue;
    handed_on_ns_ = state_.now_ns;
    state_.host.send(waiter.node, advanced);
  }
}

bool Reconciler::is_of_stop(const Waiter& waiter) const {
  return !waiter.is_put() && is_connected(waiter.node) &&
         state_.members.at(waiter.node).state.is_stopping;
}

void Reconciler::take(NodeId from, const ListMembers&) {
  for (const auto& [node, member] : state_.members) {
    state_.host.send(from, MemberInfo{node, member.state.domain, member.state.is_draining});
  }
  state_.host.send(from, MemberInfo{});
}

void Reconciler::on_node_down(NodeId node) {
  const auto down = state_.members.find(node);
  if (down == state_.members.end() || !down->second.is_connected) return;
  for (; !down_.empty(); down_.pop_front()) {
    const auto oldest = state_.members.find(down_.front());
    if (oldest == state_.members.end() || oldest->second.is_connected) continue;
    if (!state_.host.is_lost(oldest->first)) break;
    state_.members.erase(oldest);
  }
  state_.placement.remove(node);
  down->second.is_connected = false;
  down_.push_back(node);
  std::erase_if(state_.with_heirs, [&](NodeId other) {
    const auto found = state_.members.find(other);
    if (found == state_.members.end()) return true;
    Member& member = found->second;
    if (member.heirs.erase(node) > 0 && member.is_connected) state_.host.send(other, HeirLost{});
    return member.heirs.empty();
  });
  for (const Due& due : waiting_) {
    const auto found = state_.jobs.find(due.id);
    if (found != state_.jobs.end()) state_.make_ready(found->second);
  }
  for (const ObjectId& id : state_.ready) {
    const auto found = state_.jobs.find(id);
    if (found == state_.jobs.end()) continue;
    Job& job = found->second;
    std::erase_if(job.waiters, [&](const Waiter& waiter) { return waiter.node == node; });
    // A release may rest on the word of that node.
    orders_.drop(job, [&](const SentOrder& order) {
      return order.node == node || (order.action == Action::kRelease && !order.is_done());
    });
  }
}

void Reconciler::on_node_removed(NodeId node) {
  on_node_down(node);
  state_.members.erase(node);
}

void Reconciler::on_all_nodes_down() {
  for (auto& [id, job] : state_.jobs) {
    job.waiters.clear();
    job.orders.clear();
    job.refusals.clear();
    state_.make_ready(job);
  }
  for (const auto& [node, member] : state_.members) state_.placement.remove(node);
  state_.members.clear();
}

void Reconciler::on_copies_changed(const ObjectId& id, NodeId departed) {
  Job& job = job_of(id);
  if (departed != kNoNode && !state_.host.is_alive(departed) && !has(job.absent, departed)) {
    job.absent.push_back(departed);
  }
  state_.make_ready(job);
}

void Reconciler::on_deleted(const ObjectId& id) {
  const auto found = state_.jobs.find(id);
  if (found == state_.jobs.end()) return;
  found->second.absent.clear();
  state_.make_ready(found->second);
}

// ---- queues -------------------------------------------------------------------------------------

Job& Reconciler::job_of(const ObjectId& id) {
  Job& job = state_.jobs[id];
  job.id = id;
  return job;
}

void Reconciler::step(uint64_t now_ns, const std::function<bool()>& is_time_over) {
  state_.now_ns = now_ns;
  for (size_t jobs = 1; jobs <= kJobsAtOnce && run_next(); jobs++) {
    if (jobs % kJobsUntimed == 0 && is_time_over && is_time_over()) break;
  }
  tell_summary();
}

uint64_t Reconciler::next_step_ns() const {
  if (!state_.ready.empty() || (!state_.backlog.empty() && repairs_.has_background_room()))
    return 0;
  return std::min({waiting_.empty() ? kForeverNs : waiting_.front().at_ns,
                   reporting_.empty() ? kForeverNs : reporting_.front().at_ns,
                   parked_.empty() ? kForeverNs : parked_.front().at_ns,
                   summary_ == told_ ? kForeverNs : tell_at_ns_,
                   untold_.empty() ? kForeverNs : state_.now_ns + kRecheckNs});
}

bool Reconciler::run_next() {
  const auto pop = [](auto& queue) {
    const auto first = queue.front();
    queue.pop_front();
    return first;
  };
  if (!state_.ready.empty()) {
    run(pop(state_.ready), kReady);
  } else if (!waiting_.empty() && waiting_.front().at_ns <= state_.now_ns) {
    run(pop(waiting_).id, kWaiting);
  } else if (!reporting_.empty() && reporting_.front().at_ns <= state_.now_ns) {
    run(pop(reporting_).id, kReporting);
  } else if (!state_.backlog.empty() && repairs_.has_background_room()) {
    run(pop(state_.backlog), kBacklog);
  } else if (!parked_.empty() && parked_.front().at_ns <= state_.now_ns) {
    run(pop(parked_).id, kParked);
  } else {
    return false;
  }
  return true;
}

void Reconciler::run(const ObjectId& id, Queue from) {
  const auto found = state_.jobs.find(id);
  if (found == state_.jobs.end() || (found->second.queues & from) == 0) return;
  found->second.queues &= static_cast<uint8_t>(~from);
  reconcile(found->second);
}

void Reconciler::reconcile(Job& job) {
  const std::optional<PutView> put = state_.host.describe(job.id);
  forget_outdated(job, put);
  offers_.decline_misplaced(job, put);
  requests_.answer_unmatched(job, put);
  if (!put) {
    job.short_since_ns = kForeverNs;
    if (!state_.host.is_leading()) job.absent.clear();  // it would never learn that they are lost
    account(job, !job.absent.empty());
    return schedule(job, false);
  }
  requests_.answer_secondaries(job, *put);
  const bool is_short = put->is_managed() && state_.replicas_of(*put).size() < put->replicas;
  const bool has_surplus = !is_short && put->primaries.size() > put->replicas;
  job.short_since_ns = is_short ? std::min(job.short_since_ns, state_.now_ns) : kForeverNs;
  if (!has_surplus) job.surplus = kNoNode;

  // The newest goes first, because a put may wait for ever and a drain does not.
  const auto waiter = std::find_if(job.waiters.rbegin(), job.waiters.rend(),
                                   [&](const Waiter& each) { return can_serve(each, *put); });
  if (waiter == job.waiters.rend()) {
    job.served = 0;
    job.terms = {.must_store = put->is_durable};
    if (is_short) {
      repairs_.repair(job, *put);
    } else if (has_surplus && put->is_managed()) {
      repairs_.trim(job, *put);
    } else {
      orders_.drop(job);
    }
  } else if (const std::optional<Guest> guest = waiter->guest) {
    offers_.hand_on(job, *put, Waiter(*waiter), *guest);
  } else if (waiter->is_take_back()) {
    requests_.take_back(job, *put, Waiter(*waiter));
  } else {
    requests_.secure(job, *put, Waiter(*waiter));
  }
  account(job, is_short);
  schedule(job, put->is_managed() && (is_short || has_surplus || put->has_uncounted));
}

void Reconciler::forget_outdated(Job& job, const std::optional<PutView>& put) {
  if (!put || put->origin != job.origin) {
    orders_.drop(job);
    job.refusals.clear();
    job.heirs.clear();
    job.served = 0;
    job.origin = put ? put->origin : 0;
  }
  // A holder that is back has reported its copy once the directory is not rebuilding.
  std::erase_if(job.absent, [&](NodeId node) {
    return state_.host.is_lost(node) ||
           (state_.host.is_alive(node) && !state_.host.is_rebuilding());
  });
  // The drain was cancelled.
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    return !waiter.is_put() && !waiter.is_take_back() && !waiter.guest &&
           state_.takes_copies(waiter.node);
  });
  orders_.drop(job, [&](const SentOrder& order) {
    const bool is_unreported = order.is_done() && state_.now_ns > order.done_ns + kReportNs &&
                               (order.action == Action::kRelease || !is_confirmed(order, *put));
    return is_unreported || !stands(order);
  });
  if (!job.waiters.empty()) return;
  std::erase_if(job.refusals,
                [&](const Refusal& refusal) { return state_.now_ns > refusal.at_ns + kRefusalNs; });
}

// A node that stops hands on the copy that it has confirmed for a put, and waits for that put.
bool Reconciler::stands(const SentOrder& order) const {
  return state_.takes_copies(order.node) ||
         (order.action == Action::kKeepForPut && order.is_done() && is_connected(order.node) &&
          state_.members.at(order.node).state.is_stopping);
}

void Reconciler::account(Job& job, bool is_short) {
  const auto recount = [](auto& total, auto& share, auto value) {
    total -= std::exchange(share, value);
    total += value;
  };
  const bool is_put = std::ranges::any_of(job.waiters, &Waiter::is_put);
  repairs_.account(job);
  recount(summary_.under_replicated, job.is_under_replicated, is_short && !is_put);
  recount(summary_.repairs, job.is_repairing, is_short && job.is_background);
}

void Reconciler::schedule(Job& job, bool has_wrong_count) {
  if (!job.waiters.empty() || !job.orders.empty()) {
    if (enter(job, kWaiting)) waiting_.push_back({job.id, state_.now_ns + kRecheckNs});
    const bool is_recent =
        !job.orders.empty() && std::ranges::all_of(job.orders, [&](const SentOrder& order) {
          return order.is_done() && state_.now_ns < order.done_ns + kRecheckNs;
        });
    if (is_recent && enter(job, kReporting))
      reporting_.push_back({job.id, state_.now_ns + kReportSoonNs});
  } else if (!has_wrong_count && job.absent.empty()) {
    state_.jobs.erase(ObjectId(job.id));
  } else if ((job.queues & kBacklog) == 0 && enter(job, kParked)) {
    parked_.push_back({job.id, state_.now_ns + kRecheckNs + kRecheckNsEach * parked_.size()});
  }
}

// ---- reports ------------------------------------------------------------------------------------

std::vector<ObjectId> Reconciler::ordered_to_keep(NodeId node) const {
  const auto keeps = [node](const SentOrder& order) {
    return order.node == node && order.action != Action::kRelease;
  };
  std::vector<ObjectId> ids;
  for (const auto& [id, job] : state_.jobs) {
    if (std::ranges::any_of(job.orders, keeps)) ids.push_back(id);
  }
  return ids;
}

// Operators restart the next node when they read 0, so that is told only when all are counted.
void Reconciler::tell_summary() {
  summary_.is_partial = state_.host.is_rebuilding() || state_.host.is_any_restarting();
  const bool is_news = summary_ != told_ && state_.now_ns >= tell_at_ns_;
  if (!is_news && untold_.empty()) return;
  // A newcomer hastens the news for all, but in a large cluster not by more than kSummaryEveryNs.
  if (summary_ != told_ && state_.now_ns + kSummaryEveryNs < tell_at_ns_) return;
  const bool is_zero = summary_.under_replicated == 0 && !summary_.is_partial;
  if (is_zero && (!state_.ready.empty() || state_.host.is_sweeping())) {
    tell_at_ns_ = state_.now_ns + kRecheckNs;
    return;
  }
  if (summary_ != told_) {
    told_ = summary_;
    tell_at_ns_ =
        state_.now_ns + kSummaryEveryNs + state_.members.size() / kSummaryGroup * kSummaryGroupNs;
    untold_.clear();
    for (const auto& [node, member] : state_.members) untold_.push_back(node);
  }
  for (const NodeId node : std::exchange(untold_, {})) {
    const auto member = state_.members.find(node);
    if (member != state_.members.end() && member->second.is_connected)
      state_.host.send(node, told_);
  }
}

}  // namespace obj::replication
