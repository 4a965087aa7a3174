// SPDX-License-Identifier: Apache-2.0
// base/utf8.hh -- finds the bytes of a foreign text that must not reach a terminal.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace obj {

inline bool is_continuation(uint8_t byte) { return (byte & 0xc0) == 0x80; }

// Bytes of the UTF-8 sequence that begins with `first`; 0 if none does.
inline size_t sequence_bytes(uint8_t first) {
  if (first < 0x80) return 1;
  if (first >= 0xc2 && first <= 0xdf) return 2;
  if (first >= 0xe0 && first <= 0xef) return 3;
  return first >= 0xf0 && first <= 0xf4 ? 4 : 0;
}

struct CodePoint {
  uint32_t value = 0;
  size_t bytes = 0;  // 0: the text is not UTF-8 here
};

inline CodePoint code_point_at(std::string_view text, size_t at) {
  constexpr std::array<uint32_t, 5> kLeastOfLength = {0, 0, 0x80, 0x800, 0x10000};
  const auto first = static_cast<uint8_t>(text[at]);
  const size_t length = sequence_bytes(first);
  if (length == 0 || length > text.size() - at) return {};
  uint32_t value = length == 1 ? first : first & (0x7fU >> length);
  for (size_t i = 1; i < length; i++) {
    const auto next = static_cast<uint8_t>(text[at + i]);
    if (!is_continuation(next)) return {};
    value = value << 6 | (next & 0x3fU);
  }
  const bool is_surrogate = value >= 0xd800 && value <= 0xdfff;
  if (value < kLeastOfLength[length] || value > 0x10ffff || is_surrogate) return {};
  return {value, length};
}

// Control characters, the separators of lines and paragraphs, and what sets the text's direction.
inline bool steers_display(uint32_t value) {
  const bool is_direction_mark = value == 0x61c || value == 0x200e || value == 0x200f;
  return value < 0x20 || (value >= 0x7f && value < 0xa0) || (value >= 0x2028 && value <= 0x202e) ||
         (value >= 0x2066 && value <= 0x2069) || is_direction_mark;
}

// Length of the harmless code point at `at`; 0 if the byte there must not be shown.
inline size_t harmless_bytes(std::string_view text, size_t at) {
  const CodePoint point = code_point_at(text, at);
  return steers_display(point.value) ? 0 : point.bytes;
}

// Returns `text` with \xNN for each byte that must not be shown, and a backslash before each
// character of `special`. After about `bytes_max` bytes it ends with "...".
inline std::string escaped_text(std::string_view text, size_t bytes_max,
                                std::string_view special = "") {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string shown;
  for (size_t at = 0; at < text.size();) {
    if (shown.size() >= bytes_max) return shown + "...";
    const size_t length = harmless_bytes(text, at);
    const auto byte = static_cast<uint8_t>(text[at]);
    if (length == 0) shown += {'\\', 'x', kDigits[byte >> 4], kDigits[byte & 0xf]};
    if (special.contains(text[at])) shown += '\\';
    shown += text.substr(at, length);
    at += std::max<size_t>(length, 1);
  }
  return shown;
}

}  // namespace obj
