// SPDX-License-Identifier: Apache-2.0
// tests/stress/pin_stress/shifter.hh -- a load under which objects move all the time.
//
// Some owner-pinned objects, the residents, stay for the whole run. Readers get only those, so each
// wrong byte and each miss is the fault of a move.
#pragma once

#include <cstdint>
#include <string>

#include "tests/stress/pin_stress/scoreboard.hh"

namespace obj {

// Both run until board.stop, and return an exit status. REQUIRES: an arena of 4 MiB.

// Puts the residents, and then creates objects that fit only if residents move.
int run_shifter(const std::string& socket, Scoreboard& board);
// Gets residents with timeout 0, and checks each view when it gets it and when it releases it.
int run_resident_reader(const std::string& socket, uint64_t seed, Scoreboard& board);

}  // namespace obj
