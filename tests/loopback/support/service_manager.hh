// SPDX-License-Identifier: Apache-2.0
// tests/loopback/support/service_manager.hh -- hears what a daemon tells systemd.
#pragma once

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstring>
#include <string>

#include "base/check.hh"
#include "base/os/unique_fd.hh"
#include "tests/loopback/support/wait_until.hh"
#include "tests/temp_dir.hh"

namespace obj {

class ServiceManager {
 public:
  ServiceManager() : socket_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::strcpy(address.sun_path, path().c_str());
    const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
    OBJ_CHECK(::bind(socket_.get(), generic, sizeof address) == 0);
  }

  // For the environment of the daemon.
  std::string variable() const { return "NOTIFY_SOCKET=" + path(); }

  // The next notice; empty if none comes.
  std::string next() const {
    pollfd interest{socket_.get(), POLLIN, 0};
    if (::poll(&interest, 1, static_cast<int>(kPatienceMs)) != 1) return {};
    char text[256] = {};
    [[maybe_unused]] const ssize_t size = ::recv(socket_.get(), text, sizeof text - 1, 0);
    return text;
  }

  // Whether a notice that begins with `text` comes, after others perhaps.
  bool hears(const std::string& text) const {
    std::string notice;
    do notice = next();
    while (!notice.empty() && !notice.starts_with(text));
    return !notice.empty();
  }

 private:
  std::string path() const { return dir_.file("notify"); }

  TempDir dir_;
  UniqueFd socket_;
};

}  // namespace obj
