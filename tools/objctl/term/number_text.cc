// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/term/number_text.hh"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>

namespace objctl {
namespace {

constexpr std::array<std::string_view, 7> kUnits = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};

constexpr uint64_t kMinute = 60;
constexpr uint64_t kHour = 60 * kMinute;
constexpr uint64_t kDay = 24 * kHour;

// Bounded, because the seconds may come out of somebody's JSON or out of a division.
uint64_t whole_seconds(double seconds) {
  constexpr double kMax = 1e12;
  return std::isnan(seconds) ? 0 : static_cast<uint64_t>(std::clamp(seconds, 0.0, kMax));
}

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

std::string age_text(double seconds) {
  if (seconds >= 0 && seconds < 10) return fmt::format("{:.1f} s", seconds);
  const uint64_t total = whole_seconds(seconds);
  if (total < kMinute) return fmt::format("{} s", total);
  if (total < kHour) return fmt::format("{} min {} s", total / kMinute, total % kMinute);
  if (total < kDay) return fmt::format("{} h {} min", total / kHour, total % kHour / kMinute);
  return fmt::format("{} d {} h", total / kDay, total % kDay / kHour);
}

std::string clock_text(double seconds) {
  const uint64_t total = whole_seconds(std::ceil(seconds));
  if (total < kHour) return fmt::format("{}:{:02}", total / kMinute, total % kMinute);
  return fmt::format("{}:{:02}:{:02}", total / kHour, total % kHour / kMinute, total % kMinute);
}

}  // namespace objctl
