// SPDX-License-Identifier: Apache-2.0
// directory/server/table/directory_state.hh -- the directory: commands in, answers and events out.
// Pure.
//
// Deterministic: the same commands with the same clock and seed give the same answers and events.
// What it promises and why: docs/internals/directory.md.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/result.hh"
#include "base/version_ages.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"
#include "directory/server/decisions.hh"
#include "directory/server/table/object_observer.hh"
#include "directory/server/table/holdings.hh"
#include "directory/server/table/node_registry.hh"

namespace obj {
class MemoryLimit;
}  // namespace obj

namespace obj::directory {

struct DirectoryOptions {
  uint32_t lease_ms = 1000;
  // After the start, nodes get this long to find the way back before they count as absent.
  uint32_t rebuild_grace_ms = 3000;
  // A node whose inventory makes no progress for so long is as good as dead.
  uint32_t inventory_stall_ms = 10'000;
  // Busy nodes miss their lease. Only one that is silent for this long counts as lost.
  uint32_t loss_timeout_ms = 10'000;
  // For how long, and how many, removals are stored for members that are absent.
  uint32_t tombstone_retention_s = 7 * 24 * 3600;
  uint32_t tombstones_max = 1'000'000;
  uint32_t nodes_max = 16'384;
  uint32_t members_max = 1 << 16;  // former ones included
  uint32_t objects_max = ObjectMap::kRecordsMax;
  uint32_t missing_objects_max = 1 << 22;
  uint32_t subscriptions_per_peer_max = kSubscriptionsMax;
  // The nodes' usual object_chunk_size. It decides which objects get a tree, and of what shape.
  uint32_t chunk_bytes = kBroadcastBytesMin / BroadcastTree::kChunksMin;
  MemoryLimit* memory_limit = nullptr;  // of the process; null: there is none
  // Reads a monotonic clock, by which the directory measures its own work. Null: it takes no time.
  uint64_t (*work_clock)() = nullptr;

  uint64_t work_clock_ns() const { return work_clock != nullptr ? work_clock() : 0; }
};

// What a node learns when it registers.
struct Registration {
  uint64_t applied_sequence;  // its last report that counts
  bool inventory_needed;      // begin_inventory() must come before any report
  Version accepted = 0;
};

// What a batch of reports led to, summed over its slices.
struct ReportOutcome {
  uint32_t refused = 0;
};

struct DirectoryCounts {
  uint32_t nodes_alive;
  uint32_t objects;  // and ids that are only subscribed to
  uint32_t subscriptions;
  uint64_t retired_copies;  // that wait for the sweep
  uint64_t bytes;           // of memory for objects, copies and subscriptions
  bool rebuilding;
};

// Errors of commands mean that the peer broke the protocol or is out of date: hang up on it.
//
// Lifetime: `listener` and `store` must outlive it.  Threads: the reactor thread.
class DirectoryState {
 public:
  // `seed`: random and secret. Without a `store`, the decisions are in memory only.
  DirectoryState(const DirectoryOptions& options, uint64_t seed, uint64_t now_ns,
                 DirectoryListener& listener, DecisionStore* store = nullptr);

  // Time passes; commands happen at the last time told. Ends leases. Call it at least every
  // lease_ms / 4: a gap of half a lease means that we stood still, and all leases are extended by
  // it. True: an epoch has begun or ended.
  bool advance(uint64_t now_ns);
  // Work that was put off (copies of dead nodes, snapshots), about `work_max` records or events.
  // Returns the work done; 0: nothing is left.
  uint32_t step(uint32_t work_max);

