// SPDX-License-Identifier: Apache-2.0
// node/session/access_log.hh -- logs who has changed what, and who was refused.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "base/access.hh"

namespace obj {

// What a client asks for, in words.
struct Attempt {
  const char* verb;    // "delete"
  std::string target;  // "object model/a"
  UserId owner = kNoUser;
};

// A program can ask a million times a second, so each user gets a share of the log for each verb.
//
// Threads: the reactor thread.
class AccessLog {
 public:
  static constexpr uint32_t kLinesPerWindow = 20;
  static constexpr uint64_t kWindowNs = 10'000'000'000;

  // Returns false if the line was left out. The user's next such line says how many were.
  bool write(UserId user, const Attempt& attempt, bool is_allowed, uint64_t now_ns);

 private:
  struct Window {
    uint64_t ends_ns = 0;
    uint32_t lines = 0;
    uint64_t left_out = 0;
  };

  std::map<std::tuple<UserId, std::string_view, bool>, Window> windows_;
};

}  // namespace obj
