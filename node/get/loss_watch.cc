// SPDX-License-Identifier: Apache-2.0
#include "node/get/loss_watch.hh"

#include <utility>
#include <variant>

#include "base/fields.hh"

namespace obj {

using directory::LossState;

std::string explain_absence(directory::LookupStatus status, directory::NodeId last_holder) {
  const std::string where = "its last copy was on node " + std::to_string(last_holder);
  if (may_return(status)) return where + ", which may still return with it (node_loss_timeout_s)";
  if (status == directory::LookupStatus::kAwaited) {
    return where + " and is lost; the subscriber to losses has not put it again";
  }
  return where + "; put it again or delete it, and use replicas to outlive a node";
}

LossWatch::LossWatch(directory::DirectoryClient& directory, TimerQueue& timers, Events events)
    : directory_(directory),
      events_(std::move(events)),
      timer_(timers, [this](uint64_t now_ns) { step(now_ns); }) {
  directory_.listen(directory::Topic::kLosses, *this);
}

uint32_t LossWatch::subscribe(ScopeId scope, Subscriber subscriber) {
  subscriptions_[++last_number_] = {.scope = scope, .subscriber = std::move(subscriber)};
  send(directory::wire::SubscribeLosses{last_number_, scope});
  return last_number_;
}

void LossWatch::unsubscribe(uint32_t number) {
  subscriptions_.erase(number);
  send(directory::wire::UnsubscribeLosses{number});
}

void LossWatch::send(const directory::wire::LossRequest& request) {
  directory_.send_to_queried(directory::Topic::kLosses, encode_message(request).bytes());
}

void LossWatch::on_directory_queried(size_t /*directory*/) {
  health_.on_new_directory();
  send(directory::wire::WatchHealth{});
  for (auto& [number, subscription] : subscriptions_) {
    subscription.undelivered.clear();
    send(directory::wire::SubscribeLosses{number, subscription.scope});
  }
  // The node subscribes to their locations again, and then hears what this directory knows.
  for (const auto& [id, state] :
       std::exchange(states_, decltype(states_)(16, states_.hash_function()))) {
    events_.on_changed(id);
  }
}

bool LossWatch::on_topic_message(size_t directory, std::span<const std::byte> message) {
  const auto batch = decode_batch<directory::wire::LossNews>(message);
  if (!batch) return false;
  if (directory_.queried() != directory) return true;
  for (const directory::wire::LossNews& news : *batch) {
    std::visit([this](const auto& each) { take(each); }, news);
  }
  return true;
}

void LossWatch::take(const directory::wire::LossEvents& events) {
  const auto found = subscriptions_.find(events.subscription);
  if (found == subscriptions_.end()) return;
  std::deque<directory::Loss>& undelivered = found->second.undelivered;
  undelivered.insert(undelivered.end(), events.losses.begin(), events.losses.end());
  timer_.wake();
}

void LossWatch::take(const directory::wire::ObjectState& object) {
  const auto& [id, state, node] = object;
  if (!directory_.subscriptions().contains(id)) return;
  if (state == LossState::kNone) {
    if (states_.erase(id) == 0) return;
  } else {
    states_[id] = {state, node};
  }
  if (state == LossState::kLost) confirm_later(id, timer_.now_ns());
  events_.on_changed(id);
}

void LossWatch::on_requested(const ObjectId& id, uint64_t now_ns) {
  if (is_lost(id)) confirm_later(id, now_ns);
}

LossState LossWatch::state_of(const ObjectId& id) const {
  const auto found = states_.find(id);
  return found != states_.end() ? found->second.state : LossState::kNone;
}

Availability LossWatch::availability(const ObjectId& id) const {
  using directory::CopyState;
  const auto* const located = directory_.known(id);
  if (located == nullptr || located->copies.empty()) {
    if (may_return(id)) return Availability::kSilent;
    return directory_.subscriptions().is_nowhere(id) ? Availability::kNowhere
                                                     : Availability::kUnknown;
  }
  const bool is_spilled = std::ranges::all_of(located->copies, [](const auto& location) {
    return location.copy.state == CopyState::kSpilled || location.copy.state == CopyState::kShared;
  });
  return is_spilled ? Availability::kSpilled : Availability::kInMemory;
}

std::string LossWatch::explain(const ObjectId& id) const {
  const auto found = states_.find(id);
  if (found == states_.end()) return "";
  const LossState state = found->second.state;
  const directory::Located* const located = directory_.known(id);
  if (state == LossState::kSilent && located != nullptr && !located->copies.empty()) return "";
  return explain_absence(status_of(state), found->second.node);
}

void LossWatch::confirm_later(const ObjectId& id, uint64_t now_ns) {
  failing_.push_back({id, now_ns + kConfirmNs});
  states_.at(id).last_due_ns = failing_.back().due_ns;
  timer_.fire_by(failing_.front().due_ns);
}

void LossWatch::step(uint64_t now_ns) {
  while (!failing_.empty() && failing_.front().due_ns <= now_ns) {
    const ObjectId id = failing_.front().id;
    failing_.pop_front();
    if (!is_lost(id) || events_.on_lost(id, explain(id))) continue;
    if (states_.at(id).last_due_ns <= now_ns) confirm_later(id, now_ns);
  }
  if (!failing_.empty()) timer_.fire_by(failing_.front().due_ns);
  deliver(now_ns);
}

void LossWatch::deliver(uint64_t now_ns) {
  for (auto& [number, subscription] : subscriptions_) {
    auto& events = subscription.undelivered;
    if (events.empty()) continue;
    while (!events.empty() && subscription.subscriber(events.front())) events.pop_front();
    if (events.empty()) {
      send(directory::wire::MoreLosses{number});
    } else {
      timer_.fire_by(now_ns + kRedeliverNs);
    }
  }
}

}  // namespace obj
