// SPDX-License-Identifier: Apache-2.0
// tests/sim/promises.hh -- the promises of docs/lifetimes.md, checked against a History.
//
// tests/sim/exceptions.hh has all that excuses a breach, and tests/sim/write_order.hh the search
// for an order of the writes.
#pragma once

#include <vector>

#include "tests/sim/history.hh"

namespace obj::sim::history {

// The earliest comes first.
std::vector<Violation> broken_promises(const History& history);

// Whether the put was acknowledged, and nothing so far allows it to be gone.
bool must_exist(const History& history, const Call& put);

}  // namespace obj::sim::history
