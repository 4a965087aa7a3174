// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/support/faulty_server.hh -- an HTTP server that answers as it is told, byte by
// byte.
//
// Fault model: each connection gets the next answer of the script, whatever was asked, after which
// it is closed; an answer can be cut off, be of any status, or never come. The last answer repeats.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/os/unique_fd.hh"

namespace obj {

class FaultyServer {
 public:
  // Raw bytes; empty: silence until the client gives up.
  explicit FaultyServer(std::vector<std::string> answers)
      : answers_(std::move(answers)), listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = ::htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    OBJ_CHECK(::bind(listener_.get(), generic, size) == 0 && ::listen(listener_.get(), 64) == 0);
    OBJ_CHECK(::getsockname(listener_.get(), generic, &size) == 0);
    port_ = ::ntohs(address.sin_port);
    thread_ = std::thread([this] { serve(); });
  }
  ~FaultyServer() {
    is_ending_ = true;
    thread_.join();
  }

  static std::string answer(const std::string& status, const std::string& body = "",
                            const std::string& header = "Server: faulty") {
    return "HTTP/1.1 " + status + "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" +
           header + "\r\nConnection: close\r\n\r\n" + body;
  }

  std::string url() const {
    return "s3://bucket/a?endpoint=http://127.0.0.1:" + std::to_string(port_);
  }
  uint32_t asked() const { return asked_; }

 private:
  static bool is_readable(int fd) {
    pollfd ready{fd, POLLIN, 0};
    return ::poll(&ready, 1, 20) == 1;
  }

  void serve() {
    while (!is_ending_) {
      if (!is_readable(listener_.get())) continue;
      const UniqueFd client(::accept(listener_.get(), nullptr, nullptr));
      const std::string& answer = answers_[std::min<size_t>(asked_++, answers_.size() - 1)];
      // All that was sent is read, or closing would reset the connection.
      read_request(client.get());
      if (answer.empty()) wait_for_end(client.get());
      (void)!::send(client.get(), answer.data(), answer.size(), MSG_NOSIGNAL);
    }
  }
  void read_request(int fd) const {
    std::string text(65536, '\0');
    while (!is_ending_ && ::recv(fd, text.data(), text.size(), 0) > 0 && is_readable(fd)) {
    }
  }
  void wait_for_end(int fd) const {
    char byte = 0;
    while (!is_ending_ && !(is_readable(fd) && ::recv(fd, &byte, 1, 0) <= 0)) {
    }
  }

  std::vector<std::string> answers_;
  UniqueFd listener_;
  uint16_t port_ = 0;
  std::atomic<uint32_t> asked_ = 0;
  std::atomic<bool> is_ending_ = false;
  std::thread thread_;
};

}  // namespace obj
