// SPDX-License-Identifier: Apache-2.0
// directory/server/scope_coordinator.hh -- decides when scopes begin and end, for one epoch. Pure.
//
// The leader runs it for its cluster, and a node that is alone for itself. See
// docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/version_clock.hh"
#include "directory/location.hh"
#include "directory/scope_message.hh"
#include "directory/server/decisions.hh"
#include "directory/topic.hh"

namespace obj::directory {

// The nodes, as the coordinator needs them.
class ScopeNodes {
 public:
  virtual ~ScopeNodes() = default;

  virtual void send_to(NodeId node, std::span<const std::byte> batch) = 0;
  virtual bool hears_majority() const = 0;
  virtual bool is_rebuilding() const = 0;
  virtual bool is_lost(NodeId node) const = 0;
  // A member that has not heard of the scope's end may still serve its objects.
  virtual bool has_silent_holder(ScopeId /*scope*/) const { return false; }
};

// Lifetime: the constructor's references must outlive it, and so must the epoch of `decisions`.
// Threads:  the reactor thread.
class ScopeCoordinator {
 public:
  struct Options {
    std::vector<NodeId> members{};  // as the epoch found them
    uint64_t loss_timeout_ns = 0;
    // A longer gap between two calls means that the process stood still, and does not count.
    uint64_t gap_max_ns = kForeverNs;
  };

  // Loads the table of scopes.
  ScopeCoordinator(ScopeNodes& nodes, Decisions& decisions, VersionClock& clock,
                   const Options& options);

  // Sends the ends that the node is owed before it returns.
  void on_connected(const NodeRef& node);
  // The node counts as silent only after `excused_ns`.
  void on_disconnected(NodeId id, uint64_t excused_ns = 0);
  void on_member_removed(NodeId id);
  // False: the batch is malformed.
  bool on_message(NodeId from, std::span<const std::byte> batch);
  // What lost nodes have left on shared storage. It replaces the last such call.
  void set_orphans(std::map<ScopeId, ScopeUse> uses);

  // Decides, and announces what is stored.
  void step();
  uint64_t next_deadline_ns() const;

  // Whether an end that is owed, kept or recent has freed the scope's put of that version.
  bool has_freed(ScopeId scope, Version put) const;

