// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/reconciler.hh"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "base/log.hh"

namespace obj::replication {
namespace {

using directory::kNoNode;

// Jobs of one step(), and between two looks at the time.
constexpr size_t kJobsAtOnce = 1024;
constexpr size_t kJobsUntimed = 4;
// An unfinished job is examined this often. Each parked job adds to the period, so that millions
// take a few percent of the directory's time.
constexpr uint64_t kRecheckNs = 100'000'000;
constexpr uint64_t kRecheckNsEach = 20'000;
// A node's report follows its message within this time, unless the copy has gone again.
constexpr uint64_t kReportNs = 10'000'000'000;
// It usually follows within this time. The reconciler hears of reports only for managed objects.
constexpr uint64_t kReportSoonNs = 5'000'000;
// A background job leaves a node alone for this long after a refusal.
constexpr uint64_t kRefusalNs = 10'000'000'000;
// An heir that cannot release its copy in this time, for example a pinned record, keeps it.
constexpr uint64_t kTakeBackNs = 5'000'000'000;
// A host that takes longer for a guest is the last choice for kRefusalNs.
constexpr uint64_t kSlowHostNs = 500'000'000;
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
  Member& member = members_[from];
  const bool is_moving = !member.is_connected || state.domain != member.state.domain ||
                         state.is_draining != member.state.is_draining ||
                         state.has_storage != member.state.has_storage;
  if (is_moving) placement_.remove(from);
  member.state = state;
  member.vacancy.reset();
  if (!state.is_draining) member.heirs.clear();
  if (!std::exchange(member.is_connected, true)) untold_.push_back(from);
  if (is_moving) placement_.add(from);
}

void Reconciler::take(NodeId from, const Request& request) {
  Job& job = job_of(request.id);
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    return waiter.node == from && !waiter.guest &&
           waiter.is_put() == (request.purpose == Purpose::kPut) &&
           waiter.request.origin == request.origin;
  });
  if (!request.is_withdrawn) job.waiters.push_back({from, request, ++last_number_});
  make_ready(job);
}

void Reconciler::take(NodeId from, const Vacancy& vacancy) {
  Member& member = members_[from];
  member.vacancy = vacancy;
  member.vacancy_ns = now_ns_;
}

void Reconciler::take(NodeId from, const Offer& offer) {
  Job& job = job_of(offer.id);
  std::erase_if(job.waiters, [&](const Waiter& each) { return each.node == from && each.guest; });
  const Request request{.id = offer.id, .origin = offer.origin, .purpose = Purpose::kDrain};
  job.waiters.push_back({from, request, ++last_number_, kForeverNs, offer.guest});
  make_ready(job);
}

