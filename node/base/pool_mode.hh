// SPDX-License-Identifier: Apache-2.0
// node/base/pool_mode.hh -- the values of the key pool.
#pragma once

#include <cstdint>

namespace obj {

// Whether a full node hands objects to other nodes, and takes theirs.
enum class PoolMode : uint8_t { kOff, kGive, kOn };

}  // namespace obj
