// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/term/number_text.hh"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

namespace objctl {
namespace {

constexpr std::array<std::string_view, 7> kUnits = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};

}  // namespace

std::string human_size(uint64_t size_bytes, std::string_view gap) {
  // From here on one decimal would round to "1024.0", so the next unit begins.
  constexpr double kNextUnit = 1023.95;
  auto value = static_cast<double>(size_bytes);
  size_t unit = 0;
  while (value >= kNextUnit && unit + 1 < kUnits.size()) {
    value /= 1024;
    unit++;
  }
  const double tenths = std::round(value * 10);
  const int decimals = std::fmod(tenths, 10) == 0 ? 0 : 1;
  return fmt::format("{:.{}f}{}{}", tenths / 10, decimals, gap, kUnits[unit]);
}

std::string human_rate(double bytes_per_s) {
  constexpr double kMax = 1e18;  // still a whole number of 64 bits, whatever a report says
  return human_size(static_cast<uint64_t>(std::clamp(bytes_per_s, 0.0, kMax))) + "/s";
}

std::string grouped(uint64_t count) {
  const std::string digits = std::to_string(count);
  std::string text;
  for (size_t i = 0; i < digits.size(); i++) {
    if (i > 0 && (digits.size() - i) % 3 == 0) text += ',';
    text += digits[i];
  }
  return text;
}

std::string counted(uint64_t count, const char* one, const char* many) {
  return grouped(count) + " " + (count == 1 ? one : many);
}

}  // namespace objctl
