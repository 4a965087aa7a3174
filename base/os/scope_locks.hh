// SPDX-License-Identifier: Apache-2.0
// base/os/scope_locks.hh -- shows which clients have which scopes open, also while no daemon runs.
// See "Users of scopes" in docs/internals/restart.md.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdint>
#include <filesystem>
#include <string>
#include <system_error>

#include "base/os/unique_fd.hh"

namespace obj {

// Each membership is a read lock on one byte of the socket's folder. The kernel releases it with
// the descriptor. A folder that cannot be read or locked shows no lock.
//
// Threads: any.
class ScopeLocks {
 public:
  // Installed clients and later daemons must agree on it. The first two name the client.
  static constexpr off_t byte_of(uint64_t incarnation, uint64_t session_id, uint64_t scope) {
    constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
    return static_cast<off_t>((((incarnation * kOdd) ^ session_id) * kOdd ^ scope) * kOdd >> 2);
  }

  explicit ScopeLocks(const std::string& socket_path) : folder_(open_folder(socket_path)) {}

  void hold(off_t byte) const { apply(F_OFD_SETLK, F_RDLCK, byte, 1); }
  void release(off_t byte) const { apply(F_OFD_SETLK, F_UNLCK, byte, 1); }
  // Closing is not enough while a forked child has a copy of the descriptor.
  void release_all() const { apply(F_OFD_SETLK, F_UNLCK, 0, 0); }

  // Whether another instance, in any process, holds the byte.
  [[nodiscard]] bool is_held(off_t byte) const {
    return apply(F_OFD_GETLK, F_WRLCK, byte, 1) == F_RDLCK;
  }
  // The folder's inode number. 0: it is not open.
  [[nodiscard]] uint64_t folder() const {
    struct stat status{};
    return ::fstat(folder_.get(), &status) == 0 ? status.st_ino : 0;
  }

 private:
  static UniqueFd open_folder(const std::string& socket_path) {
    std::error_code error;
    const auto folder = std::filesystem::canonical(socket_path, error).parent_path();
    return UniqueFd(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  }
  // Returns the type that the kernel has left in the request.
  int apply(int command, int16_t type, off_t start, off_t length) const {
    struct flock lock{};
    lock.l_type = type;
    lock.l_whence = SEEK_SET;
    lock.l_start = start;
    lock.l_len = length;
    return ::fcntl(folder_.get(), command, &lock) == 0 ? lock.l_type : F_UNLCK;
  }

  UniqueFd folder_;
};

}  // namespace obj