  // ---- nodes -----------------------------------------------------------------------------------
  // kStale: a later life has registered. kExists: another life may still be running. kLimit: too
  // many nodes. kInvalid: this connection has registered before. An earlier connection of the node
  // is expelled. wire::Register describes the last three arguments.
  Result<Registration> register_node(PeerId peer, const NodeInfo& info, bool is_first = true,
                                     const std::string& release = {}, Version accepted = 0);
  // These four: kStale: the connection's node is registered elsewhere or expired, or never was.
  Result<void> heartbeat(PeerId peer, const NodeLoad& load);
  Result<void> begin_inventory(PeerId peer, uint64_t sequence);
  Result<void> end_inventory(PeerId peer, uint64_t sequence);
  // Applies reports[from...] until about `work_max` changes were told; returns how many of
  // `reports` are done in all. Call it again with that as `from` until it is all of them;
  // `sequence` counts then. One that was applied before is done at once. kInvalid: a gap, or no
  // inventory was begun.
  Result<size_t> report(PeerId peer, uint64_t sequence, std::span<const CopyReport> reports,
                        size_t from, uint32_t work_max, ReportOutcome& outcome);

  // ---- anybody ---------------------------------------------------------------------------------
  uint32_t objects() const { return holdings_.objects(); }
  // False: reports of objects that the table does not have are refused.
  void set_takes_objects(bool takes) {
    holdings_.set_objects_max(takes ? options().objects_max : 0);
  }

  // answers[i] for ids[i]. REQUIRES: answers.size() >= ids.size().
  void lookup(std::span<const ObjectId> ids, std::span<Answer> answers);
  // What is known comes as events before this returns. kLimit.
  Result<void> subscribe(PeerId peer, std::span<const ObjectId> ids);
  void unsubscribe(PeerId peer, std::span<const ObjectId> ids);
  // Hides the copies that the tombstone covers, and orders them deleted. WriteService does the
  // rest. See Holdings::free() for `asker` and the result.
  uint32_t delete_up_to(const Tombstone& tombstone, std::optional<PeerId> asker = std::nullopt);
  // Tells only the observers.
  void tell_of_delete(const Tombstone& tombstone);
  // Hears of each delete, perhaps several times. It must not use the table.
  void add_delete_observer(std::function<void(const Tombstone&)> observer) {
    delete_observers_.push_back(std::move(observer));
  }
  // Services query and observe it. Reports, subscriptions and deletes go through this class.
  Holdings& holdings() { return holdings_; }
  const Holdings& holdings() const { return holdings_; }
  Decisions& decisions() { return decisions_; }
  const Decisions& decisions() const { return decisions_; }
  StoreHistory& history() { return history_; }
  Members& members() { return members_; }
  const Members& members() const { return members_; }
  Removals& removals() { return removals_; }
  // It holds the lease, and etcd has elected it or a node lists it first.
  bool is_leading() const {
    return decisions_.epoch() && (is_listed_first_ || decisions_.store().is_elected());
  }
  // Some member may hold objects that it has not reported, and is not lost yet.
  void set_awaits_members(bool awaits);
  // The decision store names all nodes that may hold objects, so no answer waits for the grace.
  void set_knows_members(bool knows);
  // Nodes of an earlier store may hold objects too, and get this long to join.
  void await_strangers(uint64_t wait_ns);
  bool awaits_strangers() const { return now_ns_ < strangers_until_ns_; }
  // The node is an absent member whose copies the leader knows, or is that no longer.
  void set_known_absentee(NodeId id, bool is_known);
  // The node has announced a restart. If its lease ends within kRestartNsMax, it stays alive for
  // the rest of that time, and its next incarnation inherits its copies.
  void expect_restart(NodeId id);
  static constexpr uint64_t kRestartNsMax = 30'000'000'000;
  // What is left of that time.
  uint64_t restart_ns_left(NodeId id) const;
  // The table shows the copies of such a node, although it may have died.
  bool is_any_restarting() const { return !restarting_.empty(); }
  // Hangs up on the node, if it is connected.
  void expel(NodeId id, const char* why);
  // Takes a dead node off the list. False: it is alive or unknown.
  bool forget_node(NodeId id) { return nodes_.forget(id); }
  // Its lease has not expired.
  bool is_alive(NodeId id) const;
  uint32_t nodes_alive() const { return nodes_.alive(); }
  // See Holdings. It may notify observers.
  Located describe(const ObjectId& id) { return holdings_.describe(id); }
  // Copies of dead nodes wait for the sweep.
  bool has_retired_copies() const { return holdings_.tenures().retired_copies() > 0; }
  // The node is alive, and has told what it holds.
  bool has_reported(NodeId id) const {
    const NodeEntry* const node = nodes_.find(id);
    return node != nullptr && node->stage == NodeStage::kComplete;
  }
  // The nodes that subscribe to the id's locations.
  std::vector<NodeId> subscribers_of(const ObjectId& id);
  NodeAnswer node(NodeId id) const;
  // The node with the next larger id; nothing: there is none.
  std::optional<NodeAnswer> next_node(NodeId after) const;

