// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/loopback_tcp.hh"

#include <sys/socket.h>

#include <utility>

namespace objbench {

Outcome<sockaddr_in> bind_to_loopback(const obj::UniqueFd& socket) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  if (::bind(socket.get(), any, size) != 0) return system_failure("bind");
  if (::getsockname(socket.get(), any, &size) != 0) return system_failure("getsockname");
  return address;
}

Outcome<LoopbackConnection> LoopbackConnection::create() {
  const obj::UniqueFd listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  obj::UniqueFd source(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (listener.get() < 0 || source.get() < 0) return system_failure("socket");
  OBJ_TRY(const sockaddr_in address, bind_to_loopback(listener));
  if (::listen(listener.get(), 1) != 0) return system_failure("listen");
  const auto* const any = reinterpret_cast<const sockaddr*>(&address);
  if (::connect(source.get(), any, sizeof address) != 0) return system_failure("connect");
  obj::UniqueFd reader(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  if (reader.get() < 0) return system_failure("accept");
  return LoopbackConnection{std::move(reader), std::move(source)};
}

}  // namespace objbench
