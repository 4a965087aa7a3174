// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/peer_checks.hh -- turns the result of a peer test into findings. Pure.
#pragma once

#include <vector>

#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// One finding for each step that ran. `report` is the text of obj_test_peer(), `status` that of
// obj_status(), and `nodes` that of OBJ_STATUS_NODES or null.
std::vector<Finding> check_peer(const Json& report, const Json& status, const Json& nodes);

// The problem that objd has no `listen`, and so no path to test.
Finding alone_finding();

}  // namespace objctl
