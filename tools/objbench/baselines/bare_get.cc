// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/bare_get.hh"

#include <sched.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <vector>

#include "base/clock.hh"
#include "tools/child_process.hh"
#include "tools/objbench/harness/cpu_place.hh"
#include "tools/objbench/baselines/loopback_tcp.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/shared_value.hh"

namespace objbench {
namespace {

constexpr size_t kOrderBytes = 64;
constexpr size_t kBareObjectBytes = 4096;
constexpr size_t kBareGets = 2000;
constexpr uint64_t kPatienceNs = 5'000'000'000;

// Asks epoll before it receives, as UCX does.
class PolledSocket {
 public:
  explicit PolledSocket(const obj::UniqueFd& socket) : socket_(socket.get()) {
    epoll_event interest{.events = EPOLLIN, .data = {}};
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, socket_, &interest);
  }

  bool send(size_t bytes) { return ::send(socket_, buffer_.data(), bytes, MSG_NOSIGNAL) > 0; }
  bool receive(size_t bytes) {
    for (epoll_event ready; ::epoll_wait(epoll_.get(), &ready, 1, 0) == 0;) ::sched_yield();
    return ::recv(socket_, buffer_.data(), bytes, MSG_WAITALL) > 0;
  }

 private:
  const int socket_;
  const obj::UniqueFd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
  std::array<std::byte, kBareObjectBytes> buffer_{};
};

// Both go on until they are killed.
int be_source(PolledSocket socket) {
  const CpuPlace place(0);
  while (socket.receive(kOrderBytes) && socket.send(kBareObjectBytes)) {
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

}  // namespace objbench
