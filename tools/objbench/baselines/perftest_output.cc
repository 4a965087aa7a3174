// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/perftest_output.hh"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

namespace objbench {
namespace {

// iterations, p50, average and overall latency, average and overall bandwidth, and message rate.
enum Column : size_t { kLatency = 1, kBandwidth = 5, kRate = 7, kColumns = 8 };
constexpr double kUnitOfBandwidth = 1 << 20;

// Nothing if `line` is not kColumns numbers. The first one may be indented.
std::optional<std::vector<double>> numbers_of(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
  std::vector<double> numbers;
  const char* const end = line.data() + line.size();
  for (const char* at = line.data(); at < end; at++) {
    double number = 0;
    const auto [rest, error] = std::from_chars(at, end, number);
    if (error != std::errc{} || (rest != end && *rest != ',')) return std::nullopt;
    numbers.push_back(number);
    at = rest;
  }
  if (numbers.size() != kColumns) return std::nullopt;
  return numbers;
}

std::string tail_of(std::string_view text, size_t size_bytes) {
  while (text.ends_with('\n')) text.remove_suffix(1);
  return std::string(text.substr(text.size() > size_bytes ? text.size() - size_bytes : 0));
}

// size, iterations, peak and average bandwidth in 10^9 bits a second, 10^6 messages a second.
enum BandwidthColumn : size_t { kAverage = 3, kMessageRate = 4, kBandwidthColumns = 5 };
// size, iterations, minimum, maximum, typical, average, deviation, 99%, 99.9%, all in us.
enum LatencyColumn : size_t { kTypical = 4, kLatencyColumns = 9 };
constexpr double kBytesOfGigabit = 1e9 / 8;

// Nothing if `line` holds anything else than `columns` numbers. "-nan" is one: perftest prints it
// for a deviation that it got wrong.
std::optional<std::vector<double>> ib_numbers_of(const std::string& line, size_t columns) {
  std::istringstream words(line);
  std::vector<double> numbers;
  for (std::string word; words >> word;) {
    double number = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
    if (error != std::errc{} || end != word.data() + word.size()) return std::nullopt;
    numbers.push_back(number);
  }
  if (numbers.size() != columns) return std::nullopt;
  return numbers;
}

// The line of numbers that follows the titles, which begin with " #bytes" and name `title`.
Outcome<std::vector<double>> result_of(std::string_view text, const char* title, size_t columns) {
  std::istringstream lines{std::string(text)};
  bool is_below_titles = false;
  for (std::string line; std::getline(lines, line);) {
    if (is_below_titles) {
      if (auto numbers = ib_numbers_of(line, columns)) return *numbers;
    }
    is_below_titles =
        line.find("#bytes") != std::string::npos && line.find(title) != std::string::npos;
  }
  return std::unexpected("the yardstick printed no result: " + tail_of(text, 300));
}

}  // namespace

Outcome<PerftestResult> perftest_result(std::string_view text) {
  std::optional<std::vector<double>> last;
  for (std::string_view rest = text; !rest.empty();) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    if (auto numbers = numbers_of(rest.substr(0, end))) last = std::move(numbers);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  if (!last) return std::unexpected("ucx_perftest printed no result: " + tail_of(text, 200));
  return PerftestResult{(*last)[kLatency], (*last)[kBandwidth] * kUnitOfBandwidth, (*last)[kRate]};
}

Outcome<std::optional<IbBandwidth>> ib_bandwidth(std::string_view text) {
  OBJ_TRY(const auto numbers, result_of(text, "BW average[Gb/sec]", kBandwidthColumns));
  if (!std::isfinite(numbers[kAverage]) || !std::isnormal(numbers[kMessageRate]))
    return std::nullopt;
  return IbBandwidth{numbers[kAverage] * kBytesOfGigabit, numbers[kMessageRate] * 1e6};
}

Outcome<std::optional<double>> ib_latency_us(std::string_view text) {
  OBJ_TRY(const auto numbers, result_of(text, "t_typical[usec]", kLatencyColumns));
  if (!std::isfinite(numbers[kTypical])) return std::nullopt;
  return numbers[kTypical];
}

}  // namespace objbench
