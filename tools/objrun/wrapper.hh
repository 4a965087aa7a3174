// SPDX-License-Identifier: Apache-2.0
// tools/objrun/wrapper.hh -- one rank's objrun: gets the store, runs the program, and leaves.
#pragma once

#include "tools/objrun/launch.hh"
#include "tools/outcome.hh"

namespace objrun {

// Ends this process as the program ends. Returns only if the program could not be started, with
// the reason; that is empty if another rank prints it.
std::string run_wrapped(const Launch& launch);

}  // namespace objrun
