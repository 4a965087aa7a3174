// SPDX-License-Identifier: Apache-2.0
// tools/objrun/job_scope.hh -- the scope that owns a job's objects.
#pragma once

#include <string>

#include "tools/outcome.hh"

namespace objrun {

// The scope of a job that has its own store.
inline constexpr const char* kOwnStoreScope = "job";

// The user has set OBJD_SCOPE to the empty text.
bool is_scope_declined();

// Makes kOwnStoreScope a lasting scope, so that it ends with the store and no earlier.
Outcome<void> create_own_store_scope(const std::string& socket);

// Starts a process that is a member of the scope until this one ends, also after an exec and after
// a restart of the daemon. It is no child of this one. `socket`: as for obj_open().
Outcome<void> hold_scope_until_exit(const char* socket, const std::string& name);

}  // namespace objrun
