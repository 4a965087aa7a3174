// SPDX-License-Identifier: Apache-2.0
// base/scope_name.hh -- the names and limits of scopes, and the text for a scope without a name.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/attributes.hh"

namespace obj {

inline constexpr size_t kScopeNameBytesMax = 255;
// A year.
inline constexpr uint64_t kScopeGraceMsMax = uint64_t{365} * 24 * 3600 * 1000;

// "id:" and 16 hex digits.
inline std::string scope_id_text(ScopeId id) {
  std::string text = "id:";
  for (int shift = 60; shift >= 0; shift -= 4) text += "0123456789abcdef"[id >> shift & 15];
  return text;
}

// Nothing: `text` is not a result of scope_id_text().
inline std::optional<ScopeId> parse_scope_id(std::string_view text) {
  constexpr std::string_view kPrefix = "id:";
  if (text.size() != kPrefix.size() + 16 || !text.starts_with(kPrefix)) return std::nullopt;
  ScopeId id = kNoScope;
  const char* const end = text.data() + text.size();
  const bool is_hex = std::from_chars(text.data() + kPrefix.size(), end, id, 16).ptr == end;
  return is_hex && id != kNoScope ? std::optional(id) : std::nullopt;
}

inline bool is_scope_name(std::string_view text) {
  return !text.empty() && text.size() <= kScopeNameBytesMax && !parse_scope_id(text);
}

}  // namespace obj
