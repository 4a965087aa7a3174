// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/reuse.hh -- reads of memory that its owner gives to another object.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>

#include "tools/objbench/accept/ring.hh"

namespace objbench {

// In each round a member reads an object of its source, which meanwhile deletes it and writes the
// next one. A read must bring the right bytes or find no object. Returns the counts of the report.
Outcome<nlohmann::json> test_reuse(Ring& ring, uint32_t rounds);

}  // namespace objbench
