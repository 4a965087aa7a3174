// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/requests.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"

namespace obj::replication {
namespace {

// How long a request lacks nodes or room before it is told so. Nodes may be joining, and their
// states are up to 200 ms old.
constexpr uint64_t kShortageDelayNs = 1'500'000'000;
// An heir that cannot release its copy in this time, for example a pinned record, keeps it.
constexpr uint64_t kTakeBackNs = 5'000'000'000;

}  // namespace

void Requests::tell(const Waiter& waiter, Answer answer) {
  answer.id = waiter.request.id;
  answer.origin = waiter.request.origin;
  answer.purpose = waiter.request.purpose;
  state_.host.send(waiter.node, answer);
}

template <class Matches>
void Requests::answer(Job& job, const Answer& answer, Matches matches) {
  std::erase_if(job.waiters, [&](const Waiter& waiter) {
    if (!matches(waiter)) return false;
    tell(waiter, answer);
    return true;
  });
}

// Answers the waiter that is being served.
void Requests::finish(Job& job, const Answer& answer) {
  this->answer(job, answer, [&](const Waiter& waiter) { return waiter.number == job.served; });
  orders_.drop(job);
  if (!job.waiters.empty()) state_.make_ready(job);
}

// An unmatched waiter asks about a put that the directory does not show. Its request can overtake
// its report, so it waits before it fails. It also waits for a shown put that may yet fail.
void Requests::answer_unmatched(Job& job, const std::optional<PutView>& put) {
  if (job.waiters.empty()) return;
  const auto is_unmatched = [&](const Waiter& waiter) { return !put || !can_serve(waiter, *put); };
  const bool may_yet_show =
      state_.host.is_rebuilding() || (!put && state_.host.has_any_put(job.id));
  bool is_undecided = false;
  for (Waiter& waiter : job.waiters) {
    const bool starts_anew = !waiter.is_take_back() && (!is_unmatched(waiter) || may_yet_show);
    if (starts_anew || waiter.since_ns == kForeverNs) waiter.since_ns = state_.now_ns;
    is_undecided |= waiter.is_put() && !is_unmatched(waiter);
  }
  answer(job, {.id = job.id},
         [&](const Waiter& waiter) { return waiter.is_take_back() && is_unmatched(waiter); });
  if (state_.host.is_rebuilding()) return;
  answer(job, {.id = job.id, .code = put ? AnswerCode::kOtherPut : AnswerCode::kUnknown},
         [&](const Waiter& waiter) {
           if (!put) return state_.now_ns >= waiter.since_ns + kReportNs;
           if (!is_unmatched(waiter) || waiter.request.purpose == Purpose::kDrain)
             return is_unmatched(waiter);
           return !is_undecided && state_.now_ns >= waiter.since_ns + kShortageDelayNs;
         });
}

void Requests::add_heir(NodeId node, NodeId heir) {
  state_.members[node].heirs.insert(heir);
  state_.with_heirs.insert(node);
}

void Requests::answer_secondaries(Job& job, const PutView& put) {
  if (job.waiters.empty()) return;
  const auto holder =
      std::ranges::find_if(put.primaries, [&](NodeId node) { return state_.takes_copies(node); });
  if (holder == put.primaries.end()) return;
  answer(job, {.id = job.id}, [&](const Waiter& waiter) {
    if (waiter.request.purpose != Purpose::kDrainSecondary) return false;
    add_heir(waiter.node, *holder);
    return true;
  });
}

// Only a node's own confirmation counts. The table may show a copy that is being released, or whose
// node has just begun to drain.
void Requests::secure(Job& job, const PutView& put, const Waiter& waiter) {
  const Request& request = waiter.request;
  const Action action = waiter.is_put() ? Action::kKeepForPut : Action::kKeepForDrain;
  if (std::exchange(job.served, waiter.number) != waiter.number) {
    job.terms = request.terms;
    job.terms.must_store |= put.is_durable;
    renew_orders(job, action);
  }
  if (refuser(job, Reply::kDamaged) != kNoNode) {
    return finish(job, {.id = job.id, .code = AnswerCode::kDamaged});
  }
  const auto stores = [&](const SentOrder& order) { return state_.has_storage(order.node); };
  if (job.terms.must_store && std::ranges::none_of(job.orders, stores)) orders_.drop(job);

  const uint32_t replicas = std::max<uint32_t>(put.replicas, request.replicas);
  const auto is_leaving = [&](const SentOrder& order) { return !state_.takes_copies(order.node); };
  const size_t takers = state_.placement.count_takers(put.is_durable && job.terms.must_store) +
                        static_cast<size_t>(std::ranges::count_if(job.orders, is_leaving));
  const bool is_stop = is_for_stop(waiter);
  const bool needs_all = waiter.is_put() || (state_.host.is_rebuilding() && !is_stop);
  const size_t wanted = needs_all ? replicas : std::clamp<size_t>(takers, 1, replicas);
  Constraints constraints = constraints_for(job, put);
  constraints.prefers_hosts = is_stop;
  if (request.terms.guest && !put.is_managed()) constraints.guest = &*request.terms.guest;
  constraints.needs_host = constraints.guest != nullptr && !request.is_for_any_node;
  // A copy of the shown put is of no use once that has turned out to differ.
  constraints.may_copy = request.origin == put.origin || refuser(job, Reply::kOtherPut) == kNoNode;
  if (takers >= wanted) orders_.place(job, constraints, wanted, action);
  if (job.orders.size() < wanted) {
    if (takers >= wanted && state_.placement.may_find_room(constraints)) {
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

// The holders of a replaced put can take the new one in a moment.
bool Requests::waits_for_rivals(Job& job, const PutView& put) const {
  job.blocked_since_ns = std::min(job.blocked_since_ns, state_.now_ns);
  if (!put.is_replacing || state_.now_ns >= job.blocked_since_ns + kShortageDelayNs) return false;
  const auto is_outdated = [](const Refusal& each) { return each.reply == Reply::kOtherPut; };
  return std::erase_if(job.refusals, is_outdated) > 0 || !put.rivals.empty();
}

bool Requests::is_for_stop(const Waiter& waiter) const {
  return !waiter.is_put() && state_.members.at(waiter.node).state.is_stopping;
}

// A confirmation must be younger than the request, and a background pull may have become urgent.
void Requests::renew_orders(Job& job, Action action) {
  job.refusals.clear();
  job.surplus = kNoNode;
  job.blocked_since_ns = kForeverNs;
  orders_.drop(job, [this](const SentOrder& order) {
    return order.action == Action::kRelease || !state_.takes_copies(order.node);
  });
  for (SentOrder& order : job.orders) {
    order.action = action;
    orders_.send(job, order);
  }
}

void Requests::tell_shortage(Job& job, const Constraints& constraints, const Waiter& waiter,
                             size_t wanted) {
  const Answer shortage = name_shortage(job, constraints, waiter, wanted);
  if (state_.host.is_rebuilding() || job.blocked_since_ns == kForeverNs)
    job.blocked_since_ns = state_.now_ns;
  // The draining node comes back with a digest.
  const bool needs_fingerprint = shortage.code == AnswerCode::kOtherPut && !job.terms.fingerprint;
  if (!needs_fingerprint && state_.now_ns < job.blocked_since_ns + kShortageDelayNs) return;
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
void Requests::tell_stop(Job& job, Answer shortage, const Waiter& waiter) {
  // A durable put whose node keeps no record of it is better off in another node's memory.
  if (job.terms.must_store && !waiter.request.terms.must_store) {
    job.terms.must_store = false;
    job.refusals.clear();
    return state_.make_ready(job);
  }
  shortage.may_pass = state_.host.expects_nodes();
  finish(job, shortage);
}

Answer Requests::name_shortage(const Job& job, const Constraints& constraints, const Waiter& waiter,
                               size_t wanted) const {
  const auto shortage = [&](AnswerCode code, size_t possible, NodeId node = kNoNode) {
    return Answer{.id = job.id,
                  .code = code,
                  .wanted = static_cast<uint32_t>(wanted),
                  .possible = static_cast<uint32_t>(possible),
                  .node = node};
  };
  const size_t takers = state_.placement.count_takers(false);
  if (takers < wanted) return shortage(AnswerCode::kTooFewNodes, takers);
  const size_t with_storage = state_.placement.count_takers(true);
  if (job.terms.must_store && with_storage < (constraints.put.is_durable ? wanted : 1)) {
    return shortage(AnswerCode::kTooFewWithStorage, with_storage);
  }
  NodeId rival = refuser(job, Reply::kOtherPut);
  for (const NodeId node : constraints.put.rivals) {
    if (!constraints.takes_rivals && state_.takes_copies(node)) rival = node;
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
void Requests::take_back(Job& job, const PutView& put, const Waiter& waiter) {
  if (std::exchange(job.served, waiter.number) != waiter.number) {
    job.terms = {.must_store = put.is_durable};
    job.refusals.clear();
  }
  if (state_.now_ns >= waiter.since_ns + kTakeBackNs) return finish(job, {.id = job.id});
  const auto is_copying = [&](const SentOrder& order) {
    return order.action == Action::kKeepForDrain && !is_confirmed(order, put);
  };
  if (std::ranges::any_of(job.orders, is_copying)) return;
  if (put.replicas == 1) {
    job.heirs = put.primaries;
    std::erase(job.heirs, waiter.node);
  }
  if (!has(put.primaries, waiter.node)) return finish(job, {.id = job.id});
  repairs_.trim(job, put);
  if (job.orders.empty()) finish(job, {.id = job.id});
}

}  // namespace obj::replication