  // Null: the scope has ended, or never began.
  const ScopeRecord* find(ScopeId id) const {
    const auto found = scopes_.find(id);
    return found != scopes_.end() && found->second.record ? &*found->second.record : nullptr;
  }
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& [id, scope] : scopes_) {
      if (scope.record) visit(*scope.record);
    }
  }
  // For the scopes of files, which the leader itself keeps and ends. Both ignore a scope that has
  // ended. The first returns the store's change, or 0.
  uint64_t set_lasting(ScopeId id, bool is_lasting);
  void end(ScopeId id);

 private:
  static constexpr uint64_t kSecondNs = 1'000'000'000;
  // A scope that waits for a silent node is looked at this often at most.
  static constexpr uint64_t kPollNs = kSecondNs / 4;
  // has_freed() knows an end for this long after the last node has acknowledged it.
  static constexpr uint64_t kRecentNs = 60 * kSecondNs;
  // ScopeEnd::kept_until. A scope that a node reports later ends again, unless it is lasting.
  static constexpr uint64_t kKeptNs = 600 * kSecondNs;
  static constexpr uint64_t kLastingKeptNs = kSecondNs * 30 * 24 * 3600;
  // Of one step, and of one page for a new connection: a few milliseconds, and at most 1.5 MB.
  static constexpr size_t kScopesAtOnce = 4096;
  // The number of the announcement that stands for all that earlier epochs have announced.
  static constexpr uint64_t kEarlierEpochs = 1;

  using EndKey = std::pair<ScopeId, Version>;

  struct Node {
    bool is_connected = false;
    bool is_inherited = false;  // a member whose uses this epoch does not know yet
    bool is_new = false;        // a process that is making its first report in this epoch
    uint64_t incarnation = 0;
    uint64_t silent_since_ns = 0;           // of majority_ns_
    uint64_t heard_until = kEarlierEpochs;  // the last announcement before it disconnected
    uint64_t flushed = 0;                   // its last ScopeFlush
    std::optional<ScopeId> next_page{};     // it has yet to get the records after this id
    std::set<ScopeId> used{};               // Scope::uses has an entry for it
    std::set<ScopeId> unconfirmed{};        // those that it has not reported on this connection
    std::set<ScopeId> blocked{};            // these wait for its flush
    std::set<EndKey> owed{};
    TopicBatch<ScopeMessage> mail{};
  };
  struct Scope {
    // A node that has had this announcement may know the scope.
    uint64_t known_from() const { return record && !record->is_adopted ? first : 0; }

    std::optional<ScopeRecord> record{};  // nothing: only nodes' uses are known
    std::map<NodeId, ScopeUse> uses{};
    uint64_t first = 0;  // the announcement of this life
    // A node that has not flushed this announcement may use the scope without having said so.
    uint64_t doubted = 0;
    uint64_t idle_since_ns = 0;
    uint64_t review_ns = kForeverNs;  // its entry in timers_
  };
  struct End {
    ScopeEnd end;
    uint64_t known_from = 0;
    bool is_announced = false;
    size_t debts = 0;  // it is stored while there are any; ScopeEnd::kept_until counts as one
  };
  struct Announcement {
    uint64_t change;  // it is sent when this is stored
    NodeId to;        // kNoNode: all
    ScopeMessage message;
  };
  // It is sent when all connected nodes have flushed.
  struct WaitingAnswer {
    NodeId to;
    ScopeAnswer answer;
    bool is_list;
    uint64_t flush;  // 0: the directory is still rebuilding
    ScopeId ended = kNoScope;
  };

  void advance();
  static bool may_know(const Node& node, uint64_t announcement) {
    return node.is_connected || node.heard_until >= announcement;
  }

  void take(NodeId from, const ScopeHello& hello);
  void take(NodeId from, const ScopeRecord& record);
  void take(NodeId from, const ScopeEnd& end);
  void take(NodeId from, const ScopeUse& use);
  void take(NodeId from, const ScopeRequest& request);
  void take(NodeId from, const ScopeFlush& flush);
  void take(NodeId from, const ScopeEndAck& ack);
  void take(NodeId from, const ScopeLife& question);
  bool may_have_member(ScopeId id) const;
  template <class Other>
  void take(NodeId /*from*/, const Other& /*message*/) {}  // it is for nodes
  void open(NodeId from, const ScopeRequest& request);
  ScopeEnd end_of(const ScopeRecord& record);
  void end_by_hand(NodeId from, const ScopeRequest& request);

  void store(Scope& scope, const ScopeRecord& record);
  void store(const ScopeEnd& end);
  void forget_if_unused(ScopeId id);
  static void owe(Node& node, End& end);
  void pay(const EndKey& key);
  void expire_ends();

  void restart_grace(ScopeId id);
  void review_at(ScopeId id, uint64_t at_ns);
  void review(ScopeId id);
  uint64_t wait_for_users(ScopeId id, const Scope& scope);
  uint64_t until_lapse_ns(const Node& node, uint64_t grace_ns) const;

  uint64_t post(NodeId to, ScopeMessage message);
  uint64_t post_flush();
  void announce_stored();
  void announce(const Announcement& announcement);
  void announce(End& end);
  void send_store_error();
  void send_owed(NodeId id);
  void send_record(NodeId to, const Scope& scope);
  void send_page(NodeId id);
  void answer_waiting();
  void send_totals(NodeId to);
  void mail(NodeId to, const ScopeMessage& message);
  void send_mail();

  ScopeNodes& cluster_;
  Decisions& decisions_;
  VersionClock& clock_;
  const uint64_t store_;
  const uint64_t loss_timeout_ns_;
  const uint64_t gap_max_ns_;

  // Two clocks that start with the epoch. All times above are of the first, unless they say so.
  uint64_t awake_ns_ = 0;             // runs while this process does
  uint64_t majority_ns_ = 0;          // runs while it also hears more than half of the members
  uint64_t advanced_ns_;              // the monotonic time of the last advance()
  uint64_t inherited_report_ns_ = 0;  // when the last inherited member reported

  std::map<NodeId, Node> nodes_;
  std::map<ScopeId, Scope> scopes_;
  std::set<std::pair<uint64_t, ScopeId>> timers_;
  std::map<ScopeId, ScopeUse> orphans_;
  std::map<EndKey, End> ends_;
  std::set<std::pair<Version, EndKey>> kept_;
  std::deque<std::pair<uint64_t, EndKey>> recent_;

  uint64_t last_change_ = 0;
  uint64_t store_error_at_ns_ = 0;
  uint64_t announce_at_ns_ = 0;
  uint64_t announced_ = kEarlierEpochs;  // the outbox has the numbers that follow
  std::deque<Announcement> outbox_;
  std::vector<WaitingAnswer> waiting_;
  std::vector<NodeId> with_mail_;
};

}  // namespace obj::directory
