// SPDX-License-Identifier: Apache-2.0
// tools/outcome.hh -- a value, or the message that tells the user why there is none.
#pragma once

#include <cerrno>
#include <cstring>
#include <expected>
#include <string>

#include "base/result.hh"

namespace objtool {

// Unlike obj::Result, it holds text for a user: the cause and, where there is one, the fix. It
// works with OBJ_TRY. std::expected alone may be dropped silently.
template <class T, class Why = std::string>
struct [[nodiscard]] Outcome : std::expected<T, Why> {
  using std::expected<T, Why>::expected;
};

// "WHAT: TEXT OF errno".
inline std::unexpected<std::string> system_failure(const std::string& what, int cause = errno) {
  return std::unexpected(what + ": " + std::strerror(cause));
}

}  // namespace objtool

namespace objbench {
using objtool::Outcome, objtool::system_failure;
}  // namespace objbench

namespace objrun {
using objtool::Outcome, objtool::system_failure;
}  // namespace objrun

// Like OBJ_TRY, for an expression whose value is not needed.
#define OBJ_DO(expression)                                                                       \
  do {                                                                                           \
    if (auto obj_do = (expression); !obj_do.has_value()) return std::unexpected(obj_do.error()); \
  } while (false)
