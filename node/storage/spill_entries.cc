// SPDX-License-Identifier: Apache-2.0
#include "node/storage/spill_entries.hh"

#include <algorithm>
#include <utility>

#include "base/parse.hh"

namespace obj {
namespace {

// Takes what comes before `separator`, and that itself, off the front.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

std::unexpected<std::string> wrong(std::string why) { return std::unexpected(std::move(why)); }

// Only a path and the name of a profile may have an @. A comma in a password cuts its URL in two,
// so `entry` may also be the rest of one.
bool has_login(std::string_view entry) {
  if (entry.starts_with('/')) return false;
  if (take_until(entry, '?').contains('@')) return true;
  while (!entry.empty()) {
    const std::string_view parameter = take_until(entry, '&');
    if (parameter.contains('@') && !parameter.starts_with("profile=")) return true;
  }
  return false;
}

std::expected<SpillPath, std::string> parse_entry(std::string_view entry) {
  const std::string whole(entry);
  SpillPath result;
  if (entry.starts_with("s3://")) {
    result.path = whole;  // its parameters are read by who opens it
    result.is_shared = true;
    return result;
  }
  result.path = take_until(entry, '?');
  if (!result.path.starts_with('/')) {
    return wrong(
        "must be absolute paths or s3://BUCKET/PREFIX, separated by commas; this is none: " +
        whole);
  }
  const bool has_options = whole.size() > result.path.size();
  bool is_said = false;
  while (has_options && (!entry.empty() || !is_said)) {
    const std::string option(take_until(entry, '&'));
    std::string_view value = option;
    const bool is_known = lower_case(trimmed(take_until(value, '='))) == "shared";
    const auto is_shared = parse_bool(value);
    if (!is_known || !is_shared) {
      return wrong("has an entry with the option \"" + option + "\" (" + whole +
                   "): a directory has only shared=true or shared=false");
    }
    if (std::exchange(is_said, true)) return wrong("says `shared` twice for " + result.path);
    result.is_shared = *is_shared;
  }
  return result;
}

}  // namespace

std::expected<std::vector<SpillPath>, std::string> parse_spill_entries(std::string_view text) {
  std::vector<SpillPath> entries;
  // A single path is taken as it is, since a folder's name may end in a blank or a quote.
  const bool is_single_path = text.starts_with('/') && !text.contains(',');
  const auto items = is_single_path ? std::vector{std::string(text)} : split_list(text);
  // Logs and status name each entry, and so do the errors below.
  if (text.contains("://") && std::ranges::any_of(items, has_login)) {
    return wrong(
        "has a user or password in a URL; remove it, and put the keys into s3_credentials_file, or "
        "into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  for (const std::string& item : items) {
    auto entry = parse_entry(item);
    if (!entry) return std::unexpected(entry.error());
    if (std::ranges::find(entries, entry->path, &SpillPath::path) != entries.end()) {
      return wrong("names " + entry->path + " twice");
    }
    entries.push_back(std::move(*entry));
  }
  return entries;
}

}  // namespace obj
