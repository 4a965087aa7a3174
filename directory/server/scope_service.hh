// SPDX-License-Identifier: Apache-2.0
// directory/server/scope_service.hh -- the leader's part in scopes and TTLs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "base/version_clock.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/scope_coordinator.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"

namespace obj::directory {

// Deletes the records that lost nodes have left on shared storage, when their scope has ended or
// their TTL is over. A live writer frees its own records. This class walks over those of the lost
// writers once a second, and tells the coordinator what they hold of each scope.
//
// Lifetime: `state` must outlive it.
// Threads:  the reactor thread.
// Limits:   about 100 bytes for each shared record that has a scope or a TTL.
class OrphanedLifetimes : private ObjectObserver {
 public:
  explicit OrphanedLifetimes(DirectoryState& state);

  void step(uint64_t now_ns, ScopeCoordinator& scopes);
  uint64_t next_deadline_ns() const { return records_.empty() ? kForeverNs : walk_at_ns_; }

 private:
  // Of one step, in which a delete counts as 16 records: about a millisecond.
  static constexpr uint32_t kWorkMax = 16'384;
  static constexpr uint64_t kWalkEveryNs = 1'000'000'000;

  using Key = std::pair<NodeId, ObjectId>;  // the writer first
  struct Record {
    Version version;
    ScopeId scope;
    uint64_t ttl_ms;
    uint64_t bytes;
  };

  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  bool is_due(const Record& record, const ScopeCoordinator& scopes) const;
  void count(const Record& record);

  DirectoryState& state_;
  std::map<Key, Record> records_;
  Key cursor_{};
  std::map<ScopeId, ScopeUse> uses_;  // of the walk so far
  uint64_t walk_at_ns_ = 0;
};

// Runs a ScopeCoordinator for each epoch.
//
// Lifetime: the constructor's arguments must outlive it.
class ScopeService : public DirectoryService, private ScopeNodes {
 public:
  ScopeService(DirectoryState& state, NodeChannel& channel)
      : state_(state), channel_(channel), orphans_(state) {}

  void on_epoch() final {
    coordinator_.reset();
    if (!state_.decisions().epoch()) return;
    ScopeCoordinator::Options options{.loss_timeout_ns = to_ns(state_.options().loss_timeout_ms),
                                      .gap_max_ns = to_ns(state_.options().lease_ms) / 2};
    for (const auto& [id, member] : state_.members().all()) options.members.push_back(id);
    coordinator_.emplace(static_cast<ScopeNodes&>(*this), state_.decisions(), state_.clock(),
                         options);
  }
  bool on_message(NodeId from, std::span<const std::byte> bytes) final {
    return !coordinator_ || coordinator_->on_message(from, bytes);
  }
  void on_connected(const NodeRef& node) final {
    if (coordinator_) coordinator_->on_connected(node);
  }
  void on_disconnected(NodeId node) final {
    if (coordinator_) coordinator_->on_disconnected(node, state_.restart_ns_left(node));
    if (!state_.members().is_member(node)) on_member_removed(node);
  }
  void on_member_removed(NodeId node) final {
    if (coordinator_) coordinator_->on_member_removed(node);
  }
  void step(uint64_t now_ns) final {
    if (!coordinator_) return;
    orphans_.step(now_ns, *coordinator_);
    coordinator_->step();
  }
  uint64_t next_deadline_ns() const final {
    if (!coordinator_) return kForeverNs;
    return std::min(coordinator_->next_deadline_ns(), orphans_.next_deadline_ns());
  }

  // Null unless this directory has an epoch.
  ScopeCoordinator* coordinator() { return coordinator_ ? &*coordinator_ : nullptr; }
  // Whether an end of the scope has freed its puts of that version.
  bool has_freed(ScopeId scope, Version put) const {
    return coordinator_ && coordinator_->has_freed(scope, put);
  }

 private:
  void send_to(NodeId node, std::span<const std::byte> batch) final {
    channel_.send(node, Topic::kScopes, batch);
  }
  bool hears_majority() const final { return state_.members().hears_majority(); }
  bool is_rebuilding() const final { return state_.rebuilding(); }
  bool is_lost(NodeId node) const final { return state_.is_lost(node); }
  bool has_silent_holder(ScopeId scope) const final;

  DirectoryState& state_;
  NodeChannel& channel_;
  std::optional<ScopeCoordinator> coordinator_;  // while this directory leads
  OrphanedLifetimes orphans_;
};

}  // namespace obj::directory
