// SPDX-License-Identifier: Apache-2.0
// client/api/open_scopes.hh -- the scopes that a client has joined, as later daemons can see them.
// See "Users of scopes" in docs/internals/restart.md.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "base/attributes.hh"
#include "client/session/hello.hh"

namespace obj {
class ScopeLocks;
}  // namespace obj

namespace obj::client {

// All sessions of a client share one.
//
// Threads: any, except for destruction. A forked child may call only leave_in_child().
class OpenScopes {
 public:
  OpenScopes(const session::ClientName& name, std::string socket_path);
  ~OpenScopes();
  OpenScopes(const OpenScopes&) = delete;
  OpenScopes& operator=(const OpenScopes&) = delete;

  // Call it before each request that may make the client a member.
  void add(ScopeId scope) {
    // Acquire; pairs with the release in hold(), which follows the lock.
    if (last_added_.load(std::memory_order_acquire) != scope) hold(scope);
  }
  void remove(ScopeId scope);
  void leave_in_child();

  // The path is valid from any working directory.
  [[nodiscard]] const std::string& socket_path() const { return socket_path_; }

 private:
  void hold(ScopeId scope);

  const session::ClientName name_;
  const std::string socket_path_;
  std::atomic<ScopeId> last_added_ = kNoScope;  // stored under mutex_
  std::mutex mutex_;
  // Guarded by mutex_.
  std::set<ScopeId> scopes_;
  std::unique_ptr<ScopeLocks> locks_;  // from the first scope on
};

}  // namespace obj::client
