// SPDX-License-Identifier: Apache-2.0
// node/scope/lifetimes.hh -- frees this node's copies when their scope ends or their TTL is over.
//
// It owns the other classes of this folder. No I/O and no clock. See docs/internals/writes.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "directory/host/journal_decision_store.hh"
#include "directory/server/scope_coordinator.hh"
#include "node/base/local_puts.hh"
#include "node/base/node_parts.hh"
#include "node/scope/lifetime_index.hh"
#include "node/scope/lone_folders.hh"
#include "node/scope/scope_lives.hh"
#include "node/scope/scope_table.hh"
#include "node/storage/spilled_objects.hh"
#include "store/object_store.hh"

namespace obj {

// Connects a ScopeTable to the cluster's leader.
//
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

// The leader inside a node that is alone. It connects a ScopeTable to a ScopeCoordinator, and has
// the node's folders.
//
// Lifetime: the constructor's arguments must outlive it. `timer` must call step().
class OwnScopeLeader : public ScopeLeader, private directory::ScopeNodes {
 public:
  OwnScopeLeader(NodeParts& parts, ScopeTable& table, Timer& timer, LoneFolders::Start start)
      : table_(table),
        timer_(timer),
        store_(open_store(parts.journal, parts.store.clock().stamp(), timer)),
        decisions_(*store_) {
    VersionClock& clock = parts.store.clock();
    decisions_.advance(clock.now_ns());
    coordinator_.emplace(static_cast<ScopeNodes&>(*this), decisions_, clock,
                         directory::ScopeCoordinator::Options{.members = {kSelf}});
    table_.on_leader(*this, decisions_.epoch()->store);
    coordinator_->on_connected({kSelf, 1});
    folders_.emplace(parts, decisions_, *coordinator_, timer, start);
  }

  void step(uint64_t now_ns) {
    decisions_.advance(now_ns);
    folders_->step();
    coordinator_->step();
    decisions_.commit();
    timer_.fire_by(std::min({coordinator_->next_deadline_ns(), decisions_.next_deadline_ns(),
                             folders_->next_deadline_ns()}));
  }
  LoneFolders& folders() { return *folders_; }

  void send(std::span<const std::byte> batch) final { coordinator_->on_message(kSelf, batch); }

 private:
  static constexpr directory::NodeId kSelf = LoneFolders::kSelf;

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
  bool is_lost(directory::NodeId /*node*/) const final { return false; }

  ScopeTable& table_;
  Timer& timer_;
  const std::unique_ptr<directory::DecisionStore> store_;
  directory::Decisions decisions_;
  // These are made once the epoch has begun.
  std::optional<directory::ScopeCoordinator> coordinator_;
  std::optional<LoneFolders> folders_;
};

// Copies on this node, since it started.
struct LifetimeCounters {
  Holding freed;  // with their scope
  Holding expired;
};

// Lifetime: the constructor's arguments must outlive it. What is attached must live until the last
//           call, and be destroyed first.
// Threads:  the reactor thread.
class Lifetimes {
 public:
  // Null: the leader has not answered in time.
  using ListReader = std::function<void(const std::vector<ScopeUses::Use>* totals)>;

  // libobj waits 10 s for an answer.
  static constexpr uint64_t kAnswerNs = 8'000'000'000;

  explicit Lifetimes(NodeParts& parts);
  ~Lifetimes();

  // Call these before the first keep_house(). Without a directory client the node is alone.
  void attach(Storage& storage);
  void attach(directory::DirectoryClient& client);

  // Of a node that is alone. The first call begins to lead, and must follow attach().
  LoneFolders& folders(LoneFolders::Start start = {}) {
    if (!alone_) [[unlikely]]
      begin_alone(start);
    return alone_->folders();
  }

  // Call it on each tick.
  void keep_house();

  // Calls `done` once, from its timer, with the use of each scope in the whole cluster.
  void list(uint64_t now_ns, ListReader done);
  // Calls `done` once, by the deadline.
  void ask_life(ScopeId scope, uint64_t now_ns, uint64_t deadline_ns, ScopeLives::Reader done);
  // Why a request has had no answer, as a sentence.
  std::string why_unanswered() const;

  // 0: the scope has none, or this node does not know the scope.
  uint64_t quota_of(ScopeId scope) const {
    const ScopeTable::Record* const record = table_.find(scope);
    return record != nullptr ? record->quota() : 0;
  }

  // Whether the scope of a copy has ended; another node or a record may have the copy still. Ask
  // before the copy becomes visible. `copy` is a CreateSpec, a Placement or a SpillCopy.
  template <class Copy>
  [[nodiscard]] bool covers(const Copy& copy, CopyArrival arrival) const {
    return copy.attributes && copy.attributes->scope != kNoScope &&
           table_.has_ended(copy.attributes->scope, copy.version, arrival);
  }
  // Deletes this node's covered copy, and counts it as freed with its scope.
  void free_ended(const ObjectId& id, Version version, uint64_t size_bytes) {
    free({.id = id,
          .version = version,
          .bytes = size_bytes,
          .has_expired = false,
          .is_late_put = false});
  }

  ScopeTable& table() { return table_; }
  const ScopeTable& table() const { return table_; }
  ScopeUses& uses() { return uses_; }
  const ScopeUses& uses() const { return uses_; }
  LifetimeIndex& index() { return index_; }
  const LifetimeCounters& counters() const { return counters_; }

  // Writes::remove_put() has ended.
  void on_late_put_removed() {
    removals_--;
    timer_.wake();
  }

 private:
  // The limit for one step. So many take about a millisecond.
  static constexpr uint32_t kFreesMax = 1024;

  struct PendingList {
    uint64_t number;
    uint64_t deadline_ns;
    ListReader done;
  };

  void begin_alone(LoneFolders::Start start);
  void step(uint64_t now_ns);
  void free(const LifetimeIndex::Due& due);
  void answer_lists(uint64_t now_ns);

  NodeParts& parts_;

  Timer timer_;  // shared with all that follow
  ScopeUses uses_{timer_};
  ScopeTable table_;
  LifetimeIndex index_;
  ScopeLives lives_{table_, uses_, parts_.timers};
  std::optional<ClusterScopeLeader> leader_;
  std::optional<OwnScopeLeader> alone_;
  std::vector<PendingList> lists_;   // oldest first
  uint32_t removals_ = 0;            // of puts that other nodes may have too
  bool has_record_expired_ = false;  // since the clock was saved
  LifetimeCounters counters_;
};

}  // namespace obj
