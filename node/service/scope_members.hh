// SPDX-License-Identifier: Apache-2.0
// node/service/scope_members.hh -- opens, closes and ends scopes for clients, and knows which
// session is a member of which scope.
//
// An open or an end takes three steps:
//
//   1. Sync with the directories, so that this node's record and version clock are current.
//   2. Stamp the change, and wait until the directories have it. A change by hand also waits for
//   all
//      connected nodes.
//   3. For a change by hand, wait for the journal.
//
// An open that an end has overtaken meanwhile starts again, and so starts the scope afresh.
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

#include "node/scope/lifetimes.hh"
#include "node/service/operation.hh"
#include "node/service/service_context.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class ScopeMembers {
 public:
  enum class Membership : uint8_t { kNone, kMember, kEnded };

  // `on_ended` hears of each member whose scope has ended under it.
  ScopeMembers(ServiceContext& context, Lifetimes& lifetimes, uint64_t default_grace_ms,
               std::function<void(SessionId, ScopeId)> on_ended);

  // These three answer the request.
  void open(RequestId request, const op::OpenScope& open);
  void close(RequestId request, ScopeId scope);
  void end(RequestId request, ScopeId scope);

  // Makes the session a member if that needs no directory: the node has another member, or the
  // scope is lasting.
  Membership join_at_once(SessionId session, ScopeId scope);
  // Opens the scope for a put. Calls `then` on success, and answers the request on failure.
  void join(RequestId request, const std::string& name, std::function<void()> then);

  // Does not answer. False: `request` does not wait here.
  bool cancel(RequestId request);
  void end_session(SessionId session);

  bool is_idle() const { return changes_.empty(); }
  void advance();
  uint64_t next_deadline_ns() const;

  // "scope NAME", for messages.
  std::string describe(ScopeId scope) const;

 private:
  struct Change {
    enum class Stage : uint8_t { kSyncing, kSpreading, kStoring };

    bool is_by_hand() const {
      return is_end || open.grace_ms || open.is_lasting || open.quota_bytes;
    }

    RequestId request;
    ScopeId scope;
    bool is_end = false;
    op::OpenScope open{};
    std::function<void()> then{};  // empty: answer
    Stage stage = Stage::kSyncing;
    ScopeTable::Ticket ticket = 0;
    Version version = 0;
    uint64_t deadline_ns = 0;
    // The journal's answer: empty, or why it failed. The journal may outlive the change.
    std::shared_ptr<std::optional<std::string>> stored{};
  };

  void begin(Change change);
  // These return true when the change is over.
  bool advance(Change& change);
  bool stamp(Change& change);
  bool finish(Change& change);
  bool fail(const Change& change, session::Outcome outcome, const std::string& why);
  ScopeTable::Record opened_record(const Change& change) const;
  template <class Predicate>
  size_t drop_changes(Predicate is_dropped);

  void add(SessionId session, ScopeId scope, Version joined);
  void remove(SessionId session, ScopeId scope);
  void on_record(const ScopeTable::Record& record);

  ServiceContext& context_;
  Lifetimes& lifetimes_;
  ScopeTable& table_;
  const uint64_t default_grace_ms_;
  const std::function<void(SessionId, ScopeId)> on_ended_;

  std::list<Change> changes_;  // oldest first
  // The version at which each member joined. An end at or after it ends the membership.
  std::map<ScopeId, std::map<SessionId, Version>> members_;
  std::set<std::pair<SessionId, ScopeId>> ended_;
};

}  // namespace obj
