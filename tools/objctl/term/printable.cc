// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/term/printable.hh"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "base/utf8.hh"

namespace objctl {
namespace {

using obj::code_point_at;
using obj::CodePoint;
using obj::harmless_bytes;
using obj::is_continuation;
using obj::steers_display;

uint8_t byte_at(std::string_view text, size_t at) { return static_cast<uint8_t>(text[at]); }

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
