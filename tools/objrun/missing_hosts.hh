// SPDX-License-Identifier: Apache-2.0
// tools/objrun/missing_hosts.hh -- the error that names the hosts that did not arrive.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/objrun/launch.hh"
#include "tools/objrun/message.hh"

namespace objrun {

struct ExpectedHost {
  std::string name;
  std::vector<uint32_t> ranks = {};  // empty if they are unknown
};

// The job's hosts according to --hosts, Slurm's variables or Open MPI's PMIx server. A rank can
// talk to that server only once, so the program must not be started after this call.
std::vector<ExpectedHost> expected_hosts(const Launch& launch);

// `missing`: the coordinator's message, followed by a failed attempt to reach a host, if any. Pure.
std::string describe_missing(const Message& missing, const std::vector<ExpectedHost>& expected,
                             uint32_t timeout_s);

}  // namespace objrun
