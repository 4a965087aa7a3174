// SPDX-License-Identifier: Apache-2.0
// tools/objctl/term/user_text.hh -- a user's number as people know it.
#pragma once

#include <pwd.h>

#include <cstdint>
#include <map>
#include <string>

#include "tools/objctl/term/printable.hh"

namespace objctl {

// The name that this machine has for the user, or else the number. A list asks for each of its
// lines, and a name may come from a server, so the answers are kept.
inline const std::string& user_text(uint32_t user) {
  static std::map<uint32_t, std::string> known;
  const auto [entry, is_new] = known.try_emplace(user);
  if (is_new) {
    const passwd* const found = ::getpwuid(user);
    entry->second = found != nullptr ? printable(found->pw_name) : std::to_string(user);
  }
  return entry->second;
}

}  // namespace objctl