void Reconciler::take(NodeId from, const OrderEnded& ended) {
  const auto found = jobs_.find(ended.id);
  if (found == jobs_.end()) return;
  Job& job = found->second;
  const auto order = std::ranges::find(job.orders, ended.number, &SentOrder::number);
  if (order == job.orders.end() || order->node != from) return;
  if (order->guest_since_ns != kForeverNs && order->promised_bytes > 0 &&
      ended.reply == Reply::kDone) {
    members_.at(from).rate.on_arrived(order->promised_bytes, order->guest_since_ns, now_ns_);
  }
  end_promise(*order);
  if (order->guest_since_ns != kForeverNs) wake_crowded();
  if (ended.reply == Reply::kDone) {
    order->done_ns = now_ns_;
  } else {
    job.orders.erase(order);
    if (ended.reply != Reply::kNotNow) {
      job.refusals.push_back({from, ended.reply, now_ns_, ended.why.substr(0, kWhyBytesMax)});
    }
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
  for (; !down_.empty(); down_.pop_front()) {
    const auto oldest = members_.find(down_.front());
    if (oldest == members_.end() || oldest->second.is_connected) continue;
    if (!host_.is_lost(oldest->first)) break;
    members_.erase(oldest);
  }
  placement_.remove(node);
  down->second.is_connected = false;
  down_.push_back(node);
  std::erase_if(with_heirs_, [&](NodeId other) {
    const auto found = members_.find(other);
    if (found == members_.end()) return true;
    Member& member = found->second;
    if (member.heirs.erase(node) > 0 && member.is_connected) host_.send(other, HeirLost{});
    return member.heirs.empty();
  });
  for (const Due& due : waiting_) {
    const auto found = jobs_.find(due.id);
    if (found != jobs_.end()) make_ready(found->second);
  }
  for (const ObjectId& id : ready_) {
    const auto found = jobs_.find(id);
    if (found == jobs_.end()) continue;
    Job& job = found->second;
    std::erase_if(job.waiters, [&](const Waiter& waiter) { return waiter.node == node; });
    // A release may rest on the word of that node.
    drop_orders(job, [&](const SentOrder& order) {
      return order.node == node || (order.action == Action::kRelease && !order.is_done());
    });
  }
}

void Reconciler::on_node_removed(NodeId node) {
  on_node_down(node);
  members_.erase(node);
}

void Reconciler::on_all_nodes_down() {
  for (auto& [id, job] : jobs_) {
    job.waiters.clear();
    job.orders.clear();
    job.refusals.clear();
    make_ready(job);
  }
  for (const auto& [node, member] : members_) placement_.remove(node);
  members_.clear();
}

void Reconciler::on_copies_changed(const ObjectId& id, NodeId departed) {
  Job& job = job_of(id);
  if (departed != kNoNode && !host_.is_alive(departed) && !has(job.absent, departed)) {
    job.absent.push_back(departed);
  }
  make_ready(job);
}

void Reconciler::on_deleted(const ObjectId& id) {
  const auto found = jobs_.find(id);
  if (found == jobs_.end()) return;
  found->second.absent.clear();
  make_ready(found->second);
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

void Reconciler::step(uint64_t now_ns, const std::function<bool()>& is_time_over) {
  now_ns_ = now_ns;
  for (size_t jobs = 1; jobs <= kJobsAtOnce && run_next(); jobs++) {
    if (jobs % kJobsUntimed == 0 && is_time_over && is_time_over()) break;
  }
  tell_summary();
}

uint64_t Reconciler::next_step_ns() const {
  if (!ready_.empty() || (!backlog_.empty() && has_background_room())) return 0;
  return std::min({waiting_.empty() ? kForeverNs : waiting_.front().at_ns,
                   reporting_.empty() ? kForeverNs : reporting_.front().at_ns,
                   parked_.empty() ? kForeverNs : parked_.front().at_ns,
                   summary_ == told_ ? kForeverNs : tell_at_ns_,
                   untold_.empty() ? kForeverNs : now_ns_ + kRecheckNs});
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
  } else if (!reporting_.empty() && reporting_.front().at_ns <= now_ns_) {
    run(pop(reporting_).id, kReporting);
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
  decline_misplaced(job, put);
  answer_unmatched(job, put);
  if (!put) {
    job.short_since_ns = kForeverNs;
    if (!host_.is_leading()) job.absent.clear();  // it would never learn that they are lost
    account(job, !job.absent.empty());
    return schedule(job, false);
  }
  answer_secondaries(job, *put);
  const bool is_short = put->is_managed() && replicas_of(*put).size() < put->replicas;
  const bool has_surplus = !is_short && put->primaries.size() > put->replicas;
  job.short_since_ns = is_short ? std::min(job.short_since_ns, now_ns_) : kForeverNs;
  if (!has_surplus) job.surplus = kNoNode;

  // The newest goes first, because a put may wait for ever and a drain does not.
  const auto waiter = std::find_if(job.waiters.rbegin(), job.waiters.rend(),
                                   [&](const Waiter& each) { return can_serve(each, *put); });
  if (waiter == job.waiters.rend()) {
    job.served = 0;
    job.terms = {.must_store = put->is_durable};
    if (is_short) {
      repair(job, *put);
    } else if (has_surplus && put->is_managed()) {
      trim(job, *put);
    } else {
      drop_orders(job);
    }
  } else if (const std::optional<Guest> guest = waiter->guest) {
    hand_on(job, guest->is_rescued ? as_it_stands(job, *put, waiter->node) : *put, Waiter(*waiter),
            *guest);
  } else if (waiter->is_take_back()) {
    take_back(job, *put, Waiter(*waiter));
  } else {
    secure(job, *put, Waiter(*waiter));
  }
  account(job, is_short);
  schedule(job, put->is_managed() && (is_short || has_surplus || put->has_uncounted));
}

void Reconciler::forget_outdated(Job& job, const std::optional<PutView>& put) {
  if (!put || put->origin != job.origin) {
    drop_orders(job);
    job.refusals.clear();
    job.heirs.clear();
    job.served = 0;
    job.origin = put ? put->origin : 0;
  }
  // A holder that is back has reported its copy once the directory is not rebuilding.
  std::erase_if(job.absent, [&](NodeId node) {
    return host_.is_lost(node) || (host_.is_alive(node) && !host_.is_rebuilding());
  });
  // The drain was cancelled.
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    return !waiter.is_put() && !waiter.is_take_back() && !waiter.guest && takes_copies(waiter.node);
  });
  drop_orders(job, [&](const SentOrder& order) {
    const bool is_unreported = order.is_done() && now_ns_ > order.done_ns + kReportNs &&
                               (order.action == Action::kRelease || !is_confirmed(order, *put));
    return is_unreported || !stands(order);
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
  const bool is_put = std::ranges::any_of(job.waiters, &Waiter::is_put);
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
    const bool is_recent =
        !job.orders.empty() && std::ranges::all_of(job.orders, [&](const SentOrder& order) {
          return order.is_done() && now_ns_ < order.done_ns + kRecheckNs;
        });
    if (is_recent && enter(job, kReporting))
      reporting_.push_back({job.id, now_ns_ + kReportSoonNs});
  } else if (!has_wrong_count && job.absent.empty()) {
    jobs_.erase(ObjectId(job.id));
  } else if ((job.queues & kBacklog) == 0 && enter(job, kParked)) {
    parked_.push_back({job.id, now_ns_ + kRecheckNs + kRecheckNsEach * parked_.size()});
  }
}

// ---- requests -----------------------------------------------------------------------------------

void Reconciler::tell(const Waiter& waiter, Answer answer) {
  answer.id = waiter.request.id;
  answer.origin = waiter.request.origin;
  answer.purpose = waiter.request.purpose;
  host_.send(waiter.node, answer);
}

template <class Matches>
void Reconciler::answer(Job& job, const Answer& answer, Matches matches) {
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    if (!matches(waiter)) return false;
    tell(waiter, answer);
    return true;
  });
}

