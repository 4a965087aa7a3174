// SPDX-License-Identifier: Apache-2.0
// node/session/socket_path.hh -- sole listener on a path of the file system.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <utility>

#include "base/os/unique_fd.hh"

namespace obj {

// A listening SOCK_SEQPACKET socket, and the lock that says who owns its path.
//
// The lock is a flock(2) on PATH.lock, which the kernel drops when its holder dies: so a socket
// file that is found while the lock is free is stale, and is replaced. The lock file itself stays;
// its removal would race with the next owner.
class ListeningSocket {
 public:
  // Whom the folder of the socket may belong to. kOurs: clients look there without being told, and
  // who could put another socket there would be taken for us.
  enum class Folder : uint8_t { kAny, kOurs };

  static Folder folder_of(const std::string& path);

  // Creates the folder if it is missing, with mode 0755 at most, or 0700 if it must be ours.
  // `mode`: of the socket file, which decides who may connect. On failure: a sentence with cause
  // and mend.
  static std::expected<ListeningSocket, std::string> listen(const std::string& path, uint32_t mode,
                                                            Folder whose = Folder::kAny);

  // Of descriptors that listen() has made, perhaps in a predecessor.
  ListeningSocket(std::string path, uint32_t mode, UniqueFd lock, UniqueFd socket);
  ListeningSocket(ListeningSocket&&) = default;
  ListeningSocket& operator=(ListeningSocket&&) = default;
  ~ListeningSocket();

  // Nobody can connect from now on. The path stays ours until the end.
  void close();

  // Its file is at the path that was asked for. A logout or a cleaner may remove that.
  bool is_in_place() const { return path_ == wanted_path_ && has_file(); }
  // It has a file there, or at the user's other private path.
  bool has_file() const;
  // A new socket at the first of those two paths that can have one.
  std::expected<ListeningSocket, std::string> listen_again() const;

  int fd() const { return socket_.get(); }
  int lock_fd() const { return lock_.get(); }
  const std::string& path() const { return path_; }

 private:
  // `held_lock`: of an earlier socket of this process, or -1.
  static std::expected<ListeningSocket, std::string> bind(const std::string& path, uint32_t mode,
                                                          Folder whose, int held_lock);

  std::string wanted_path_;
  std::string path_;
  uint32_t mode_;
  std::pair<uint64_t, uint64_t> file_;  // device and inode; zeros: none
  UniqueFd lock_;                       // closed after the socket's file is removed
  UniqueFd socket_;
};

}  // namespace obj
