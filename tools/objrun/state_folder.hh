// SPDX-License-Identifier: Apache-2.0
// tools/objrun/state_folder.hh -- where a job's daemon keeps its journal and its decisions.
#pragma once

#include <string>

#include "tools/objrun/daemon.hh"
#include "tools/outcome.hh"

namespace objrun {

// Returns the daemon's state_directory, and makes it unless the user has set that key. The state
// says which stored objects are deleted, so it must last as long as they do. It lies in a folder
// of the user's spill_directory if there is one, and otherwise in `of_job`, which ends with the
// job. objd's default would leave it in the home, for another job to find.
Outcome<std::string> make_state_folder(const DaemonPlan& plan, const std::string& of_job);

}  // namespace objrun
