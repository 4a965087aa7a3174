// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/rdma_ports.hh -- the machine's RDMA ports, judged as objd would judge them.
#pragma once

#include <vector>

#include "tools/objctl/doctor/machine_facts.hh"

namespace objctl {

std::vector<RdmaPort> rdma_ports();

}  // namespace objctl
