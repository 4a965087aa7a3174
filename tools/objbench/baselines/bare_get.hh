// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/bare_get.hh -- the way of a remote get, with nobody on it who does any
// work.
#pragma once

#include "tools/outcome.hh"

namespace objbench {

// p50 in us. A client asks a second process through a word of shared memory, and that asks a third
// for 4 KiB over TCP. They have the CPUs that a figure's client and nodes have, and poll as those
// do.
Outcome<double> bare_get_us();

}  // namespace objbench
