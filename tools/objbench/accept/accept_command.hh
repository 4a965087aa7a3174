// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/accept_command.hh -- `objbench accept`: a test of the hosts of one objrun.
#pragma once

#include <cstdint>
#include <string>

namespace objbench {

struct AcceptOptions {
  std::string report = "objd-accept.json";
  bool allows_tcp = false;
  uint32_t rounds = 1000;
  int32_t timeout_s = 120;
};

// Rank 0 writes the report and prints a summary. Returns the exit status: 1 if a check failed on
// any host, 2 if it was started wrongly.
[[nodiscard]] int run_accept(const AcceptOptions& options);

}  // namespace objbench
