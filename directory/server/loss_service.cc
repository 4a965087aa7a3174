// SPDX-License-Identifier: Apache-2.0
#include "directory/server/loss_service.hh"

#include <iterator>

namespace obj::directory {

using wire::LossMessage;

bool LossService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto request = LossMessage::decode(message);
  if (!request || request->kind > LossMessage::Kind::kMore) return false;
  const std::pair key(from, request->subscription);
  const auto found = subscriptions_.find(key);
  may_have_events_ = true;
  if (request->kind == LossMessage::Kind::kMore) {
    if (found != subscriptions_.end()) found->second.awaits_ack = false;
    return true;
  }
  const bool subscribes = request->kind == LossMessage::Kind::kSubscribe;
  if (subscribes && subscriptions_.size() >= kSubscriptionsMax) return false;
  // Counted first, so that a repeated subscription does not fail the gets that wait for it.
  if (subscribes) count_subscriber(request->scope, 1);
  if (found != subscriptions_.end()) unsubscribe(found);
  if (subscribes) subscriptions_[key] = {.scope = request->scope};
  return true;
}

void LossService::on_connected(const NodeRef& node) {
  const uint64_t ends_ns = state_.now_ns() + uint64_t{state_.options().lease_ms} * 1'000'000;
  auto each = subscriptions_.lower_bound({node.node, 0});
  for (; each != subscriptions_.end() && each->first.first == node.node; ++each) {
    each->second.ends_ns = ends_ns;
    each->second.awaits_ack = true;
  }
}

void LossService::on_subscribed(NodeId node, std::span<const ObjectId> ids) {
  if (missing_.empty()) return;
  for (const ObjectId& id : ids) {
    if (missing_.find(id) != nullptr) send_state(node, id);
  }
}

void LossService::mark_losses(std::span<const ObjectId> ids, std::span<Answer> answers) {
  if (missing_.empty()) return;
  for (size_t i = 0; i < ids.size(); i++) {
    Answer& answer = answers[i];
    if (answer.status != LookupStatus::kUnknown) continue;
    const MissingObjects::Entry* const entry = missing_.find(ids[i]);
    if (entry == nullptr || !entry->attributes.is_kept()) continue;
    const bool is_lost = state_of(*entry) == LossState::kLost;
    answer.status = is_lost ? LookupStatus::kLost : LookupStatus::kMissing;
    answer.last_holder = entry->node;
  }
}

void LossService::step(uint64_t now_ns) {
  if (now_ns >= check_nodes_ns_) end_orphaned_subscriptions(now_ns);
  missing_.step(changed_);
  may_have_events_ |= !changed_.empty();
  for (const ObjectId& id : std::exchange(changed_, {})) {
    for (const NodeId node : state_.subscribers_of(id)) send_state(node, id);
  }
  if (!std::exchange(may_have_events_, false) || missing_.losses().empty()) return;
  for (auto& [key, subscription] : subscriptions_) send_events(key.first, key.second, subscription);
}

uint64_t LossService::next_deadline_ns() const {
  return missing_.has_work() || may_have_events_ ? state_.now_ns() : kForeverNs;
}

LossService::Subscriptions::iterator LossService::unsubscribe(
    Subscriptions::iterator subscription) {
  count_subscriber(subscription->second.scope, -1);
  return subscriptions_.erase(subscription);
}

// The first and the last subscriber of a scope decide whether gets of its lost objects wait.
void LossService::count_subscriber(ScopeId scope, int change) {
  const int before = subscribers_[scope];
  const int after = subscribers_[scope] += change;
  if (after == 0) subscribers_.erase(scope);
  if (before != 0 && after != 0) return;
  const MissingObjects::Losses& losses = missing_.losses();
  for (auto each = losses.lower_bound({scope, 0});
       each != losses.end() && each->first.first == scope; ++each) {
    changed_.push_back(each->second);
  }
}

void LossService::end_orphaned_subscriptions(uint64_t now_ns) {
  constexpr uint64_t kCheckEveryNs = 100'000'000;
  check_nodes_ns_ = now_ns + kCheckEveryNs;
  for (auto each = subscriptions_.begin(); each != subscriptions_.end();) {
    const bool has_ended = now_ns >= each->second.ends_ns || state_.is_lost(each->first.first);
    each = has_ended ? unsubscribe(each) : std::next(each);
  }
}

LossState LossService::state_of(const MissingObjects::Entry& entry) const {
  if (entry.loss_number == 0) return LossState::kMissing;
  return subscribers_.contains(entry.attributes->scope) ? LossState::kAwaited : LossState::kLost;
}

void LossService::send_state(NodeId node, const ObjectId& id) {
  LossMessage message{.kind = LossMessage::Kind::kState, .losses = {{.id = id}}};
  // A new put may not have been examined yet.
  const bool has_copies = !state_.describe(id).copies.empty();
  const MissingObjects::Entry* const entry = missing_.find(id);
  if (entry != nullptr && entry->attributes.is_kept() && !(has_copies && entry->loss_number != 0)) {
    message.state = state_of(*entry);
    message.losses.front().node = entry->node;
  }
  nodes_.send(node, Topic::kLosses, message.encode().bytes());
}

void LossService::send_events(NodeId node, uint32_t number, Subscription& subscription) {
  if (subscription.awaits_ack) return;
  LossMessage message{.kind = LossMessage::Kind::kEvents, .subscription = number};
  while (message.losses.size() < LossMessage::kLossesMax) {
    const auto next = missing_.losses().upper_bound({subscription.scope, subscription.sent_until});
    if (next == missing_.losses().end() || next->first.first != subscription.scope) break;
    subscription.sent_until = next->first.second;
    const ObjectId id = next->second;
    if (const MissingObjects::Entry* const entry = missing_.find(id)) {
      message.losses.push_back({id, entry->node, entry->attributes->name});
    }
  }
  if (message.losses.empty()) return;
  subscription.awaits_ack = true;
  nodes_.send(node, Topic::kLosses, message.encode().bytes());
}

}  // namespace obj::directory
