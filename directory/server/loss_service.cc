// SPDX-License-Identifier: Apache-2.0
#include "directory/server/loss_service.hh"

#include <algorithm>
#include <iterator>
#include <variant>

#include "base/fields.hh"
#include "base/log.hh"

namespace obj::directory {

LossService::LossService(DirectoryState& state, NodeChannel& nodes,
                         MissingObjects::HasEnded has_ended,
                         std::function<DirectoryFigures()> figures, Folders& folders)
    : state_(state),
      nodes_(nodes),
      figures_(std::move(figures)),
      folders_(folders),
      missing_(state, folders, std::move(has_ended),
               [this](const ObjectId& id) { tell_subscribers(state_of(id)); }) {}

bool LossService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto requests = decode_batch<wire::LossRequest>(message);
  if (!requests) return false;
  may_have_events_ = true;
  for (const wire::LossRequest& request : *requests) {
    if (!std::visit([&](const auto& each) { return take(from, each); }, request)) return false;
  }
  return true;
}

bool LossService::take(NodeId from, const wire::SubscribeLosses& request) {
  if (subscriptions_.size() >= kSubscriptionsMax) return false;
  // Counted first, so that a repeated subscription does not fail the gets that wait for it.
  count_subscriber(request.scope, 1);
  take(from, wire::UnsubscribeLosses{request.subscription});
  subscriptions_[{from, request.subscription}] = {.scope = request.scope};
  return true;
}

bool LossService::take(NodeId from, const wire::UnsubscribeLosses& request) {
  const auto found = subscriptions_.find({from, request.subscription});
  if (found != subscriptions_.end()) unsubscribe(found);
  return true;
}

bool LossService::take(NodeId from, const wire::MoreLosses& request) {
  const auto found = subscriptions_.find({from, request.subscription});
  if (found != subscriptions_.end()) found->second.awaits_ack = false;
  return true;
}

bool LossService::take(NodeId from, const wire::WatchHealth& /*request*/) {
  if (!state_.is_leading()) return true;
  watchers_.insert(from);
  send(from, health_);
  return true;
}

void LossService::on_epoch() {
  missing_.on_epoch();
  watchers_.clear();
  health_ns_ = 0;
  update_health();
}

void LossService::on_connected(const NodeRef& node) {
  const uint64_t ends_ns = state_.now_ns() + to_ns(state_.options().lease_ms);
  auto each = subscriptions_.lower_bound({node.node, 0});
  for (; each != subscriptions_.end() && each->first.first == node.node; ++each) {
    each->second.ends_ns = ends_ns;
    each->second.awaits_ack = true;
  }
}

void LossService::on_subscribed(NodeId node, std::span<const ObjectId> ids) {
  missing_.uncover(ids);
  if (missing_.empty() && !state_.has_retired_copies()) return;
  for (const ObjectId& id : ids) {
    const wire::ObjectState object = state_in_table(id);
    if (object.state != LossState::kNone) send_state(node, object);
  }
}

void LossService::mark_losses(std::span<const ObjectId> ids, std::span<Answer> answers) {
  if (missing_.empty() && !missing_.has_work()) return;
  for (size_t i = 0; i < ids.size(); i++) {
    Answer& answer = answers[i];
    if (answer.status != LookupStatus::kUnknown) continue;
    const wire::ObjectState object = state_of(ids[i]);
    answer.status = status_of(object.state);
    answer.last_holder = object.node;
    if (object.state != LossState::kNone) continue;
    // The missing put may have ended just now, and have hidden another one.
    state_.holdings().choose_put(ids[i]);
    if (!state_.describe(ids[i]).copies.empty()) answer.status = LookupStatus::kRetry;
  }
}

