// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/setting.hh"

#include <bit>

namespace obj {

Problem apply_number(const std::string& text, uint32_t least, uint32_t most, uint32_t& target) {
  const auto value = parse_count(text);
  if (!value || *value < least || *value > most) {
    return "must be a number from " + std::to_string(least) + " to " + std::to_string(most) +
           (value ? "" : ", without decimals or a unit");
  }
  target = static_cast<uint32_t>(*value);
  return {};
}

Problem apply_power_of_two(const std::string& text, uint32_t least, uint32_t most,
                           uint32_t& target) {
  uint32_t value = 0;
  if (const Problem problem = apply_number(text, least, most, value)) return problem;
  if (!std::has_single_bit(value)) return "must be a power of two";
  target = value;
  return {};
}

Problem apply_retention(const std::string& text, uint32_t& target_s) {
  constexpr uint32_t kTenYearsS = 3650 * 24 * 3600;
  return apply_number(text, 1, kTenYearsS, target_s);
}

Problem apply_loss_timeout(const std::string& text, uint32_t& target_ms) {
  uint32_t seconds = 0;
  if (const Problem problem = apply_number(text, 1, 7 * 24 * 3600, seconds)) return problem;
  target_ms = seconds * 1000;
  return {};
}

Problem apply_bool(const std::string& text, bool& target) {
  const auto value = parse_bool(text);
  if (!value) return value.error();
  target = *value;
  return {};
}

Problem apply_names(const std::string& text, std::string& target) {
  std::vector<std::string> names = split_list(text);
  std::erase(names, "");
  target = join_list(names);
  if (target.find_first_of(" \t;") != std::string::npos) return "must be names separated by commas";
  return {};
}

}  // namespace obj
