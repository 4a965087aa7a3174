// SPDX-License-Identifier: Apache-2.0
// bench/spread/connection.hh -- a blocking, buffered connection to a server on loopback.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/os/unique_fd.hh"
#include "bench/spread/round.hh"

namespace spread {

class Connection {
 public:
  explicit Connection(uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    const int on = 1;
    require(socket_.get() >= 0 &&
                ::setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 &&
                ::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address),
                          sizeof address) == 0,
            "cannot connect to a server");
  }

  void write_line(const auto&... parts) {
    (output_.append(parts), ...);
    output_.append("\r\n");
  }

  void flush() {
    require(
        ::send(socket_.get(), output_.data(), output_.size(), MSG_NOSIGNAL) == std::ssize(output_),
        "cannot send to a server");
    output_.clear();
  }

  std::string read_line() {
    std::string line;
    while (!line.ends_with("\r\n")) line += take(1).front();
    line.resize(line.size() - 2);
    return line;
  }

  // Reads a line of exactly `size` arbitrary bytes.
  void read_value(char* buffer, size_t size) {
    for (size_t done = 0; done < size;) done += take(size - done).copy(buffer + done, size - done);
    require(read_line().empty(), "a value has the wrong size");
  }

 private:
  // Returns at least one byte.
  std::string_view take(size_t size_max) {
    if (unread_.empty()) {
      const ssize_t size = ::recv(socket_.get(), input_.data(), input_.size(), 0);
      require(size > 0, "a server has closed its connection");
      unread_ = {input_.data(), static_cast<size_t>(size)};
    }
    const std::string_view bytes = unread_.substr(0, size_max);
    unread_.remove_prefix(bytes.size());
    return bytes;
  }

  obj::UniqueFd socket_;
  std::string output_;
  std::vector<char> input_ = std::vector<char>(256 << 10);
  std::string_view unread_;
};

}  // namespace spread
