// SPDX-License-Identifier: Apache-2.0
// directory/server/scope_coordinator.hh -- passes scope records on to all nodes, and ends the
// scopes whose members are gone. Pure.
//
//            last member gone       grace period over       no node objects
//   Held ----------------------> Idle -----------------> Due ----------------> Ended
//     ^---------------------------'-----------------------'
//                        a member appears
//
// A directory runs it for its cluster, and a node that is alone for itself. See
// docs/internals/scopes.md.
#pragma once

#include <cstdint>
#include <map>

#include "base/clock.hh"
#include "base/version_clock.hh"
#include "directory/location.hh"
#include "directory/scope_message.hh"

namespace obj::directory {

// The nodes, as the coordinator needs them. The questions are those of DirectoryState.
class ScopeNodes {
 public:
  virtual ~ScopeNodes() = default;

  virtual void send_to(NodeId node, const ScopeMessage& message) = 0;
  virtual bool is_reachable(NodeId node) const = 0;
  virtual bool is_lost(NodeId node) const = 0;
  virtual bool is_rebuilding() const = 0;
  virtual bool is_settled() const = 0;
  // False: the answers above never change, so the coordinator need not poll them.
  virtual bool can_lose_nodes() const = 0;
};

// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class ScopeCoordinator {
 public:
  ScopeCoordinator(ScopeNodes& nodes, VersionClock& clock) : cluster_(nodes), clock_(clock) {}

  // The node will report all its records and uses again.
  void on_connected(NodeId node);
  void on_message(NodeId from, const ScopeMessage& message);
  // What lost nodes have left on shared storage. It replaces the last such call.
  void set_orphans(const std::map<ScopeId, ScopeUse>& uses);

  // Decides, and sends what has accumulated.
  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const { return has_mail_ ? 0 : review_at_ns_; }

  // Null: the scope has no record.
  const ScopeRecord* find(ScopeId id) const;

 private:
  // Reviews visit every scope, so changes are gathered for this long.
  static constexpr uint64_t kReviewDelayNs = 20'000'000;
  // How often a review is repeated while it waits for the directory's state to change.
  static constexpr uint64_t kPollNs = 250'000'000;
  static constexpr uint64_t kVoteAgainNs = 1'000'000'000;

  // A request of a node that is answered when all connected nodes have passed the barrier.
  struct Request {
    uint64_t ticket = 0;  // 0: none
    uint64_t barrier = 0;
  };
  struct Node {
    uint64_t acknowledged = 0;
    Request flush;
    Request list;
    ScopeMessage mail;
  };
  // Asks all nodes whether a due scope may end.
  struct Vote {
    uint64_t barrier = 0;  // 0: none is running
    Version version = 0;   // of the end
    bool is_vetoed = false;
    uint64_t next_ns = 0;
  };
  struct Scope {
    ScopeUse total() const;

    ScopeRecord record;  // its id is kNoScope while only objects are known
    std::map<NodeId, ScopeUse> uses;
    uint64_t idle_since_ns = kForeverNs;  // kForeverNs: the next review starts the grace period
    bool is_due = false;
    Vote vote;
  };

  void take(const ScopeRecord& record);
  void take(NodeId from, const ScopeUse& use, bool is_new_node);
  void forget_uses(NodeId node);
  void restart_grace(Scope& scope);
  void set_due(Scope& scope, bool is_due);

  void review(uint64_t now_ns);
  void forget_lost_nodes(uint64_t now_ns);
  bool review(Scope& scope, uint64_t now_ns, uint64_t passed_barrier);
  void hold_vote(Scope& scope, uint64_t now_ns, uint64_t passed_barrier);
  void review_by(uint64_t at_ns);

  uint64_t start_barrier();
  uint64_t passed_barrier(bool only_connected) const;
  void answer_requests();
  ScopeMessage& mail_to(Node& node);
  void send_mail();

  ScopeNodes& cluster_;
  VersionClock& clock_;

  std::map<NodeId, Node> nodes_;  // all that are not lost
  std::map<ScopeId, Scope> scopes_;
  uint64_t barrier_ = 0;
  bool is_barrier_unsent_ = false;
  bool has_mail_ = false;
  bool has_requests_ = false;
  bool was_settled_ = false;
  bool has_orphans_ = false;
  uint64_t now_ns_ = 0;  // of the last step()
  uint64_t review_at_ns_ = kForeverNs;
};

}  // namespace obj::directory
