// SPDX-License-Identifier: Apache-2.0
#include "node/session/socket_path.hh"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "base/os/default_socket.hh"
#include "base/os/packet.hh"

namespace obj {
namespace {

constexpr int kClientBacklog = 128;

std::unexpected<std::string> failed(const std::string& what) {
  return std::unexpected(what + ": " + std::system_category().message(errno));
}

std::expected<sockaddr_un, std::string> address_of(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.empty() || path.size() >= sizeof address.sun_path) {
    return std::unexpected("socket path '" + path + "' must have 1 to " +
                           std::to_string(sizeof address.sun_path - 1) +
                           " bytes: choose a shorter one (socket=)");
  }
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  return address;
}

bool somebody_listens(const sockaddr_un& address) {
  const UniqueFd probe(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
  return ::connect(probe.get(), generic, sizeof address) == 0 || errno == EAGAIN;
}

std::expected<void, std::string> remove_stale(const sockaddr_un& address, const std::string& path) {
  struct stat found;
  if (::lstat(path.c_str(), &found) != 0) return {};
  if (!S_ISSOCK(found.st_mode)) {
    return std::unexpected("'" + path +
                           "' exists and is not a socket: move it away, or choose "
                           "another path (socket=)");
  }
  if (somebody_listens(address)) {
    return std::unexpected("another process listens on '" + path +
                           "': stop it, or choose another path (socket=)");
  }
  if (::unlink(path.c_str()) != 0) return failed("unlink('" + path + "')");
  return {};
}

// And those above it. An empty one is the current folder.
std::expected<void, std::string> make_folder(const std::filesystem::path& folder) {
  std::filesystem::path made;
  for (const std::filesystem::path& part : folder) {
    // Who may write the folder can put another socket in the place of ours.
    if (::mkdir((made /= part).c_str(), 0755) == 0 || errno == EEXIST) continue;
    return std::unexpected(failed("mkdir('" + folder.string() + "')").error() +
                           ": choose another path (socket=)");
  }
  return {};
}

using FileId = std::pair<uint64_t, uint64_t>;

FileId id_of(const std::string& path) {
  struct stat found{};
  return ::lstat(path.c_str(), &found) == 0 ? FileId(found.st_dev, found.st_ino) : FileId();
}

bool is_lock_of(const std::string& socket_path, int lock) {
  struct stat found{};
  return ::fstat(lock, &found) == 0 &&
         id_of(socket_path + ".lock") == FileId(found.st_dev, found.st_ino);
}

// Makes the folder, or finds that nobody else has a say in it.
std::expected<void, std::string> claim(const std::string& folder) {
  if (::mkdir(folder.c_str(), 0700) == 0) return {};
  struct stat found;
  if (errno != EEXIST || ::lstat(folder.c_str(), &found) != 0) {
    return failed("mkdir('" + folder + "')");
  }
  const std::string danger = ", who could take the place of this objd: ";
  const std::string elsewhere = " or choose another path (socket=, and OBJD_SOCKET for clients)";
  if (!S_ISDIR(found.st_mode)) {
    return std::unexpected("'" + folder + "' is not a folder: remove it," + elsewhere);
  }
  if (found.st_uid != ::geteuid()) {
    return std::unexpected("'" + folder + "' belongs to user " + std::to_string(found.st_uid) +
                           danger + "have it removed," + elsewhere);
  }
  if ((found.st_mode & (S_IWGRP | S_IWOTH)) != 0) {
    return std::unexpected("'" + folder + "' can be written by others" + danger + "chmod 700 " +
                           folder + "," + elsewhere);
  }
  return {};
}

}  // namespace

// Nobody but root can make the folder of the machine's socket, and all users must get into it.
ListeningSocket::Folder ListeningSocket::folder_of(const std::string& path) {
  return path == own_socket_path() && path != kMachineSocketPath ? Folder::kOurs : Folder::kAny;
}

// A predecessor may have moved to the other path, or lost its file to another daemon.
ListeningSocket::ListeningSocket(std::string path, uint32_t mode, UniqueFd lock, UniqueFd socket)
    : wanted_path_(std::move(path)),
      path_(is_lock_of(other_socket_path(), lock.get()) ? other_socket_path() : wanted_path_),
      mode_(mode),
      lock_(std::move(lock)),
      socket_(std::move(socket)) {
  if (is_lock_of(path_, lock_.get()) || id_of(path_ + ".lock") == FileId()) file_ = id_of(path_);
  if (has_file()) ::chmod(path_.c_str(), mode_);
}

// A bound socket keeps its inode, so no other file gets that number.
bool ListeningSocket::has_file() const { return file_ != FileId() && id_of(path_) == file_; }

std::expected<ListeningSocket, std::string> ListeningSocket::listen_again() const {
  const Folder whose = folder_of(wanted_path_);
  const auto folder = std::filesystem::path(wanted_path_).parent_path();
  // The runtime directory is the login manager's to make.
  const auto runtime = folder.parent_path();
  const bool is_logged_out = whose == Folder::kOurs && id_of(runtime) == FileId();
  if (is_logged_out && has_file()) return std::unexpected(runtime.string() + " is gone");
  if (whose == Folder::kAny && !is_lock_of(wanted_path_, lock_.get())) {
    // The folder may have been what kept others off, and another user may have made it anew.
    if (wanted_path_ != kMachineSocketPath && (mode_ & S_IWOTH) == 0) ::mkdir(folder.c_str(), 0700);
    struct stat found{};
    if (::stat(folder.c_str(), &found) == 0 && found.st_uid != 0 && found.st_uid != ::geteuid()) {
      return std::unexpected(folder.string() + " belongs to another user: have it removed");
    }
  }
  auto next = bind(is_logged_out ? other_socket_path() : wanted_path_, mode_, whose, lock_.get());
  if (next) next->wanted_path_ = wanted_path_;
  return next;
}

std::expected<ListeningSocket, std::string> ListeningSocket::listen(const std::string& path,
                                                                    uint32_t mode, Folder whose) {
  return bind(path, mode, whose, -1);
}

std::expected<ListeningSocket, std::string> ListeningSocket::bind(const std::string& path,
                                                                  uint32_t mode, Folder whose,
                                                                  int held_lock) {
  const auto address = address_of(path);
  if (!address) return std::unexpected(address.error());
  const std::filesystem::path folder = std::filesystem::path(path).parent_path();
  if (whose == Folder::kOurs) {
    if (const auto made = make_folder(folder.parent_path()); !made) {
      return std::unexpected(made.error());
    }
    if (const auto claimed = claim(folder); !claimed) return std::unexpected(claimed.error());
  }
  if (const auto made = make_folder(folder); !made) return std::unexpected(made.error());

  const std::string lock_path = path + ".lock";
  UniqueFd lock(is_lock_of(path, held_lock)
                    ? ::fcntl(held_lock, F_DUPFD_CLOEXEC, 0)
                    : ::open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (lock.get() < 0) return failed("open('" + lock_path + "')");
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    return std::unexpected("another objd holds '" + lock_path +
                           "': stop it, or choose another path (socket=)");
  }
  if (const auto removed = remove_stale(*address, path); !removed) {
    return std::unexpected(removed.error());
  }

  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0) return failed("socket");
  // Who sees the file sees its rights, so it is born with none.
  ::fchmod(socket.get(), 0);
  const int bound =
      ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address);
  if (bound != 0) return failed("bind('" + path + "')");
  if (::chmod(path.c_str(), mode) != 0) return failed("chmod('" + path + "')");
  refuse_descriptors(socket.get());
  if (::listen(socket.get(), kClientBacklog) != 0) return failed("listen('" + path + "')");
  return ListeningSocket(path, mode, std::move(lock), std::move(socket));
}

ListeningSocket::~ListeningSocket() { close(); }

void ListeningSocket::close() {
  if (socket_.get() < 0) return;
  if (has_file()) ::unlink(path_.c_str());
  socket_ = UniqueFd(-1);
}

}  // namespace obj
