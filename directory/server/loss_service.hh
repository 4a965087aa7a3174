// SPDX-License-Identifier: Apache-2.0
// directory/server/loss_service.hh -- tells nodes of lost objects: those that wait for one, and
// those that subscribe to the losses of its scope.
#pragma once

#include <cstdint>
#include <map>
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
  LossService(DirectoryState& state, NodeChannel& nodes, MissingObjects::HasEnded has_ended)
      : state_(state), nodes_(nodes), missing_(state, std::move(has_ended)) {}

  MissingObjects& missing() { return missing_; }
  // Turns kUnknown into kMissing or kLost in the answers of the objects that are.
  void mark_losses(std::span<const ObjectId> ids, std::span<Answer> answers);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override;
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

  Subscriptions::iterator unsubscribe(Subscriptions::iterator subscription);
  void count_subscriber(ScopeId scope, int change);
  void end_orphaned_subscriptions(uint64_t now_ns);
  LossState state_of(const MissingObjects::Entry& entry) const;
  void send_state(NodeId node, const ObjectId& id);
  void send_events(NodeId node, uint32_t number, Subscription& subscription);

  DirectoryState& state_;
  NodeChannel& nodes_;
  MissingObjects missing_;
  Subscriptions subscriptions_;
  std::map<ScopeId, int> subscribers_;
  std::vector<ObjectId> changed_;  // their waiters have yet to hear of it
  bool may_have_events_ = false;
  uint64_t check_nodes_ns_ = 0;
};

}  // namespace obj::directory