// Answers the waiter that is being served.
void Reconciler::finish(Job& job, const Answer& answer) {
  this->answer(job, answer, [&](const Waiter& waiter) { return waiter.number == job.served; });
  drop_orders(job);
  if (!job.waiters.empty()) make_ready(job);
}

bool Reconciler::is_confirmed(const SentOrder& order, const PutView& put) {
  return order.is_done() && (has(put.primaries, order.node) || has(put.rivals, order.node));
}

bool Reconciler::can_serve(const Waiter& waiter, const PutView& put) {
  return waiter.request.origin == put.origin || waiter.request.terms.fingerprint.has_value();
}

// An unmatched waiter asks about a put that the directory does not show. Its request can overtake
// its report, so it waits before it fails. It also waits for a shown put that may yet fail.
void Reconciler::answer_unmatched(Job& job, const std::optional<PutView>& put) {
  if (job.waiters.empty()) return;
  const auto is_unmatched = [&](const Waiter& waiter) { return !put || !can_serve(waiter, *put); };
  const bool may_yet_show = host_.is_rebuilding() || (!put && host_.has_any_put(job.id));
  bool is_undecided = false;
  for (Waiter& waiter : job.waiters) {
    const bool starts_anew = !waiter.is_take_back() && (!is_unmatched(waiter) || may_yet_show);
    if (starts_anew || waiter.since_ns == kForeverNs) waiter.since_ns = now_ns_;
    is_undecided |= waiter.is_put() && !is_unmatched(waiter);
  }
  answer(job, {.id = job.id},
         [&](const Waiter& waiter) { return waiter.is_take_back() && is_unmatched(waiter); });
  if (host_.is_rebuilding()) return;
  answer(job, {.id = job.id, .code = put ? AnswerCode::kOtherPut : AnswerCode::kUnknown},
         [&](const Waiter& waiter) {
           if (!put) return now_ns_ >= waiter.since_ns + kReportNs;
           if (!is_unmatched(waiter) || waiter.request.purpose == Purpose::kDrain)
             return is_unmatched(waiter);
           return !is_undecided && now_ns_ >= waiter.since_ns + kShortageDelayNs;
         });
}

void Reconciler::add_heir(NodeId node, NodeId heir) {
  members_[node].heirs.insert(heir);
  with_heirs_.insert(node);
}

