// SPDX-License-Identifier: Apache-2.0
// base/os/unique_fd.hh -- sole owner of a file descriptor.
#pragma once

#include <fcntl.h>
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

// Keeps one descriptor for when the process has no other left. A client that connects then can
// still be refused. Otherwise it would stay in the queue of the listener, and the reactor would
// spin.
class SpareDescriptor {
 public:
  // `use` can open one. It must be closed on return, or there is no spare one any more.
  template <class Use>
  void lend(Use use) {
    spare_ = UniqueFd(-1);
    use();
    spare_ = open();
  }

 private:
  static UniqueFd open() { return UniqueFd(::open("/dev/null", O_RDONLY | O_CLOEXEC)); }

  UniqueFd spare_ = open();
};

}  // namespace obj
