// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/config_file.hh"

#include <algorithm>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "base/parse.hh"

namespace obj {
namespace {

constexpr size_t kNowhere = std::string_view::npos;
// The longest first. A CRLF file that was converted once more has two CRs.
constexpr std::string_view kLineEnds[] = {"\r\r\n", "\r\n", "\n", "\r"};
// These end lines only in a file without the others; elsewhere they are text, in a comment perhaps.
constexpr std::string_view kUnicodeLineEnds[] = {"\u0085", "\u2028", "\u2029"};
// Word processors replace straight quotes by the last two pairs.
constexpr std::pair<std::string_view, std::string_view> kQuotes[] = {
    {"\"", "\""}, {"'", "'"}, {"\u201c", "\u201d"}, {"\u2018", "\u2019"}};

std::expected<std::string, std::string> read_text(std::istream& file) {
  std::string text(kSmallFileBytesMax + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (file.bad()) return std::unexpected("cannot be read");  // a folder, for one
  text.resize(static_cast<size_t>(file.gcount()));
  if (text.size() > kSmallFileBytesMax) {
    return std::unexpected("is larger than 1 MiB; give the path of a configuration file");
  }
  if (text.contains('\0')) {
    return std::unexpected("has zero bytes, as UTF-16 and UTF-32 do; save it as UTF-8 text");
  }
  return text;
}

// Removes the first line and its end from `text`.
std::string_view take_line(std::string_view& text, std::span<const std::string_view> ends) {
  for (size_t at = 0; at < text.size(); at++) {
    for (const std::string_view end : ends) {
      if (!text.substr(at).starts_with(end)) continue;
      return std::exchange(text, text.substr(at + end.size())).substr(0, at);
    }
  }
  return std::exchange(text, {});
}

// `text` is trimmed.
std::string_view without_comment(std::string_view text) {
  const size_t slash = text.find('/');
  for (size_t at = text.find_first_of("#;"); at != kNowhere;
       at = text.find_first_of("#;", at + 1)) {
    const std::string_view before = trimmed(text.substr(0, at));
    // A # or ; within a word is a part of it, as in a URL.
    if (at > 0 && before.size() == at) continue;
    // So is the ; of a path such as "/a ;b".
    const std::string_view after = text.substr(at + 1);
    const bool starts_word = !after.empty() && trimmed(after).size() == after.size();
    if (text[at] == '#' || slash > at || !starts_word) return before;
  }
  return text;
}

// `text` is trimmed. Nothing: it begins with a quote that does not end.
std::optional<std::string_view> value_in(std::string_view text) {
  for (const auto& [open, close] : kQuotes) {
    if (!text.starts_with(open)) continue;
    text.remove_prefix(open.size());
    // The quote that ends it is the first with nothing but a comment behind it: `--print-config`
    // puts quotes around whatever the value is.
    for (size_t end = text.find(close); end != kNowhere; end = text.find(close, end + 1)) {
      const std::string_view rest = trimmed(text.substr(end + close.size()));
      if (rest.empty() || rest.starts_with('#')) return text.substr(0, end);
      if (rest.starts_with(';') && !rest.contains(close)) return text.substr(0, end);
    }
    return std::nullopt;
  }
  return without_comment(text);
}

// `rest` follows the value. An address, a path or a device is one word with a digit or a slash.
std::string item_in_comment(const std::string& key, std::string_view rest) {
  constexpr std::string_view kLists[] = {"allowed_networks", "directory",   "etcd",
                                         "net_devices",      "rdma_device", "spill_directory"};
  const size_t begin = rest.find_first_of(";#");
  if (std::ranges::count(kLists, key) == 0 || begin == kNowhere || rest[begin] != ';') return "";
  rest.remove_prefix(begin + 1);
  const std::string_view word = trimmed(rest.substr(0, rest.find_first_of(";#,")));
  const bool is_item =
      word.find_first_of(" \t") == kNowhere && word.find_first_of("0123456789/") != kNowhere;
  return std::string(is_item ? word : "");
}

}  // namespace

std::string canonical_key(std::string_view typed) {
  if (typed.starts_with("--")) typed.remove_prefix(2);
  std::string key = lower_case(typed);
  std::ranges::replace(key, '-', '_');
  return key;
}

std::expected<std::vector<ConfigLine>, std::string> read_config_lines(std::istream& file) {
  const auto text = read_text(file);
  if (!text) return std::unexpected(text.error());
  std::vector<ConfigLine> lines;
  std::string_view rest = *text;
  std::span<const std::string_view> ends = kLineEnds;
  if (rest.find_first_of("\r\n") == kNowhere) ends = kUnicodeLineEnds;
  for (size_t number = 1; !rest.empty(); number++) {
    const std::string_view line = trimmed(take_line(rest, ends));
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    const auto wrong = [&](const char* what) {
      return std::unexpected("line " + std::to_string(number) + " " + what + ": " +
                             std::string(line));
    };
    const size_t equals = line.find('=');
    if (equals == kNowhere) return wrong("is not KEY = VALUE");
    const std::string_view typed = trimmed(line.substr(equals + 1));
    const auto value = value_in(typed);
    if (!value) return wrong("has a quote that does not end");
    const bool is_quoted = value->data() != typed.data();
    const bool may_hold_comment = !is_quoted && (value->contains(" ;") || value->contains("\t;"));
    lines.push_back({number, canonical_key(trimmed(line.substr(0, equals))), std::string(*value),
                     may_hold_comment});
    lines.back().cut_item =
        item_in_comment(lines.back().key, typed.substr(typed.find(*value) + value->size()));
  }
  return lines;
}

}  // namespace obj