void Reconciler::answer_secondaries(Job& job, const PutView& put) {
  if (job.waiters.empty()) return;
  const auto holder =
      std::ranges::find_if(put.primaries, [&](NodeId node) { return takes_copies(node); });
  if (holder == put.primaries.end()) return;
  answer(job, {.id = job.id}, [&](const Waiter& waiter) {
    if (waiter.request.purpose != Purpose::kDrainSecondary) return false;
    add_heir(waiter.node, *holder);
    return true;
  });
}

// Only a node's own confirmation counts. The table may show a copy that is being released, or whose
// node has just begun to drain.
void Reconciler::secure(Job& job, const PutView& put, const Waiter& waiter) {
  const Request& request = waiter.request;
  const Action action = waiter.is_put() ? Action::kKeepForPut : Action::kKeepForDrain;
  if (std::exchange(job.served, waiter.number) != waiter.number) {
    job.terms = request.terms;
    job.terms.must_store |= put.is_durable;
    renew_orders(job, action);
  }
  // Only a node of release 0.2 publishes a replacing put before it has its replicas.
  if (waiter.is_put() && put.is_replacing) {
    log::warn("replace_refused", {{"node", waiter.node},
                                  {"mend", "upgrade that node to replace objects with replicas"}});
    return finish(job, {.id = job.id, .code = AnswerCode::kUnknown});
  }
  if (refuser(job, Reply::kDamaged) != kNoNode) {
    return finish(job, {.id = job.id, .code = AnswerCode::kDamaged});
  }
  const auto stores = [&](const SentOrder& order) { return has_storage(order.node); };
  if (job.terms.must_store && std::ranges::none_of(job.orders, stores)) drop_orders(job);

  const uint32_t replicas = std::max<uint32_t>(put.replicas, request.replicas);
  const auto is_leaving = [&](const SentOrder& order) { return !takes_copies(order.node); };
  const size_t takers = placement_.count_takers(put.is_durable && job.terms.must_store) +
                        static_cast<size_t>(std::ranges::count_if(job.orders, is_leaving));
  const bool is_stop = is_for_stop(waiter);
  const bool needs_all = waiter.is_put() || (host_.is_rebuilding() && !is_stop);
  const size_t wanted = needs_all ? replicas : std::clamp<size_t>(takers, 1, replicas);
  Constraints constraints = constraints_for(job, put);
  constraints.may_drop = waiter.is_put() || request.may_evict;
  constraints.prefers_hosts = is_stop;
  if (request.terms.guest && !put.is_managed()) constraints.guest = &*request.terms.guest;
  // A copy of the shown put is of no use once that has turned out to differ.
  constraints.may_copy = request.origin == put.origin || refuser(job, Reply::kOtherPut) == kNoNode;
  if (takers >= wanted) place(job, constraints, wanted, action);
  if (job.orders.size() < wanted) {
    if (takers >= wanted && placement_.may_find_room(constraints)) {
      job.blocked_since_ns = kForeverNs;
      return;
    }
    if (!is_stop) return tell_shortage(job, constraints, waiter, wanted);
    // A stop settles for fewer replicas, and a repair adds the others.
    if (job.orders.empty())
      return tell_stop(job, name_shortage(job, constraints, waiter, 1), waiter);
    if (waits_for_rivals(job, put)) return;
  } else if (!is_stop) {
    job.blocked_since_ns = kForeverNs;
  }

  if (!std::ranges::all_of(job.orders,
                           [&](const SentOrder& order) { return is_confirmed(order, put); }))
    return;
  const std::vector<NodeId> holders = ordered_nodes(job);
  for (const NodeId holder : holders) {
    if (!waiter.is_put()) add_heir(waiter.node, holder);
  }
  finish(job, {.id = job.id,
               .wanted = replicas,
               .possible = static_cast<uint32_t>(holders.size()),
               .is_copied = !job.heirs.empty()});
}

// A node that stops hands on the copy that it has confirmed for a put, and waits for that put.
bool Reconciler::stands(const SentOrder& order) const {
  return takes_copies(order.node) ||
         (order.action == Action::kKeepForPut && order.is_done() && is_connected(order.node) &&
          members_.at(order.node).state.is_stopping);
}

// The holders of a replaced put can take the new one in a moment.
bool Reconciler::waits_for_rivals(Job& job, const PutView& put) const {
  job.blocked_since_ns = std::min(job.blocked_since_ns, now_ns_);
  if (!put.is_replacing || now_ns_ >= job.blocked_since_ns + kShortageDelayNs) return false;
  const auto is_outdated = [](const Refusal& each) { return each.reply == Reply::kOtherPut; };
  return std::erase_if(job.refusals, is_outdated) > 0 || !put.rivals.empty();
}

