// SPDX-License-Identifier: Apache-2.0
// base/os/small_file.hh -- reads a configuration, secret or credentials file whole.
#pragma once

#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <string>

#include "base/result.hh"

namespace obj {

// A larger file is a wrong path, such as /dev/zero.
inline constexpr size_t kSmallFileBytesMax = 1 << 20;

// Reads to the end, also from a pipe. kTooLarge or kSystem.
inline Result<std::string> read_small_file(int fd) {
  std::string text;
  std::array<char, 16384> piece{};
  while (text.size() <= kSmallFileBytesMax) {
    const ssize_t size = ::read(fd, piece.data(), piece.size());
    if (size == 0) return text;
    if (size > 0) {
      text.append(piece.data(), static_cast<size_t>(size));
    } else if (errno != EINTR) {
      return std::unexpected(Error{ErrorCode::kSystem, errno, "read"});
    }
  }
  return std::unexpected(
      Error{ErrorCode::kTooLarge, 0, "the file is larger than 1 MiB; check the path"});
}

}  // namespace obj
