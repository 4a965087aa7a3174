// SPDX-License-Identifier: Apache-2.0
// fabric/direct/rate_probe.hh -- measures a direct connection for `objctl doctor --peer`.
#pragma once

#include <cstdint>

#include "base/os/unique_fd.hh"
#include "base/result.hh"

namespace obj::direct {

// Reads the probe object over a connection of Role::kDaemon, and returns the bytes a second.
// It blocks for up to 2 s. kTimeout, kDisconnected; kInvalid: the data arrived damaged.
Result<uint64_t> measure_rate(const UniqueFd& socket);

}  // namespace obj::direct
