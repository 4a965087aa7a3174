// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/term/printable.hh"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>

namespace objctl {
namespace {

uint8_t byte_at(std::string_view text, size_t at) { return static_cast<uint8_t>(text[at]); }

bool is_continuation(uint8_t byte) { return (byte & 0xc0) == 0x80; }

// Bytes of the UTF-8 sequence that begins with `first`; 0 if none does.
size_t sequence_bytes(uint8_t first) {
  if (first < 0x80) return 1;
  if (first >= 0xc2 && first <= 0xdf) return 2;
  if (first >= 0xe0 && first <= 0xef) return 3;
  return first >= 0xf0 && first <= 0xf4 ? 4 : 0;
}

struct CodePoint {
  uint32_t value = 0;
  size_t bytes = 0;  // 0: the text is not UTF-8 here
};

CodePoint code_point_at(std::string_view text, size_t at) {
  constexpr std::array<uint32_t, 5> kLeastOfLength = {0, 0, 0x80, 0x800, 0x10000};
  const uint8_t first = byte_at(text, at);
  const size_t length = sequence_bytes(first);
  if (length == 0 || length > text.size() - at) return {};
  uint32_t value = length == 1 ? first : first & (0x7fu >> length);
  for (size_t i = 1; i < length; i++) {
    if (!is_continuation(byte_at(text, at + i))) return {};
    value = value << 6 | (byte_at(text, at + i) & 0x3fu);
  }
  const bool is_surrogate = value >= 0xd800 && value <= 0xdfff;
  if (value < kLeastOfLength[length] || value > 0x10ffff || is_surrogate) return {};
  return {value, length};
}

// Control characters, the separators of lines and paragraphs, and what reverses the text's
// direction.
bool steers_display(uint32_t value) {
  return value < 0x20 || (value >= 0x7f && value < 0xa0) || (value >= 0x2028 && value <= 0x202e) ||
         (value >= 0x2066 && value <= 0x2069);
}

// Length of the harmless code point at `at`; 0 if the byte there must not be shown.
size_t harmless_bytes(std::string_view text, size_t at) {
  const CodePoint point = code_point_at(text, at);
  return steers_display(point.value) ? 0 : point.bytes;
}

std::string escaped_byte(uint8_t byte) {
  if (byte == '\n') return "\\n";
  return byte == '\t' ? "\\t" : fmt::format("\\x{:02x}", byte);
}

}  // namespace

bool is_utf8(std::string_view text) {
  for (size_t at = 0; at < text.size();) {
    const size_t length = code_point_at(text, at).bytes;
    if (length == 0) return false;
    at += length;
  }
  return true;
}

std::string quoted_name(std::string_view name) {
  std::string shown;
  for (size_t at = 0; at < name.size();) {
    const size_t length = harmless_bytes(name, at);
    if (name[at] == '\\' || name[at] == '\'') shown += '\\';
    shown += length == 0 ? escaped_byte(byte_at(name, at)) : std::string(name.substr(at, length));
    at += std::max<size_t>(length, 1);
  }
  if (shown != name) return "$'" + shown + "'";
  return shown.contains(' ') || shown == "-" ? "'" + shown + "'" : shown;
}

std::string printable_json(std::string_view json) {
  std::string shown;
  shown.reserve(json.size());
  for (size_t at = 0; at < json.size();) {
    const CodePoint point = code_point_at(json, at);
    const size_t length = std::max<size_t>(point.bytes, 1);
    if (steers_display(point.value)) {
      shown += fmt::format("\\u{:04x}", point.value);
    } else {
      shown += json.substr(at, length);
    }
    at += length;
  }
  return shown;
}

std::string printable(std::string_view text) {
  std::string shown;
  shown.reserve(text.size());
  for (size_t at = 0; at < text.size();) {
    const size_t length = harmless_bytes(text, at);
    if (length == 0) {
      shown += '?';
      at++;
    } else {
      shown += text.substr(at, length);
      at += length;
    }
  }
  return shown;
}

size_t display_columns(std::string_view text) {
  const auto continuations = std::ranges::count_if(
      text, [](char byte) { return is_continuation(static_cast<uint8_t>(byte)); });
  return text.size() - static_cast<size_t>(continuations);
}

}  // namespace objctl
