// SPDX-License-Identifier: Apache-2.0
#include "client/api/open_scopes.hh"

#include <sys/un.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "base/os/scope_locks.hh"

namespace obj::client {
namespace {

// The program may change its directory later.
std::string lasting_path(std::string path) {
  std::error_code error;
  std::string absolute = std::filesystem::absolute(path, error);
  if (error || absolute.size() >= sizeof(sockaddr_un::sun_path)) return path;
  return absolute;
}

}  // namespace

OpenScopes::OpenScopes(const session::ClientName& name, std::string socket_path)
    : name_(name), socket_path_(lasting_path(std::move(socket_path))) {}

OpenScopes::~OpenScopes() {
  if (locks_) locks_->release_all();
}

void OpenScopes::hold(ScopeId scope) {
  const std::lock_guard lock(mutex_);
  if (!locks_) locks_ = std::make_unique<ScopeLocks>(socket_path_);
  if (scopes_.insert(scope).second) {
    locks_->hold(ScopeLocks::byte_of(name_.incarnation, name_.session_id, scope));
  }
  last_added_.store(scope, std::memory_order_release);
}

void OpenScopes::remove(ScopeId scope) {
  const std::lock_guard lock(mutex_);
  if (scopes_.erase(scope) == 0) return;
  last_added_.store(kNoScope, std::memory_order_relaxed);
  locks_->release(ScopeLocks::byte_of(name_.incarnation, name_.session_id, scope));
}

// The locks belong to the parent, so the child only closes the descriptor.
void OpenScopes::leave_in_child() { locks_.reset(); }

}  // namespace obj::client
