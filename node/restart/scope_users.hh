// SPDX-License-Identifier: Apache-2.0
// node/restart/scope_users.hh -- stores which processes use which scopes, and lets them count as
// users after a stop or a crash, for as long as they live. See docs/internals/restart.md.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>

#include "base/attributes.hh"
#include "base/event_source.hh"
#include "base/reactor.hh"
#include "base/unique_fd.hh"
#include "client/session/hello.hh"
#include "node/base/journal.hh"
#include "node/service/scope_members.hh"
#include "node/session/session_set.hh"

namespace obj {

// A client that has not reconnected is *absent*. It is a member under a session id of its own.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ScopeUsers {
 public:
  // One client of one process.
  struct Identity {
    ObjectId boot{};  // a hash of the machine's boot id and the socket's path
    int32_t pid = 0;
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

    static auto fields(auto& m) { return std::tie(m.user, m.scope); }
  };

  // Only the clients of this socket count, since no others can reconnect.
  ScopeUsers(Journal& journal, ScopeMembers& members, SessionSet& sessions, Reactor& reactor,
             const std::string& socket_path);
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
    std::set<ScopeId> scopes;  // never empty
    UniqueFd process{-1};      // the watched pidfd of an absent user
  };

  Identity identity_of(const Session& session) const;
  User* find(const Identity& identity);
  User* add_absent(const Identity& identity);
  void on_change(SessionId session, ScopeId scope, bool is_member);

  Journal& journal_;
  ScopeMembers& members_;
  SessionSet& sessions_;
  Reactor& reactor_;
  const ObjectId boot_;
  std::map<SessionId, User> users_;
};

}  // namespace obj
