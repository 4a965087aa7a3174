// SPDX-License-Identifier: Apache-2.0
// tools/objrun/supervisor.hh -- the process that owns a job's daemon on one host.
#pragma once

#include "base/os/unique_fd.hh"
#include "tools/objrun/launch.hh"
#include "tools/outcome.hh"

namespace objrun {

// Forks the supervisor, which serves the host's wrappers on `listener` until the job is over. It
// has its own session and none of the caller's descriptors, so a launcher neither waits for its
// output nor kills it with the process group of the rank that happened to start it.
Outcome<void> spawn_supervisor(const Launch& launch, obj::UniqueFd listener);

}  // namespace objrun
