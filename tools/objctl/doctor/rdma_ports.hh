// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/rdma_ports.hh -- the machine's RDMA ports, judged as objd would judge them.
#pragma once

#include <string>
#include <vector>

#include "tools/objctl/doctor/machine_facts.hh"

namespace objctl {

std::vector<RdmaPort> rdma_ports();
// Whether the limit of locked memory does not apply to the process with this folder in /proc.
bool may_lock_all(const std::string& process);

}  // namespace objctl
