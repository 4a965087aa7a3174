// SPDX-License-Identifier: Apache-2.0
// base/shell_word.hh -- a path or a name as one word of a command that a message suggests.
#pragma once

#include <string>
#include <string_view>

namespace obj {

// `text`, in single quotes if a shell would make anything else of it.
inline std::string shell_word(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_";
  if (!text.empty() && text.find_first_not_of(kPlain) == text.npos) return std::string(text);
  std::string word = "'";
  for (const char each : text) word += each == '\'' ? "'\\''" : std::string(1, each);
  return word + "'";
}

}  // namespace obj
