// SPDX-License-Identifier: Apache-2.0
// node/scope/scope_members.hh -- opens, closes and ends scopes for clients, and knows which
// session is a member of which scope.
//
// An open that an end has overtaken is asked again, and so starts the scope afresh.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/scope/lifetimes.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class ScopeMembers {
 public:
  enum class Membership : uint8_t { kNone, kMember, kEnded };

  // `on_ended` hears of each scope that has ended.
  ScopeMembers(NodeParts& parts, uint64_t default_grace_ms, std::function<void(ScopeId)> on_ended);

  // These three answer the request.
  void open(RequestId request, const op::OpenScope& open, const Access& access);
  void close(RequestId request, ScopeId scope);
  void end(RequestId request, ScopeId scope, const Access& access);

  // Makes the session a member if that needs no leader: the node has another member, or the
  // scope is lasting.
  Membership join_at_once(SessionId session, ScopeId scope);
  // Opens the scope for a put. Calls `then` on success, and answers the request on failure.
  void join(RequestId request, const std::string& name, UserId user, std::function<void()> then);

  // Sends no answer. It returns false if `request` does not wait here.
  bool cancel(RequestId request);
  void end_session(SessionId session);

  // Makes it a member at once, because it was one before a restart.
  void add(SessionId session, ScopeId scope);
  void remove(SessionId session, ScopeId scope);
  // As add(), for a session whose scope has ended under it.
  void add_ended(SessionId session, ScopeId scope) { ended_.insert({session, scope}); }
  const std::map<ScopeId, std::set<SessionId>>& members() const { return members_; }
  const std::set<std::pair<SessionId, ScopeId>>& ended() const { return ended_; }
  // Hears of each member that comes or goes.
  using Observer = std::function<void(SessionId session, ScopeId scope, bool is_member)>;
  void set_observer(Observer observer) { observer_ = std::move(observer); }

  // "scope NAME", for messages.
  std::string describe(ScopeId scope) const;

 private:
  struct Change {
    RequestId request;
    ScopeTable::Request asked;
    std::function<void()> then{};  // empty: answer
    uint64_t number = 0;           // in the table
    uint64_t deadline_ns = 0;
    // The journal's answer: empty, or why it failed. The journal may outlive the change.
    std::shared_ptr<std::optional<std::string>> stored{};
  };

  void begin(Change change);
  void advance();
  ScopeTable::Request opening(const op::OpenScope& open, const Access& access) const;
  Attempt attempt_of(const Change& change) const;
  // These return true when the change is over.
  bool advance(Change& change);
  bool finish_open(Change& change, Version answer);
  bool fail(const Change& change, const std::string& why);
  template <class Predicate>
  size_t drop_changes(Predicate is_dropped);

  void end_members(ScopeId scope);

  NodeParts& parts_;
  ScopeTable& table_;
  const uint64_t default_grace_ms_;
  const std::function<void(ScopeId)> on_ended_;
  Observer observer_;  // may be empty

  std::list<Change> changes_;  // oldest first
  std::map<ScopeId, std::set<SessionId>> members_;
  std::set<std::pair<SessionId, ScopeId>> ended_;
  Timer timer_{parts_.timers, [this](uint64_t) { advance(); }};
};

}  // namespace obj
