// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/trial_node.hh -- a second daemon on a member's host. It has storage, and
// its crash does not end the job.
#pragma once

#include <cstdint>
#include <string>

#include "tools/objbench/accept/ring.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/temporary_directory.hh"
#include "tools/outcome.hh"

namespace objbench {

struct TrialNode {
  struct Plan {
    uint64_t arena_bytes = 0;
    std::string directory;  // HOST:PORT; empty: this node runs it
  };

  // It has the address, the secret and the network settings of the job's daemon.
  static Outcome<TrialNode> start(const Ring& ring, const Plan& plan);

  TemporaryDirectory folder;
  PrivateDaemon daemon;
  Client client;
};

}  // namespace objbench
