// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/loss_watch.hh"

#include <algorithm>
#include <utility>

namespace obj {

using directory::LossState;
using directory::wire::LossMessage;

LossWatch::LossWatch(directory::DirectoryClient& directory, Events events)
    : directory_(directory), events_(std::move(events)) {
  directory_.listen(directory::Topic::kLosses, *this);
}

uint32_t LossWatch::subscribe(ScopeId scope, Subscriber subscriber) {
  subscriptions_[++last_number_] = {.scope = scope, .subscriber = std::move(subscriber)};
  send(LossMessage::Kind::kSubscribe, last_number_, scope);
  return last_number_;
}

void LossWatch::unsubscribe(uint32_t number) {
  subscriptions_.erase(number);
  send(LossMessage::Kind::kUnsubscribe, number);
}

void LossWatch::send(LossMessage::Kind kind, uint32_t number, ScopeId scope) {
  const LossMessage message{.kind = kind, .subscription = number, .scope = scope};
  directory_.send_to_queried(directory::Topic::kLosses, message.encode().bytes());
}

void LossWatch::on_directory_queried(size_t /*directory*/) {
  for (auto& [number, subscription] : subscriptions_) {
    subscription.undelivered.clear();
    send(LossMessage::Kind::kSubscribe, number, subscription.scope);
  }
  // The node subscribes to their locations again, and then hears what this directory knows.
  for (const auto& [id, state] :
       std::exchange(states_, decltype(states_)(16, states_.hash_function()))) {
    events_.on_changed(id);
  }
}

bool LossWatch::on_topic_message(size_t directory, std::span<const std::byte> message) {
  const auto news = LossMessage::decode(message);
  if (!news || news->kind < LossMessage::Kind::kEvents) return false;
  if (directory_.queried() != directory) return true;
  if (news->kind == LossMessage::Kind::kState) {
    for (const directory::Loss& loss : news->losses) on_state(loss, news->state);
    return true;
  }
  const auto found = subscriptions_.find(news->subscription);
  if (found == subscriptions_.end()) return true;
  found->second.undelivered.insert(found->second.undelivered.end(), news->losses.begin(),
                                   news->losses.end());
  deliver_ns_ = 0;
  return true;
}

void LossWatch::on_state(const directory::Loss& loss, LossState state) {
  if (!directory_.is_subscribed(loss.id)) return;
  if (state == LossState::kNone) {
    if (states_.erase(loss.id) == 0) return;
  } else {
    states_[loss.id] = {state, loss.node};
  }
  if (state == LossState::kLost) failing_.push_back({loss.id, now_ns_ + kConfirmNs});
  events_.on_changed(loss.id);
}

void LossWatch::on_requested(std::span<const ObjectId> ids, uint64_t now_ns) {
  if (states_.empty()) return;
  for (const ObjectId& id : ids) {
    if (is_lost(id)) failing_.push_back({id, now_ns + kConfirmNs});
  }
}

void LossWatch::forget(const ObjectId& id) {
  if (!states_.empty()) states_.erase(id);
}

bool LossWatch::is_lost(const ObjectId& id) const {
  const auto found = states_.find(id);
  return found != states_.end() && found->second.state == LossState::kLost;
}

std::string LossWatch::explain(const ObjectId& id) const {
  const auto found = states_.find(id);
  if (found == states_.end()) return "";
  const std::string where = "its last copy was on node " + std::to_string(found->second.node);
  if (found->second.state == LossState::kMissing) {
    return where + ", which may still return with it (node_loss_timeout_s)";
  }
  if (found->second.state == LossState::kAwaited) {
    return where + " and is lost; the subscriber to losses has not put it again";
  }
  return where + "; put it again or delete it, and use replicas to outlive a node";
}

void LossWatch::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  while (!failing_.empty() && failing_.front().due_ns <= now_ns) {
    const ObjectId id = failing_.front().id;
    failing_.pop_front();
    if (is_lost(id)) events_.on_lost(id, explain(id));
  }
  if (deliver_ns_ <= now_ns) deliver();
}

uint64_t LossWatch::next_deadline_ns() const {
  return failing_.empty() ? deliver_ns_ : std::min(deliver_ns_, failing_.front().due_ns);
}

void LossWatch::deliver() {
  deliver_ns_ = kForeverNs;
  for (auto& [number, subscription] : subscriptions_) {
    auto& events = subscription.undelivered;
    if (events.empty()) continue;
    while (!events.empty() && subscription.subscriber(events.front())) events.pop_front();
    if (events.empty()) {
      send(LossMessage::Kind::kMore, number);
    } else {
      deliver_ns_ = now_ns_ + kRedeliverNs;
    }
  }
}

}  // namespace obj
