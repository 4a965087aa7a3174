// SPDX-License-Identifier: Apache-2.0
// tests/sim/seeded_entropy.hh -- replaces getrandom(2) in the simulator. The daemons seed their
// hash tables from it, and the order of a table decides that of some messages.
#pragma once

#include <cstdint>

namespace obj::sim {

// The same seed gives the same bytes from here on.
void seed_entropy(uint64_t seed);

}  // namespace obj::sim