  // The connection is gone: its subscriptions end, its node lives on until its lease ends.
  void peer_gone(PeerId peer);

  // Some node has yet to report its copies. Holdings::may_miss() says whether that concerns an id.
  bool rebuilding() const {
    return is_in_grace() || awaits_strangers() || nodes_.incomplete() > 0 || awaits_members_;
  }
  // Live nodes may still be finding their way back.
  bool is_in_grace() const { return now_ns_ < grace_until_ns_; }
  // It leads, hears at least half of the members, and every node that is not lost has had the time
  // to report. Decisions that cannot be undone wait for this.
  bool is_settled() const {
    return is_leading() && members_.hears_half() && !rebuilding() && now_ns_ >= settled_ns_ &&
           nodes_.alive() > 0;
  }
  // The directory is settled, and has not heard from the node for loss_timeout_ms, or ever.
  bool is_lost(NodeId id) const;
  // Renews the lease of the peer's node, as a heartbeat or a report does.
  void hear(PeerId peer) { (void)reporting_node(peer); }
  // A node reports to all directories and queries one. It reconnects when it stops querying.
  void set_querying(NodeId id);
  bool is_querying(NodeId id) const;
  // Nothing: the node is not connected.
  std::optional<PeerId> peer_of(NodeId id) const;
  const DirectoryOptions& options() const { return options_; }
  uint64_t now_ns() const { return now_ns_; }
  VersionClock& clock() { return clock_; }
  // Call it with the clock of each message.
  void observe(Version clock) {
    // Ages begin with a node's clock, since this machine's may have stepped before the start.
    if (!ages_.is_started() && clock <= VersionClock::kObservedMax)
      ages_.resume(ages_from_ = clock, now_ns_);
    clock_.observe(clock);
  }
  // Whether that much time has passed since the version was stamped.
  bool has_expired(Version stamped, uint64_t ttl_ms) {
    ages_.read(clock_.now(), now_ns_);
    return ttl_ms != 0 && ages_.age_ns(stamped) / 1'000'000 >= ttl_ms;
  }
  DirectoryCounts counts() const;

 private:
  Result<NodeEntry*> reporting_node(PeerId peer);
  void renew(NodeEntry& node);
  void expect_inventory(NodeEntry& node);
  void expire(NodeEntry& node);
  void start_life(NodeEntry& node, const NodeInfo& info);
  void end_life(NodeEntry& node);
  void set_tenure_peer(NodeEntry& node);
  void expel(NodeEntry& node, const char* why);
  void disconnect(NodeEntry& node);
  void forget_long_dead();
  void note_rebuilt();
  NodeAnswer answer_of(const NodeEntry& node) const;

  // Fixed after construction.
  DirectoryOptions options_;
  uint64_t grace_until_ns_;
  DirectoryListener& listener_;

  uint64_t now_ns_;
  uint64_t settled_ns_;
  uint64_t forget_ns_ = 0;
  VersionClock clock_;
  VersionAges ages_;
  Version ages_from_ = VersionClock::kObservedMax;
  MemoryDecisionStore own_store_;
  Decisions decisions_;
  StoreHistory history_{decisions_};
  bool is_listed_first_ = false;
  bool awaits_members_ = false;
  bool knows_members_ = false;
  uint64_t strangers_until_ns_ = 0;
  Members members_;
  Removals removals_;
  NodeRegistry nodes_;
  Holdings holdings_;
  std::vector<std::function<void(const Tombstone&)>> delete_observers_;
  std::vector<NodeId> restarting_;   // the last one still is; others may have ended
  std::vector<NodeEntry*> expired_;  // scratch of advance()
};

}  // namespace obj::directory
