// SPDX-License-Identifier: Apache-2.0
// directory/server/loss_service.hh -- tells nodes of missing and lost objects: those that wait for
// one, those that subscribe to the losses of its scope, and all of them in sum.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "directory/server/directory_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/wire/loss_message.hh"

namespace obj::directory {

// Lifetime: `state` and `nodes` must outlive it.  Threads: the directory's reactor thread.
class LossService : public DirectoryService {
 public:
  LossService(DirectoryState& state, NodeChannel& nodes, MissingObjects::HasEnded has_ended,
              std::function<DirectoryFigures()> figures, Folders& folders);

  MissingObjects& missing() { return missing_; }
  // Replaces kUnknown in the answers of the objects that are missing or lost.
  void mark_losses(std::span<const ObjectId> ids, std::span<Answer> answers);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override;
  void on_epoch() override;
  void on_disconnected(NodeId node) override { watchers_.erase(node); }
  void on_subscribed(NodeId node, std::span<const ObjectId> ids) override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override;

 private:
  // Each has a session on its node, and a node has far fewer.
  static constexpr size_t kSubscriptionsMax = size_t{1} << 20;

  struct Subscription {
    ScopeId scope = kNoScope;
    uint64_t sent_until = 0;  // a loss number
    bool awaits_ack = false;
    uint64_t ends_ns = kForeverNs;  // unless its node repeats it after a reconnect
  };
  using Subscriptions = std::map<std::pair<NodeId, uint32_t>, Subscription>;

  bool take(NodeId from, const wire::SubscribeLosses& request);
  bool take(NodeId from, const wire::UnsubscribeLosses& request);
  bool take(NodeId from, const wire::MoreLosses& request);
  bool take(NodeId from, const wire::WatchHealth& request);
  Subscriptions::iterator unsubscribe(Subscriptions::iterator subscription);
  void count_subscriber(ScopeId scope, int change);
  void end_orphaned_subscriptions(uint64_t now_ns);
  wire::ObjectState state_of(const ObjectId& id);
  wire::ObjectState state_in_table(const ObjectId& id);
  void tell_subscribers(const wire::ObjectState& object);
  void send_state(NodeId node, wire::ObjectState object);
  void send_events(NodeId node, uint32_t number, Subscription& subscription);
  void update_health();
  bool is_news(Health health) const;
  void send(NodeId node, const wire::LossNews& news);

  DirectoryState& state_;
  NodeChannel& nodes_;
  const std::function<DirectoryFigures()> figures_;
  Folders& folders_;
  MissingObjects missing_;
  Subscriptions subscriptions_;
  std::map<ScopeId, int> subscribers_;
  std::vector<ObjectId> changed_;  // their waiters have yet to hear of it
  // Their waiters were told to wait on, because the table is incomplete.
  std::set<ObjectId> undecided_;
  Health health_;
  std::set<NodeId> watchers_;  // of the health
  uint64_t health_ns_ = 0;     // of its last update
  uint64_t told_ns_ = 0;       // when it was last sent to all
  bool may_have_events_ = false;
  uint64_t check_nodes_ns_ = 0;
};

}  // namespace obj::directory
