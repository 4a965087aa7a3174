// SPDX-License-Identifier: Apache-2.0
// tools/objrun/job_scope.hh -- the scope that owns a job's objects.
#pragma once

#include <string>

#include "tools/job_store.hh"
#include "tools/objrun/launch.hh"
#include "tools/outcome.hh"

namespace objrun {

using objtool::kOwnStoreScope;

// The user has set OBJD_SCOPE to the empty text.
bool is_scope_declined();

// Makes kOwnStoreScope a lasting scope, so that it ends with the store and no earlier.
Outcome<void> create_own_store_scope(const std::string& socket);

// Starts a process that is a member of the scope until this one ends, also after an exec and after
// a restart of the daemon. It is no child of this one. `socket`: as for obj_open(). Returns `name`.
Outcome<std::string> hold_scope_until_exit(const char* socket, const std::string& name);

// The same until the launch's agent ends, with one process for all its ranks. Returns the `name` of
// the agent's first attempt. Later ones are held too, since hosts that are new in them use those.
Outcome<std::string> hold_scope_for_agent(const char* socket, const std::string& name,
                                          const Launch& launch);

// Names a scope that objrun has chosen, and not the user. Python's Refs stay out of such a scope.
void export_chosen_scope(const std::string& name);

}  // namespace objrun
