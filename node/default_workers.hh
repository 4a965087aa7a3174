// SPDX-License-Identifier: Apache-2.0
// node/default_workers.hh -- what `workers = auto` means.
#pragma once

#include <algorithm>
#include <cstdint>

#include "store/host/control_groups.hh"

namespace obj {

// The core mostly sleeps while workers are busy, so it needs no CPU of its own. Eight workers come
// near the memory bandwidth of a socket; the other CPUs belong to the programs that objd serves.
inline uint32_t default_workers(uint32_t cpus = usable_cpus()) {
  return cpus > 1 ? std::min(cpus, 8U) : 0;
}

}  // namespace obj