bool Reconciler::is_for_stop(const Waiter& waiter) const {
  return !waiter.is_put() && members_.at(waiter.node).state.is_stopping;
}

// A confirmation must be younger than the request, and a background pull may have become urgent.
void Reconciler::renew_orders(Job& job, Action action) {
  job.refusals.clear();
  job.surplus = kNoNode;
  job.blocked_since_ns = kForeverNs;
  drop_orders(job, [this](const SentOrder& order) {
    return order.action == Action::kRelease || !takes_copies(order.node);
  });
  for (SentOrder& order : job.orders) {
    order.action = action;
    send_order(job, order);
  }
}

void Reconciler::tell_shortage(Job& job, const Constraints& constraints, const Waiter& waiter,
                               size_t wanted) {
  const Answer shortage = name_shortage(job, constraints, waiter, wanted);
  if (host_.is_rebuilding() || job.blocked_since_ns == kForeverNs) job.blocked_since_ns = now_ns_;
  // The draining node comes back with a digest.
  const bool needs_fingerprint = shortage.code == AnswerCode::kOtherPut && !job.terms.fingerprint;
  if (!needs_fingerprint && now_ns_ < job.blocked_since_ns + kShortageDelayNs) return;
  job.blocked_since_ns = kForeverNs;
  if (!waiter.is_put()) return finish(job, shortage);
  tell(waiter, shortage);
  job.refusals.clear();
  // Two puts would wait for each other's nodes, so the hidden one gives way.
  if (shortage.code != AnswerCode::kRival) return;
  answer(job, {.id = job.id, .code = AnswerCode::kOtherPut},
         [&](const Waiter& other) { return other.is_put() && !can_serve(other, constraints.put); });
}

// The node knows its deadline and what it would lose, so it decides whether to ask again.
void Reconciler::tell_stop(Job& job, Answer shortage, const Waiter& waiter) {
  // A durable put whose node keeps no record of it is better off in another node's memory.
  if (job.terms.must_store && !waiter.request.terms.must_store) {
    job.terms.must_store = false;
    job.refusals.clear();
    return make_ready(job);
  }
  shortage.may_pass = host_.expects_nodes();
  finish(job, shortage);
}

Answer Reconciler::name_shortage(const Job& job, const Constraints& constraints,
                                 const Waiter& waiter, size_t wanted) const {
  const auto shortage = [&](AnswerCode code, size_t possible, NodeId node = kNoNode) {
    return Answer{.id = job.id,
                  .code = code,
                  .wanted = static_cast<uint32_t>(wanted),
                  .possible = static_cast<uint32_t>(possible),
                  .node = node};
  };
  const size_t takers = placement_.count_takers(false);
  if (takers < wanted) return shortage(AnswerCode::kTooFewNodes, takers);
  const size_t with_storage = placement_.count_takers(true);
  if (job.terms.must_store && with_storage < (constraints.put.is_durable ? wanted : 1)) {
    return shortage(AnswerCode::kTooFewWithStorage, with_storage);
  }
  NodeId rival = refuser(job, Reply::kOtherPut);
  for (const NodeId node : constraints.put.rivals) {
    if (!constraints.takes_rivals && takes_copies(node)) rival = node;
  }
  const size_t possible = job.orders.size();
  if (rival != kNoNode) {
    return shortage(waiter.is_put() ? AnswerCode::kRival : AnswerCode::kOtherPut, possible, rival);
  }
  const auto failed = std::ranges::find(job.refusals, Reply::kFailed, &Refusal::reply);
  if (failed == job.refusals.end()) return shortage(AnswerCode::kNoRoom, possible);
  Answer answer = shortage(AnswerCode::kCopyFailed, possible, failed->node);
  answer.why = failed->why;
  return answer;
}

// The heirs' copies are a surplus again. Those that are on their way must arrive first, or their
// reports could follow the answer.
void Reconciler::take_back(Job& job, const PutView& put, const Waiter& waiter) {
  if (std::exchange(job.served, waiter.number) != waiter.number) {
    job.terms = {.must_store = put.is_durable};
    job.refusals.clear();
  }
  if (now_ns_ >= waiter.since_ns + kTakeBackNs) return finish(job, {.id = job.id});
  const auto is_copying = [&](const SentOrder& order) {
    return order.action == Action::kKeepForDrain && !is_confirmed(order, put);
  };
  if (std::ranges::any_of(job.orders, is_copying)) return;
  if (put.replicas == 1) {
    job.heirs = put.primaries;
    std::erase(job.heirs, waiter.node);
  }
  if (!has(put.primaries, waiter.node)) return finish(job, {.id = job.id});
  trim(job, put);
  if (job.orders.empty()) finish(job, {.id = job.id});
}

