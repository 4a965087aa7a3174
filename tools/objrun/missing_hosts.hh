// SPDX-License-Identifier: Apache-2.0
// tools/objrun/missing_hosts.hh -- the error that names the hosts that did not arrive.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/objrun/launch.hh"
#include "tools/objrun/message.hh"

namespace objrun {

// The hosts that --hosts, Slurm's variables or Open MPI's PMIx server list, and that the
// coordinator's message `missing` does not. Empty if there is no list. A rank can talk to that
// server only once, so the program must not be started after this call.
std::vector<std::string> absent_hosts(const Launch& launch, const Message& missing);

// `missing` may have a further field: this host's failed attempt to reach another. Pure.
std::string describe_missing(const Message& missing, const std::vector<std::string>& absent,
                             const Options& options);

}  // namespace objrun
