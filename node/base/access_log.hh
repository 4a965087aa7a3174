// SPDX-License-Identifier: Apache-2.0
// node/base/access_log.hh -- logs who has changed what, and who was refused.
#pragma once

#include <string>

#include "base/access.hh"

namespace obj {

// What a client asks for, in words.
struct Attempt {
  const char* verb;    // "delete"
  std::string target;  // "object model/a"
  UserId owner = kNoUser;
};

// Each user has the log's allowance for each verb, so that nobody can hide another's commands.
void log_attempt(UserId user, const Attempt& attempt, bool is_allowed);

}  // namespace obj
