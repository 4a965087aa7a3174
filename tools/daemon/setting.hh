// SPDX-License-Identifier: Apache-2.0
// tools/daemon/setting.hh -- one key of a daemon's configuration, and what its value may be.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.hh"

namespace obj {

// Why a value cannot be; nothing: it can.
using Problem = std::optional<std::string>;

// One key of the configuration file, which is also a flag (--key-with-dashes).
struct Setting {
  std::string key;
  std::string help;
  std::string default_value;
  std::function<Problem(const std::string& value)> apply;
  std::string default_origin = "default";  // "environment NAME" if that is where it came from
  bool is_switch = false;                  // --key alone means "true"
  // What is in force where nobody gave a value, if that depends on the settings before this one.
  // If `default_value` is empty, an empty value counts as none.
  std::function<std::string()> fitted_default = {};
};

Problem apply_number(const std::string& text, uint32_t least, uint32_t most, uint32_t& target);
Problem apply_power_of_two(const std::string& text, uint32_t least, uint32_t most,
                           uint32_t& target);

// node_loss_timeout_s.
Problem apply_loss_timeout(const std::string& text, uint32_t& target_ms);
// tombstone_retention_s.
Problem apply_retention(const std::string& text, uint32_t& target_s);
Problem apply_bool(const std::string& text, bool& target);
// A list of device or transport names. `target` gets them with commas and without blanks.
Problem apply_names(const std::string& text, std::string& target);

template <class Value>
Problem apply_choice(const std::string& text, const std::map<std::string, Value>& choices,
                     Value& target) {
  std::vector<std::string> names;
  names.reserve(choices.size());
  for (const auto& [name, value] : choices) names.push_back(name);
  const auto index = parse_choice(text, names);
  if (!index) return index.error();
  target = choices.at(names[*index]);
  return {};
}

}  // namespace obj
