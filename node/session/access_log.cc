// SPDX-License-Identifier: Apache-2.0
#include "node/session/access_log.hh"

#include <utility>

#include "base/log.hh"

namespace obj {

bool AccessLog::write(UserId user, const Attempt& attempt, bool is_allowed, uint64_t now_ns) {
  if (user == kNoUser) return false;
  Window& window = windows_[{user, attempt.verb, is_allowed}];
  if (now_ns >= window.ends_ns) window = {now_ns + kWindowNs, 0, window.left_out};
  if (window.lines == kLinesPerWindow) {
    window.left_out++;
    return false;
  }
  window.lines++;
  log::write(is_allowed ? log::Level::kInfo : log::Level::kWarn,
             is_allowed ? "command" : "command_refused",
             {{"user", user},
              {"action", attempt.verb},
              {"target", attempt.target},
              {"left_out", std::exchange(window.left_out, 0)}});
  return true;
}

}  // namespace obj
