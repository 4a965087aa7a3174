// SPDX-License-Identifier: Apache-2.0
// tools/objrun/outcome.hh -- a value, or the message that tells the user why there is none.
#pragma once

#include <cerrno>
#include <cstring>
#include <expected>
#include <string>

#include "base/result.hh"

namespace objrun {

template <class Value>
using Outcome = std::expected<Value, std::string>;

// objrun's own failures, with the numbers that env(1) and timeout(1) use.
inline constexpr int kExitFailure = 125;
inline constexpr int kExitNotExecutable = 126;
inline constexpr int kExitNotFound = 127;

inline std::unexpected<std::string> system_failure(const std::string& what, int cause = errno) {
  return std::unexpected(what + ": " + std::strerror(cause));
}

}  // namespace objrun
