// SPDX-License-Identifier: Apache-2.0
// base/os/unique_fd.hh -- sole owner of a file descriptor.
#pragma once

#include <unistd.h>

#include <utility>

namespace obj {

class UniqueFd {
 public:
  explicit UniqueFd(int fd) : fd_(fd) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  UniqueFd& operator=(UniqueFd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~UniqueFd() {
    if (fd_ >= 0) ::close(fd_);
  }

  int get() const { return fd_; }
  // The caller must close it.
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_;  // -1: none
};

}  // namespace obj
