// SPDX-License-Identifier: Apache-2.0
#include "node/base/access_log.hh"

#include "base/log.hh"

namespace obj {

void log_attempt(UserId user, const Attempt& attempt, bool is_allowed) {
  if (user == kNoUser) return;
  log::write(is_allowed ? log::Level::kInfo : log::Level::kWarn,
             is_allowed ? "command" : "command_refused",
             {{"user", user}, {"action", attempt.verb}, {"target", attempt.target}},
             std::to_string(user) + attempt.verb);
}

}  // namespace obj