// ---- pooled memory ------------------------------------------------------------------------------

// An offer gives way to puts and drains, and does not wait for its put to show.
void Reconciler::decline_misplaced(Job& job, const std::optional<PutView>& put) {
  const bool has_others =
      std::ranges::any_of(job.waiters, [](const Waiter& each) { return !each.guest; });
  for (size_t at = job.waiters.size(); at > 0; at--) {
    const Waiter waiter = job.waiters[at - 1];
    const bool is_served = put && can_serve(waiter, *put) && takes_copies(waiter.node);
    if (waiter.guest && (has_others || !is_served)) decline(job, waiter);
  }
}

void Reconciler::decline(Job& job, const Waiter& waiter) {
  const bool is_served = job.served == waiter.number;
  host_.send(waiter.node,
             Declined{job.id, waiter.request.origin, placement_.best_vacancy(waiter.node, now_ns_),
                      is_served && refuser(job, Reply::kFailed) != kNoNode});
  std::erase_if(job.waiters, [&](const Waiter& each) { return each.number == waiter.number; });
  if (is_served) drop_orders(job);
  if (!job.waiters.empty()) make_ready(job);
}

// A node of release 0.3 stops by offers. It cannot wait for a repair, so its copy moves also if
// other replicas are missing.
PutView Reconciler::as_it_stands(const Job& job, PutView put, NodeId giver) const {
  const auto others = std::ranges::count_if(put.primaries, [&](NodeId node) {
    return node != giver && takes_copies(node) &&
           std::ranges::find(job.refusals, node, &Refusal::node) == job.refusals.end();
  });
  put.replicas = std::min(put.replicas, static_cast<uint32_t>(others) + 1);
  return put;
}

// The giver's copy is a surplus once a host and the other replicas have confirmed theirs. It is
// released by the rule of trim(). After an order that came too late, they confirm again.
void Reconciler::hand_on(Job& job, const PutView& put, const Waiter& waiter, const Guest& guest) {
  if (std::exchange(job.served, waiter.number) != waiter.number) {
    drop_orders(job);
    job.refusals.clear();
    job.surplus = kNoNode;
    job.terms = {.must_keep = guest.is_kept};
  }
  if (!job.orders.empty() && job.orders.front().action == Action::kRelease) {
    if (!job.orders.front().is_done()) return;
    job.orders.clear();
    std::erase_if(job.waiters, [&](const Waiter& each) { return each.number == waiter.number; });
    if (!job.waiters.empty()) make_ready(job);
    return;
  }
  if (job.orders.empty()) job.surplus_stamp_ns = members_.at(waiter.node).state.stamp_ns;
  if (!has(put.primaries, waiter.node) || !order_keepers(job, put, waiter.node, guest)) {
    return decline(job, waiter);
  }
  bool is_secured = job.orders.size() == put.replicas;
  for (const SentOrder& order : job.orders) {
    // A host may drop an object that is not kept before the table shows it.
    const bool is_dropped =
        !guest.is_kept && order.is_done() && now_ns_ >= order.done_ns + kReportSoonNs;
    is_secured = is_secured && (is_dropped || is_confirmed(order, put));
    if (!order.is_done() && now_ns_ - std::min(now_ns_, order.guest_since_ns) > kSlowHostNs) {
      members_.at(order.node).slow_until_ns = now_ns_ + kRefusalNs;
    }
  }
  if (!is_secured) return;
  job.orders.assign(1, {waiter.node, 0, Action::kRelease, false, 0});
  send_order(job, job.orders.front());
}

