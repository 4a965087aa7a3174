// SPDX-License-Identifier: Apache-2.0
// node/status/peer_report.hh -- the JSON text of obj_test_peer(). libobj(3) lists the fields.
#pragma once

#include <string>

#include "node/network/cluster.hh"
#include "node/status/cluster_report.hh"

namespace obj {

// Tests the path to `address` and calls `done` once, now or later. `cluster` null: the node is
// alone.
void report_peer(Cluster* cluster, const std::string& address, const ReportReader& done);

}  // namespace obj
