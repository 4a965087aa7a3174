// SPDX-License-Identifier: Apache-2.0
#include "base/parse.hh"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <iterator>
#include <numeric>
#include <utility>

namespace obj {
namespace {

constexpr std::string_view kBlankCharacters[] = {
    " ",      "\t", "\r", "\n", "\f", "\v",
    "\x1a",    // the end-of-file mark of DOS
    "\u00a0",  // no-break space
    "\u2007",  // figure space
    "\u2009",  // thin space
    "\u200b",  // zero width space
    "\u202f",  // narrow no-break space
    "\u3000",  // ideographic space
    "\ufeff",  // byte order mark
};
constexpr std::string_view kDecimalDigits = "0123456789";
constexpr std::string_view kSizeExamples = "must be a size such as 4096, 512M or 1.5GiB";

// "1,048,576" becomes "1048576". Text that is not grouped in threes stays as it is.
std::string without_group_separators(std::string_view text) {
  const size_t first = text.find_first_not_of(kDecimalDigits);
  const bool may_be_grouped = first >= 1 && first <= 3 && !text.starts_with('0');
  if (!may_be_grouped) return std::string(text);
  for (const std::string_view separator : {",", "_", "'", " ", "\u00a0", "\u2009", "\u202f"}) {
    std::string digits(text.substr(0, first));
    std::string_view rest = text.substr(first);
    while (rest.starts_with(separator) && rest.size() >= separator.size() + 3) {
      digits += rest.substr(separator.size(), 3);
      rest.remove_prefix(separator.size() + 3);
    }
    if (rest.empty()) return digits;
  }
  return std::string(text);
}

// The unit's size as a power of two. `unit` is in lower case.
std::optional<size_t> unit_shift(std::string_view unit) {
  if (unit.empty() || unit == "b" || unit == "byte" || unit == "bytes") return 0;
  const size_t letter = std::string_view("kmgtpe").find(unit.front());
  const std::string_view rest = unit.substr(1);
  const bool is_suffix = rest.empty() || rest == "i" || rest == "b" || rest == "ib";
  if (letter == std::string_view::npos || !is_suffix) return std::nullopt;
  return 10 * (letter + 1);
}

// 0.DIGITS times `unit_bytes`, rounded down. Integer arithmetic keeps it exact for any length.
uint64_t fraction_of(std::string_view digits, uint64_t unit_bytes) {
  uint64_t bytes = 0;
  for (size_t i = digits.size(); i-- > 0;) {
    bytes = (bytes + static_cast<uint64_t>(digits[i] - '0') * unit_bytes) / 10;
  }
  return bytes;
}

std::unexpected<std::string> no_size(std::string_view cause = "") {
  return std::unexpected(std::string(kSizeExamples).append(cause));
}

bool is_same_choice(std::string_view text, const std::string& choice, bool can_be_off) {
  if (const auto size = parse_size(choice)) return parse_size(text) == size;
  const auto flag = parse_bool(text);
  if (!flag) return false;
  return *flag ? choice == "auto" && can_be_off : choice == "off" || choice == "none";
}

std::string_view without_quotes(std::string_view item) {
  if (item.starts_with('"') || item.starts_with('\'')) item.remove_prefix(1);
  if (item.ends_with('"') || item.ends_with('\'')) item.remove_suffix(1);
  return item;
}

// Levenshtein's distance, computed one row at a time.
size_t edit_distance(std::string_view from, std::string_view to) {
  std::vector<size_t> row(to.size() + 1);
  std::iota(row.begin(), row.end(), size_t{0});
  for (const char letter : from) {
    size_t diagonal = row[0]++;
    for (size_t i = 1; i < row.size(); i++) {
      const size_t replaced = diagonal + (letter == to[i - 1] ? 0 : 1);
      diagonal = std::exchange(row[i], std::min({replaced, row[i] + 1, row[i - 1] + 1}));
    }
  }
  return row.back();
}

}  // namespace

std::string_view trimmed(std::string_view text) {
  for (size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view blank : kBlankCharacters) {
      while (text.starts_with(blank)) text.remove_prefix(blank.size());
      while (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& letter : lower) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return lower;
}

std::optional<uint64_t> parse_count(std::string_view text) {
  text = trimmed(text);
  if (text.starts_with('+')) text.remove_prefix(1);
  const std::string digits = without_group_separators(text);
  const char* const end = digits.data() + digits.size();
  uint64_t count = 0;
  const auto [rest, error] = std::from_chars(digits.data(), end, count);
  if (error != std::errc{} || rest != end) return std::nullopt;
  return count;
}

Parsed<uint64_t> parse_size(std::string_view text) {
  text = trimmed(text);
  if (text.starts_with('-')) return no_size(": a size is not negative");
  // Without a digit this is npos + 1, which is 0.
  const std::string_view number = text.substr(0, text.find_last_of(".0123456789") + 1);
  const auto shift = unit_shift(lower_case(trimmed(text.substr(number.size()))));
  if (!shift || number.empty() || number == ".") return no_size();

  const size_t point = std::min(number.find('.'), number.size());
  const auto whole = point == 0 ? 0 : parse_count(number.substr(0, point));
  const std::string_view fraction = number.substr(std::min(point + 1, number.size()));
  if (number.contains(',') && (*shift > 0 || !whole)) {
    return no_size(": a comma can mark decimals or thousands, so write a point or leave it out");
  }
  if (!whole || fraction.find_first_not_of(kDecimalDigits) != std::string_view::npos) {
    return no_size();
  }
  // "4.096" is a thousand times more in many countries.
  const bool is_whole = fraction.empty() || fraction == "0" || fraction == "00";
  if (*shift == 0 && !is_whole) return no_size(": a number with decimals needs a unit");
  if (*whole > UINT64_MAX >> *shift) return no_size(", below 16 EiB");
  return (*whole << *shift) + fraction_of(fraction, uint64_t{1} << *shift);
}

Parsed<bool> parse_bool(std::string_view text) {
  const std::string word = lower_case(trimmed(text));
  for (const char* const yes : {"true", "yes", "y", "on", "enable", "enabled", "1"}) {
    if (word == yes) return true;
  }
  for (const char* const no : {"false", "no", "n", "off", "disable", "disabled", "0"}) {
    if (word == no) return false;
  }
  return std::unexpected("must be true or false");
}

Parsed<size_t> parse_choice(std::string_view text, std::span<const std::string> choices) {
  const std::string word = lower_case(trimmed(text));
  const bool can_be_off = std::ranges::count(choices, "off") > 0;
  std::string names;
  for (size_t i = 0; i < choices.size(); i++) {
    if (word == lower_case(choices[i]) || is_same_choice(word, choices[i], can_be_off)) return i;
    names.append(i == 0 ? "" : ", ").append(choices[i]);
  }
  return std::unexpected("must be one of " + names);
}

std::vector<std::string> split_list(std::string_view text) {
  text = trimmed(text);
  if (text.starts_with('[') && text.ends_with(']')) text = trimmed(text.substr(1, text.size() - 2));
  // A single quotation mark quotes nothing: it is a part of a name.
  const bool has_quotes = text.find_first_of("\"'") != text.find_last_of("\"'");
  std::vector<std::string> items;
  while (!text.empty()) {
    const size_t end = std::min(text.find(','), text.size());
    const std::string_view item = trimmed(text.substr(0, end));
    items.emplace_back(has_quotes ? without_quotes(item) : item);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return items;
}

std::string join_list(std::span<const std::string> items) {
  std::string list;
  for (const std::string& item : items) list.append(list.empty() ? "" : ",").append(item);
  return list;
}

std::optional<std::string> nearest_word(std::string_view text, std::span<const std::string> words) {
  constexpr size_t kPartBytesMin = 4;  // shorter parts occur in too many words
  std::optional<std::string> nearest;
  size_t least = SIZE_MAX;
  for (const std::string& word : words) {
    const size_t distance = edit_distance(text, word);
    const bool is_part =
        text.size() >= kPartBytesMin && (word.contains(text) || text.contains(word));
    const bool is_close = is_part || 2 * distance <= word.size();
    if (!is_close || distance >= least) continue;
    nearest = word;
    least = distance;
  }
  return nearest;
}

std::string size_text(uint64_t size_bytes) {
  static constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  size_t unit = 0;
  auto value = static_cast<double>(size_bytes);
  while (value >= 1024 && unit + 1 < std::size(kUnits)) {
    value /= 1024;
    unit++;
  }
  char text[32];
  const bool is_whole = value == static_cast<double>(static_cast<uint64_t>(value));
  std::snprintf(text, sizeof text, is_whole ? "%.0f %s" : "%.1f %s", value, kUnits[unit]);
  return text;
}

}  // namespace obj
