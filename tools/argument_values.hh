// SPDX-License-Identifier: Apache-2.0
// tools/argument_values.hh -- the parsers of base/parse.hh for CLI11's Option::transform().
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.hh"

namespace obj {

// Replaces a size by its number of bytes.
inline CLI::Validator size_argument() {
  return CLI::Validator(
      [](std::string& text) {
        const auto size = parse_size(text);
        if (!size) return "`" + text + "` " + size.error();
        text = std::to_string(*size);
        return std::string();
      },
      "");
}

// Replaces the text by the choice that it names, spelled as in `choices`.
inline CLI::Validator choice_argument(std::vector<std::string> choices) {
  return CLI::Validator(
      [choices = std::move(choices)](std::string& text) {
        const auto index = parse_choice(text, choices);
        if (!index) return "`" + text + "` " + index.error();
        text = choices[*index];
        return std::string();
      },
      "");
}

}  // namespace obj
