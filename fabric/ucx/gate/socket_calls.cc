// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/socket_calls.hh"

#include <ifaddrs.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <vector>

#include "fabric/ucx/gate/gate.hh"
#include "fabric/ucx/gate/imports.hh"

namespace obj::ucx::socket_calls {
namespace {

constinit std::mutex all_gates_mutex;
// Counts, by the descriptor's low bits. A collision only costs the lock.
constinit std::array<std::atomic<uint16_t>, 16'384> watched{};

auto& watchers(int fd) { return watched[static_cast<size_t>(fd) % watched.size()]; }

// It is never destroyed, because libucs closes descriptors while the process exits.
std::vector<Gate*>& gates() {
  static auto* const all = new std::vector<Gate*>;
  return *all;
}

// On UCX's own thread any gate will do: those of one daemon have the same secret and rules.
Gate* callers_gate() {
  if (gates().empty()) return nullptr;
  return std::ranges::count(gates(), current) > 0 ? current : gates().back();
}

Gate* gate_of(int fd) {
  const auto found = std::ranges::find_if(gates(), [fd](Gate* each) { return each->has(fd); });
  return found != gates().end() ? *found : nullptr;
}

bool is_tcp(int fd) {
  int protocol = 0;
  socklen_t size = sizeof protocol;
  ::getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &size);
  return protocol == IPPROTO_TCP;
}

template <class Number>
Number with_errno(Number result) {
  if (result >= 0) return result;
  errno = static_cast<int>(-result);
  return -1;
}

int on_listen(int fd, int backlog) {
  const auto held = lock();
  if (Gate* const gate = callers_gate(); gate != nullptr && is_tcp(fd)) gate->on_listen(fd);
  return ::listen(fd, backlog);
}

int on_accept(int fd, sockaddr* peer, socklen_t* size) {
  if (const auto held = lock(); Gate* const gate = gate_of(fd)) {
    return with_errno(gate->on_accept(fd, peer, size));
  }
  return ::accept(fd, peer, size);
}

int on_connect(int fd, const sockaddr* peer, socklen_t size) {
  if (const auto held = lock(); !gates().empty() && gate_of(fd) == nullptr && is_tcp(fd)) {
    callers_gate()->on_connect(fd, SocketAddress::of(*peer));
  }
  return ::connect(fd, peer, size);
}

int on_close(int fd) {
  if (const auto held = lock(); Gate* const gate = gate_of(fd)) {
    if (!gate->on_close(fd)) return 0;
  }
  return ::close(fd);
}

[[gnu::noinline]] ssize_t receive_watched(int fd, void* bytes, size_t size, int flags) {
  if (const auto held = lock(); Gate* const gate = gate_of(fd)) {
    return with_errno(gate->on_receive(fd, bytes, size, flags));
  }
  return ::recv(fd, bytes, size, flags);
}

ssize_t on_recv(int fd, void* bytes, size_t size, int flags) {
  if (watchers(fd) != 0) return receive_watched(fd, bytes, size, flags);
  return ::recv(fd, bytes, size, flags);
}

// A send may take less than it is given, so the first piece will do.
[[gnu::noinline]] ssize_t send_watched(int fd, const msghdr* message, int flags) {
  if (const auto held = lock(); Gate* const gate = gate_of(fd)) {
    const iovec& first = *message->msg_iov;
    const auto kept = gate->on_send(fd, {static_cast<const char*>(first.iov_base), first.iov_len});
    if (kept) return with_errno(*kept);
  }
  return ::sendmsg(fd, message, flags);
}

ssize_t on_sendmsg(int fd, const msghdr* message, int flags) {
  return watchers(fd) != 0 ? send_watched(fd, message, flags) : ::sendmsg(fd, message, flags);
}

ssize_t on_send(int fd, const void* bytes, size_t size, int flags) {
  if (watchers(fd) == 0) return ::send(fd, bytes, size, flags);
  iovec piece{const_cast<void*>(bytes), size};
  msghdr message{};
  message.msg_iov = &piece;
  message.msg_iovlen = 1;
  return send_watched(fd, &message, flags);
}

// UCX uses only the first address of an interface, and takes a label such as eth0:1 for a device.
int on_getifaddrs(ifaddrs** list) {
  if (::getifaddrs(list) != 0) return -1;
  const auto held = lock();
  const Gate* const gate = callers_gate();
  for (ifaddrs* each = *list; each != nullptr && gate != nullptr; each = each->ifa_next) {
    each->ifa_name[std::strcspn(each->ifa_name, ":")] = '\0';
    if (each->ifa_addr == nullptr || !gate->routes().uses(*each->ifa_addr)) continue;
    ifaddrs* first = *list;
    while (first->ifa_addr == nullptr || first->ifa_addr->sa_family != each->ifa_addr->sa_family ||
           std::strcmp(first->ifa_name, each->ifa_name) != 0) {
      first = first->ifa_next;
    }
    std::swap(first->ifa_addr, each->ifa_addr);
    std::swap(first->ifa_netmask, each->ifa_netmask);
  }
  return 0;
}

}  // namespace

std::unique_lock<std::mutex> lock() { return std::unique_lock(all_gates_mutex); }

bool add(Gate& gate) {
  static const bool is_redirected =
      redirect_imports("libucs", {{"listen", reinterpret_cast<void*>(on_listen)},
                                  {"accept", reinterpret_cast<void*>(on_accept)},
                                  {"connect", reinterpret_cast<void*>(on_connect)},
                                  {"close", reinterpret_cast<void*>(on_close)},
                                  {"recv", reinterpret_cast<void*>(on_recv)},
                                  {"send", reinterpret_cast<void*>(on_send)},
                                  {"sendmsg", reinterpret_cast<void*>(on_sendmsg)},
                                  {"getifaddrs", reinterpret_cast<void*>(on_getifaddrs)}});
  gates().push_back(&gate);
  return is_redirected;
}

void remove(Gate& gate) { std::erase(gates(), &gate); }
void watch(int fd) { watchers(fd)++; }
void unwatch(int fd) { watchers(fd)--; }

}  // namespace obj::ucx::socket_calls
