// SPDX-License-Identifier: Apache-2.0
// tools/daemon/start_wait.hh -- a daemon waits for a late host name, address or mount.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tools/daemon/setting.hh"

namespace obj {

// It applies to `seconds`, which must outlive it.
[[nodiscard]] Setting start_wait_setting(uint32_t& seconds);

// Asks `why_too_early` until its answer is empty, and tells the log and systemd what it waits for.
// Returns nothing then. Otherwise it returns the exit status: 0 after a signal to stop, or 1 after
// `seconds`.
// REQUIRES: block_daemon_signals() was called.
[[nodiscard]] std::optional<int> wait_until_ready(
    const char* program, uint32_t seconds, const std::function<std::string()>& why_too_early);

}  // namespace obj
