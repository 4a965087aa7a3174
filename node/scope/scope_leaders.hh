// SPDX-License-Identifier: Apache-2.0
// node/scope/scope_leaders.hh -- connects a ScopeTable to the cluster's leader, or to a
// ScopeCoordinator inside a node that is alone.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "directory/server/scope_coordinator.hh"
#include "node/journal/journal_decision_store.hh"
#include "node/scope/lifetime_index.hh"
#include "node/scope/scope_table.hh"

namespace obj {

// Lifetime: the constructor's arguments must live until the last call.
class ClusterScopeLeader : public ScopeLeader, private directory::TopicListener {
 public:
  ClusterScopeLeader(ScopeTable& table, LifetimeIndex& index, directory::DirectoryClient& client)
      : table_(table), index_(index), client_(client) {
    client_.listen(directory::Topic::kScopes, *this);
  }

  void send(std::span<const std::byte> batch) final {
    client_.send_to_leader(directory::Topic::kScopes, batch);
  }
  const directory::DirectoryClient& client() const { return client_; }

 private:
  bool on_topic_message(size_t directory, std::span<const std::byte> batch) final {
    return !client_.has_leader() || directory != client_.queried() || table_.on_message(batch);
  }
  void on_directory_queried(size_t /*directory*/) final {
    if (!client_.has_leader()) return;
    table_.on_leader(*this, client_.epoch()->store);
    index_.on_leader();
  }

  ScopeTable& table_;
  LifetimeIndex& index_;
  directory::DirectoryClient& client_;
};

// Lifetime: the constructor's arguments must outlive it. `journal` may be null, and
// `timer` must call step().
class OwnScopeLeader : public ScopeLeader, private directory::ScopeNodes {
 public:
  OwnScopeLeader(ScopeTable& table, VersionClock& clock, Journal* journal, Timer& timer)
      : table_(table),
        timer_(timer),
        store_(open_store(journal, clock.stamp(), timer)),
        decisions_(*store_) {
    decisions_.advance(clock.now_ns());
    coordinator_.emplace(static_cast<ScopeNodes&>(*this), decisions_, clock,
                         directory::ScopeCoordinator::Options{.members = {kSelf}});
    table_.on_leader(*this, decisions_.epoch()->store);
    coordinator_->on_connected({kSelf, 1});
  }

  void step(uint64_t now_ns) {
    decisions_.advance(now_ns);
    coordinator_->step();
    decisions_.commit();
    timer_.fire_by(std::min(coordinator_->next_deadline_ns(), decisions_.next_deadline_ns()));
  }

  void send(std::span<const std::byte> batch) final { coordinator_->on_message(kSelf, batch); }

 private:
  static constexpr directory::NodeId kSelf = 1;

  static std::unique_ptr<directory::DecisionStore> open_store(Journal* journal, uint64_t identity,
                                                              Timer& timer) {
    if (journal == nullptr) return std::make_unique<directory::MemoryDecisionStore>(identity);
    return std::make_unique<JournalDecisionStore>(*journal, identity, [&timer] { timer.wake(); });
  }

  void send_to(directory::NodeId /*node*/, std::span<const std::byte> batch) final {
    table_.on_message(batch);
  }
  bool hears_majority() const final { return true; }
  bool is_rebuilding() const final { return false; }

  ScopeTable& table_;
  Timer& timer_;
  const std::unique_ptr<directory::DecisionStore> store_;
  directory::Decisions decisions_;
  std::optional<directory::ScopeCoordinator> coordinator_;  // made once the epoch has begun
};

}  // namespace obj
