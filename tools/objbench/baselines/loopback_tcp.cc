// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/loopback_tcp.hh"

#include <sched.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/child_process.hh"
#include "tools/objbench/harness/cpu_place.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/shared_value.hh"

namespace objbench {
namespace {

constexpr size_t kCallBytes = 1 << 20;  // of one send or receive, as large as a chunk of a pull

// Sends for as long as somebody receives.
int send_for_ever(const obj::UniqueFd& socket, const std::vector<std::byte>& data) {
  const CpuPlace place(0);
  for (size_t at = 0;;) {
    const size_t size = std::min(kCallBytes, data.size() - at);
    const ssize_t sent = ::send(socket.get(), data.data() + at, size, MSG_NOSIGNAL);
    if (sent <= 0) return 1;
    at = (at + static_cast<size_t>(sent)) % data.size();
  }
}

Outcome<void> receive_all(const obj::UniqueFd& socket, std::vector<std::byte>& data) {
  for (size_t at = 0; at < data.size();) {
    const size_t size = std::min(kCallBytes, data.size() - at);
    const ssize_t received = ::recv(socket.get(), data.data() + at, size, 0);
    if (received <= 0) return system_failure("recv");
    at += static_cast<size_t>(received);
  }
  return {};
}

constexpr size_t kOrderBytes = 64;
constexpr size_t kBareObjectBytes = 4096;
constexpr size_t kBareGets = 2000;
constexpr uint64_t kPatienceNs = 5'000'000'000;

// Asks epoll before it receives, as UCX does.
class PolledSocket {
 public:
  explicit PolledSocket(const obj::UniqueFd& socket, size_t object_bytes = kBareObjectBytes)
      : socket_(socket.get()), buffer_(object_bytes) {
    epoll_event interest{.events = EPOLLIN, .data = {}};
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, socket_, &interest);
  }

  [[nodiscard]] size_t object_bytes() const { return buffer_.size(); }
  bool send(size_t bytes) { return ::send(socket_, buffer_.data(), bytes, MSG_NOSIGNAL) > 0; }
  bool receive(size_t bytes) {
    for (epoll_event ready; ::epoll_wait(epoll_.get(), &ready, 1, 0) == 0;) ::sched_yield();
    return ::recv(socket_, buffer_.data(), bytes, MSG_WAITALL) > 0;
  }

 private:
  const int socket_;
  const obj::UniqueFd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
  std::vector<std::byte> buffer_;
};

// Both go on until they are killed.
int be_source(PolledSocket socket) {
  const CpuPlace place(0);
  while (socket.receive(kOrderBytes) && socket.send(socket.object_bytes())) {
  }
  return 1;
}

int be_reader(PolledSocket socket, std::atomic<bool>& is_asked) {
  const CpuPlace place(1);
  for (;; is_asked = false) {
    while (!is_asked) ::sched_yield();
    if (!socket.send(kOrderBytes) || !socket.receive(kBareObjectBytes)) return 1;
  }
}

}  // namespace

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

Outcome<double> raw_tcp_stream_bytes_per_second(uint64_t size_bytes, uint32_t passes) {
  OBJ_TRY(auto ends, LoopbackConnection::create());
  std::vector<std::byte> data(size_bytes, std::byte{0x5a});
  OBJ_TRY(const ChildProcess sender,
          ChildProcess::fork([&] { return send_for_ever(ends.source, data); }));
  ends.source = obj::UniqueFd(-1);  // so that the sender's death ends the stream
  const CpuPlace place(1);
  OBJ_DO(receive_all(ends.reader, data));  // touches our copy of the pages, and opens the window
  std::vector<double> speeds;
  while (speeds.size() < passes) {
    const uint64_t started_ns = obj::monotonic_ns();
    OBJ_DO(receive_all(ends.reader, data));
    const double seconds = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e9;
    speeds.push_back(static_cast<double>(size_bytes) / seconds);
  }
  return median(std::move(speeds));
}

Outcome<double> bare_get_us() {
  OBJ_TRY(const auto ends, LoopbackConnection::create());
  OBJ_TRY(const auto is_asked, SharedValue<std::atomic<bool>>::create());
  OBJ_TRY(const ChildProcess source,
          ChildProcess::fork([&] { return be_source(PolledSocket(ends.source)); }));
  OBJ_TRY(const ChildProcess reader,
          ChildProcess::fork([&] { return be_reader(PolledSocket(ends.reader), *is_asked); }));
  std::vector<double> latencies;
  while (latencies.size() < kBareGets) {
    const uint64_t started_ns = obj::monotonic_ns();
    for (*is_asked = true; *is_asked; ::sched_yield()) {
      if (obj::monotonic_ns() - started_ns > kPatienceNs)
        return std::unexpected("a bare get is not answered");
    }
    latencies.push_back(static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3);
  }
  return median(std::move(latencies));
}

Outcome<double> bare_read_us(size_t size_bytes, size_t count) {
  OBJ_TRY(auto ends, LoopbackConnection::create());
  OBJ_TRY(const ChildProcess source,
          ChildProcess::fork([&] { return be_source(PolledSocket(ends.source, size_bytes)); }));
  ends.source = obj::UniqueFd(-1);
  const CpuPlace place(1);
  PolledSocket socket(ends.reader, size_bytes);
  std::vector<double> latencies;
  while (latencies.size() < count) {
    const uint64_t started_ns = obj::monotonic_ns();
    if (!socket.send(kOrderBytes) || !socket.receive(size_bytes)) return system_failure("recv");
    latencies.push_back(static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3);
  }
  return median(std::move(latencies));
}

}  // namespace objbench
