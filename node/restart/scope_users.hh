// SPDX-License-Identifier: Apache-2.0
// node/restart/scope_users.hh -- stores which clients use which scopes, and lets them count as
// users after a stop or a crash, until they close or end. See docs/internals/restart.md.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "base/attributes.hh"
#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/os/scope_locks.hh"
#include "base/os/unique_fd.hh"
#include "client/session/hello.hh"
#include "node/scope/scope_members.hh"
#include "node/session/session_set.hh"
#include "spill/journal/journal.hh"

namespace obj {

// A client that has not reconnected is *absent*. It is a member under a session id of its own.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ScopeUsers {
 public:
  // One client of one process.
  struct Identity {
    ObjectId boot{};           // a hash of the machine's boot id and the socket's path
    int32_t pid = 0;           // 0: it is outside this PID namespace
    uint64_t start_ticks = 0;  // of the process; 0: /proc hides it
    uint64_t incarnation = 0;  // these two: session::ClientName
    uint64_t session_id = 0;

    static auto fields(auto& m) {
      return std::tie(m.boot, m.pid, m.start_ticks, m.incarnation, m.session_id);
    }
    friend bool operator==(const Identity&, const Identity&) = default;
  };
  // An entry of JournalTable::kScopeUsers.
  struct Record {
    Identity user{};
    ScopeId scope = kNoScope;
    uint64_t folder = 0;  // the inode on which the client holds its lock; 0: objd sees none

    static auto fields(auto& m) { return std::tie(m.user, m.scope, m.folder); }
  };

  // Only the clients of this socket count, since no others can reconnect.
  ScopeUsers(Journal& journal, ScopeMembers& members, SessionSet& sessions, Reactor& reactor,
             TimerQueue& timers, const std::string& socket_path);
  ~ScopeUsers();
  ScopeUsers(const ScopeUsers&) = delete;
  ScopeUsers& operator=(const ScopeUsers&) = delete;

  // Reads the journal. Call it once, after the sessions of a handover have joined their scopes.
  void load();
  // The session belongs to a client that has reconnected, and takes over its scopes.
  void resume(Session& session, const session::ClientName& name);

 private:
  struct User final : FdHandler {
    User(ScopeUsers& of, SessionId as, const Identity& who) : owner(of), id(as), identity(who) {}
    // It destroys this.
    void on_ready() override { owner.members_.end_session(id); }

    ScopeUsers& owner;
    const SessionId id;
    const Identity identity;
    std::map<ScopeId, uint64_t> scopes;  // with Record::folder; never empty
    bool is_absent = false;
    UniqueFd process{-1};  // the watched pidfd of an absent user, if it can be had
  };

  Identity identity_of(const Session& session) const;
  User* find(const Identity& identity);
  User* add_absent(const Identity& identity);
  bool is_locked(const Identity& identity, ScopeId scope) const;
  bool may_count(const Record& record) const;
  void drop_closed();
  void on_change(SessionId session, ScopeId scope, bool is_member);

  Journal& journal_;
  ScopeMembers& members_;
  SessionSet& sessions_;
  Reactor& reactor_;
  const ObjectId boot_;
  const ScopeLocks locks_;
  std::map<SessionId, User> users_;
  Timer timer_;
};

}  // namespace obj