// False: there are not enough nodes. A primary that an earlier move has left behind counts.
bool Reconciler::order_keepers(Job& job, const PutView& put, NodeId giver, const Guest& guest) {
  if (job.orders.size() >= put.replicas) return true;
  Constraints constraints = constraints_for(job, put);
  constraints.excluded.push_back(giver);
  for (const NodeId node : put.primaries) {
    if (constraints.chosen.size() == put.replicas) return true;
    if (!takes_copies(node) || has(constraints.chosen, node) || has(constraints.excluded, node))
      continue;
    if (!put.is_managed() && !members_.at(node).vacancy) continue;
    job.orders.push_back({node, 0, Action::kConfirm, false, 0});
    send_order(job, job.orders.back());
    constraints.chosen.push_back(node);
  }
  if (constraints.chosen.size() + 1 != put.replicas)
    return constraints.chosen.size() == put.replicas;
  const std::optional<Host> host = placement_.choose_host(constraints, giver, guest, now_ns_);
  if (!host) return false;
  if (host->is_crowded) {
    if (enter(job, kCrowded)) crowded_.push_back(job.id);
    return true;
  }
  members_.at(host->node).promised_bytes += guest.bytes;
  members_.at(host->node).guest_bytes += guest.bytes;
  const Order order{.id = job.id,
                    .origin = job.origin,
                    .number = ++last_number_,
                    .action = Action::kKeepForRepair,
                    .may_drop = !guest.is_cache};
  job.orders.push_back(
      {host->node, order.number, order.action, order.may_drop, guest.bytes, kForeverNs, now_ns_});
  host_.send(host->node, GuestOrder{order, guest});
  return true;
}

// Two for each guest that has arrived, so that the queue shrinks. The periodic check has the rest.
void Reconciler::wake_crowded() {
  for (int woken = 0; woken < 2 && !crowded_.empty(); crowded_.pop_front()) {
    const auto found = jobs_.find(crowded_.front());
    if (found == jobs_.end()) continue;
    found->second.queues &= static_cast<uint8_t>(~kCrowded);
    make_ready(found->second);
    woken++;
  }
}

// ---- background ---------------------------------------------------------------------------------

bool Reconciler::has_background_room() const {
  return background_jobs_ < kBackgroundMax &&
         background_bytes_ <= kBackgroundBytesMax * members_.size();
}

bool Reconciler::may_start_background(Job& job) {
  if (job.served != 0) return true;
  if (!host_.is_settled()) return false;
  if (job.is_background || has_background_room()) return true;
  if (enter(job, kBacklog)) backlog_.push_back(job.id);
  return false;
}

void Reconciler::repair(Job& job, const PutView& put) {
  drop_orders(job, [&](const SentOrder& order) {
    return order.action != Action::kKeepForRepair || has(put.primaries, order.node);
  });
  Constraints constraints = constraints_for(job, put);
  std::ranges::copy(replicas_of(put), std::back_inserter(constraints.chosen));
  for (const NodeId node : job.absent) {
    if (!has(constraints.chosen, node)) constraints.chosen.push_back(node);
  }
  // A new put's request follows its report, and an object that expires leaves one node after the
  // other. Neither needs a repair.
  const bool is_recent = now_ns_ < job.short_since_ns + kRecheckNs;
  if (is_recent || constraints.chosen.size() >= put.replicas || !may_start_background(job)) return;
  place(job, constraints, put.replicas, Action::kKeepForRepair);
}

// A copy is released only after enough other nodes have confirmed theirs.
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
  Constraints constraints = constraints_for(job, put);
  place(job, constraints, put.replicas, Action::kConfirm);
  if (job.orders.size() < put.replicas) return drop_orders(job);
  const std::vector<NodeId> keepers = ordered_nodes(job);
  job.surplus = *std::ranges::find_if(others, [&](NodeId node) { return !has(keepers, node); });
  job.surplus_stamp_ns = members_.at(job.surplus).state.stamp_ns;
}

// ---- orders -------------------------------------------------------------------------------------

Constraints Reconciler::constraints_for(const Job& job, const PutView& put) {
  Constraints constraints{
      .put = put, .chosen = ordered_nodes(job), .takes_rivals = job.terms.fingerprint.has_value()};
  for (const Refusal& refusal : job.refusals) constraints.excluded.push_back(refusal.node);
  return constraints;
}

