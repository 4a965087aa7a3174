// SPDX-License-Identifier: Apache-2.0
// tests/hex.hh -- bytes as hexadecimal digits, for tests that hold the bytes of a released format.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace obj {

inline constexpr std::string_view kTestHexDigits = "0123456789abcdef";

inline std::string to_hex(std::span<const std::byte> bytes) {
  std::string text;
  for (const std::byte byte : bytes) {
    text += kTestHexDigits[std::to_integer<size_t>(byte) / 16];
    text += kTestHexDigits[std::to_integer<size_t>(byte) % 16];
  }
  return text;
}

// Ignores spaces.
inline std::vector<std::byte> from_hex(std::string_view text) {
  std::vector<std::byte> bytes;
  size_t digits = 0;
  for (const char digit : text) {
    if (digit == ' ') continue;
    if (digits++ % 2 == 0) bytes.emplace_back();
    bytes.back() = bytes.back() << 4 | static_cast<std::byte>(kTestHexDigits.find(digit));
  }
  return bytes;
}

}  // namespace obj
