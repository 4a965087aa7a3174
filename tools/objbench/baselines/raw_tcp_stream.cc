// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/raw_tcp_stream.hh"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <vector>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/objbench/baselines/copy_speed.hh"
#include "tools/objbench/baselines/loopback_tcp.hh"
#include "tools/child_process.hh"
#include "tools/objbench/harness/cpu_place.hh"
#include "tools/objbench/harness/percentiles.hh"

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

}  // namespace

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
    speeds.push_back(bytes_per_second(size_bytes, obj::monotonic_ns() - started_ns));
  }
  return median(std::move(speeds));
}

}  // namespace objbench