void LossService::step(uint64_t now_ns) {
  if (now_ns >= check_nodes_ns_) {
    end_orphaned_subscriptions(now_ns);
    update_health();
  }
  missing_.step(changed_);
  if (!undecided_.empty() && !state_.rebuilding() && missing_.unrecorded_holder() == kNoNode) {
    changed_.insert(changed_.end(), undecided_.begin(), undecided_.end());
    undecided_.clear();
  }
  may_have_events_ |= !changed_.empty();
  for (const ObjectId& id : std::exchange(changed_, {})) {
    if (!state_.subscribers_of(id).empty()) tell_subscribers(state_in_table(id));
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

wire::ObjectState LossService::state_of(const ObjectId& id) {
  const MissingObjects::Entry* const entry = missing_.find(id);
  if (entry == nullptr) {
    const NodeId holder = missing_.unrecorded_holder();
    return {id, holder == kNoNode ? LossState::kNone : LossState::kSilent, holder};
  }
  if (!entry->attributes.is_kept()) return {id, LossState::kSilent, entry->node};
  if (entry->loss_number == 0) return {id, LossState::kMissing, entry->node};
  const bool is_awaited = subscribers_.contains(entry->attributes->scope);
  return {id, is_awaited ? LossState::kAwaited : LossState::kLost, entry->node};
}

// The sweep may not have reached a dead node's copy, and a new put may not have been examined.
wire::ObjectState LossService::state_in_table(const ObjectId& id) {
  const bool has_copies = !state_.describe(id).copies.empty();
  const wire::ObjectState object = state_of(id);
  const bool is_lost = object.state == LossState::kLost || object.state == LossState::kAwaited;
  return has_copies && is_lost ? wire::ObjectState{.id = id} : object;
}

void LossService::tell_subscribers(const wire::ObjectState& object) {
  for (const NodeId node : state_.subscribers_of(object.id)) send_state(node, object);
}

void LossService::send_state(NodeId node, wire::ObjectState object) {
  // A node that has not reported yet may have it.
  const bool is_early = object.state == LossState::kLost && state_.rebuilding();
  if (is_early) object.state = LossState::kMissing;
  if (is_early || missing_.unrecorded_holder() != kNoNode) undecided_.insert(object.id);
  send(node, object);
}

void LossService::send_events(NodeId node, uint32_t number, Subscription& subscription) {
  if (subscription.awaits_ack) return;
  wire::LossEvents events{.subscription = number};
  while (events.losses.size() < wire::LossEvents::kLossesMax) {
    const auto next = missing_.losses().upper_bound({subscription.scope, subscription.sent_until});
    if (next == missing_.losses().end() || next->first.first != subscription.scope) break;
    subscription.sent_until = next->first.second;
    const ObjectId id = next->second;
    if (const MissingObjects::Entry* const entry = missing_.find(id)) {
      events.losses.push_back({id, entry->node, entry->attributes->name});
    }
  }
  if (events.losses.empty()) return;
  subscription.awaits_ack = true;
  send(node, events);
}

// It waits for the end of a burst, so that a node's losses make one line.
void LossService::update_health() {
  constexpr uint64_t kEveryNs = 500'000'000;
  constexpr uint64_t kInBurstEveryNs = 10'000'000'000;
  // Each node is told, so a large cluster is told less often: 500 messages a second at most.
  constexpr uint64_t kEachNodeNs = 2'000'000;
  constexpr size_t kErrorBytesMax = 1024;
  const uint64_t pause_ns = std::max(missing_.is_declaring() ? kInBurstEveryNs : kEveryNs,
                                     watchers_.size() * kEachNodeNs);
  if (health_ns_ != 0 && state_.now_ns() < health_ns_ + pause_ns) return;
  health_ns_ = state_.now_ns();
  Health health{.missing_objects = missing_.kept_missing(),
                .lost_objects = missing_.losses().size(),
                .declared = health_.declared,
                .store_trouble = state_.decisions().store().error().substr(0, kErrorBytesMax)};
  for (const NodeId node : state_.members().absent()) {
    if (health.nodes_absent++ < Health::kNamedNodesMax) health.absent_nodes.push_back(node);
  }
  for (const auto& [node, objects] : missing_.take_declared()) {
    health.declared += objects;
    log::error("losses_declared",
               {{"node", node},
                {"objects", objects},
                {"note", "the last copies of these kept objects were on that node"},
                {"mend", "`objctl ls --lost` lists them; put them again or delete them"}});
  }
  if (!watchers_.empty()) health.figures = figures_();
  health.etcd = state_.decisions().store().etcd_health();
  folders_.describe(health);
  if (!is_news(health)) return;
  health_ = std::move(health);
  told_ns_ = state_.now_ns();
  const ByteWriter news = encode_message(wire::LossNews(health_));
  for (const NodeId node : watchers_) nodes_.send(node, Topic::kLosses, news.bytes());
}

// Memory and time change also in an idle cluster, whose nodes must not be woken for that.
bool LossService::is_news(Health health) const {
  constexpr uint64_t kLoadEveryNs = 1'000'000'000;
  if (!health.figures || !health_.figures) return health != health_;
  DirectoryFigures& figures = *health.figures;
  figures.memory_bytes = health_.figures->memory_bytes;
  figures.busy_ns = health_.figures->busy_ns;
  if (state_.now_ns() < told_ns_ + kLoadEveryNs) {
    figures.objects = health_.figures->objects;
    figures.requests = health_.figures->requests;
  }
  return health != health_;
}

void LossService::send(NodeId node, const wire::LossNews& news) {
  nodes_.send(node, Topic::kLosses, encode_message(news).bytes());
}

}  // namespace obj::directory
