// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/steps.hh -- how fast a member reads from its source, by objd and by
// perftest.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>

#include "tools/objbench/accept/ring.hh"

namespace objbench {

// Gets and range reads, whose bytes are all compared. The latency is that of `rounds` gets.
Outcome<nlohmann::json> measure_rates(Ring& ring, uint32_t rounds);

// ib_read_bw and ib_read_lat on each working rail of `path`, a result of obj_test_peer(). Where
// perftest is missing or fails, the rail's entry says so, which is no failure.
Outcome<nlohmann::json> measure_perftest(Ring& ring, const nlohmann::json& path, uint32_t rounds);

}  // namespace objbench