// Orders further nodes to keep the put, until `wanted` are chosen or none is left. Each copy of a
// durable put needs storage, and one copy of another put that must stay stored.
void Reconciler::place(Job& job, Constraints& constraints, size_t wanted, Action action) {
  const PutView& put = constraints.put;
  if (action == Action::kConfirm) constraints.last_resort = job.heirs;
  while (constraints.chosen.size() < wanted) {
    if (job.terms.must_store) {
      constraints.storing =
          put.is_durable || constraints.chosen.empty() ? Storing::kRequired : Storing::kPreferred;
    }
    const auto target = placement_.choose_target(constraints);
    if (!target) return;
    const NodeId node = target->node;
    const bool is_new = !has(put.primaries, node) && !has(put.rivals, node);
    if (is_new && action == Action::kConfirm) return;
    const bool is_drain = action == Action::kKeepForDrain;
    if (is_new && is_drain && !has(job.heirs, node)) job.heirs.push_back(node);
    const uint64_t bytes = is_new && !put.is_at(node) ? put.bytes : 0;
    members_.at(node).promised_bytes += bytes;
    // A drain has one attempt, which must not depend on how well the node's state is known.
    job.orders.push_back(
        {node, 0, action, is_drain ? constraints.may_drop : target->needs_drop, bytes});
    const bool names_source = action == Action::kKeepForPut && is_new;
    send_order(job, job.orders.back(), names_source ? put.source : std::nullopt);
    constraints.chosen.push_back(node);
  }
}

void Reconciler::send_order(const Job& job, SentOrder& order,
                            const std::optional<directory::PutSource>& source) {
  order.number = ++last_number_;
  order.done_ns = kForeverNs;
  Terms terms = job.terms;
  terms.must_store &= has_storage(order.node);
  host_.send(order.node, Order{job.id, job.origin, order.number, order.action, order.may_drop,
                               job.surplus_stamp_ns, terms, 0, order.promised_bytes, source});
}

void Reconciler::end_promise(SentOrder& order) {
  Member& member = members_.at(order.node);
  if (order.guest_since_ns != kForeverNs) member.guest_bytes -= order.promised_bytes;
  member.promised_bytes -= std::exchange(order.promised_bytes, 0);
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

// A node that has not sent its state yet may have storage.
bool Reconciler::has_storage(NodeId node) const {
  const auto member = members_.find(node);
  return member == members_.end() || member->second.state.has_storage;
}

// A reader without storage may have become the holder of a durable put, which is no replica.
std::vector<NodeId> Reconciler::replicas_of(const PutView& put) const {
  std::vector<NodeId> nodes = put.primaries;
  if (put.is_durable) std::erase_if(nodes, [&](NodeId node) { return !has_storage(node); });
  return nodes;
}

std::vector<NodeId> Reconciler::ordered_nodes(const Job& job) {
  std::vector<NodeId> nodes(job.orders.size());
  std::ranges::transform(job.orders, nodes.begin(), &SentOrder::node);
  return nodes;
}

std::vector<ObjectId> Reconciler::ordered_to_keep(NodeId node) const {
  const auto keeps = [node](const SentOrder& order) {
    return order.node == node && order.action != Action::kRelease;
  };
  std::vector<ObjectId> ids;
  for (const auto& [id, job] : jobs_) {
    if (std::ranges::any_of(job.orders, keeps)) ids.push_back(id);
  }
  return ids;
}

NodeId Reconciler::refuser(const Job& job, Reply reply) {
  const auto found = std::ranges::find(job.refusals, reply, &Refusal::reply);
  return found != job.refusals.end() ? found->node : kNoNode;
}

// Operators restart the next node when they read 0, so that is told only when all are counted.
void Reconciler::tell_summary() {
  summary_.is_partial = host_.is_rebuilding() || host_.is_any_restarting();
  const bool is_news = summary_ != told_ && now_ns_ >= tell_at_ns_;
  if (!is_news && untold_.empty()) return;
  // A newcomer hastens the news for all, but in a large cluster not by more than kSummaryEveryNs.
  if (summary_ != told_ && now_ns_ + kSummaryEveryNs < tell_at_ns_) return;
  const bool is_zero = summary_.under_replicated == 0 && !summary_.is_partial;
  if (is_zero && (!ready_.empty() || host_.is_sweeping())) {
    tell_at_ns_ = now_ns_ + kRecheckNs;
    return;
  }
  if (summary_ != told_) {
    told_ = summary_;
    tell_at_ns_ = now_ns_ + kSummaryEveryNs + members_.size() / kSummaryGroup * kSummaryGroupNs;
    untold_.clear();
    for (const auto& [node, member] : members_) untold_.push_back(node);
  }
  for (const NodeId node : std::exchange(untold_, {})) {
    const auto member = members_.find(node);
    if (member != members_.end() && member->second.is_connected) host_.send(node, told_);
  }
}

}  // namespace obj::replication
