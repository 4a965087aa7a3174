// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/rate_probe.hh"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <vector>

#include "base/clock.hh"
#include "fabric/direct/batch.hh"
#include "fabric/probe_object.hh"

namespace obj::direct {

Result<uint64_t> measure_rate(const UniqueFd& socket) {
  constexpr uint64_t kLimitNs = 2'000'000'000;
  constexpr int kWaitMs = 50;
  std::vector<std::byte> bytes(kProbeBytes);
  std::array<Read, kProbeWindow> reads;
  reads.fill(
      {.ask = {.size_bytes = kProbeBytes, .generation = kProbeGeneration, .slot = kProbeSlot},
       .destination = bytes.data()});
  Batch batch;
  const uint64_t began_ns = monotonic_ns();
  uint64_t count = 0;
  for (; count < kProbeReads && monotonic_ns() - began_ns < kProbeMeasureNs;
       count += reads.size()) {
    if (const auto sent = batch.send(socket.get(), reads, true); !sent) {
      return std::unexpected(sent.error());
    }
    while (!batch.is_complete()) {
      if (monotonic_ns() - began_ns >= kLimitNs) {
        return std::unexpected(Error{ErrorCode::kTimeout, 0, "probe: no answer in time"});
      }
      OBJ_TRY(const size_t received, batch.receive(socket.get(), MSG_DONTWAIT));
      pollfd readable{socket.get(), POLLIN, 0};
      if (received == 0) ::poll(&readable, 1, kWaitMs);
    }
  }
  const uint64_t elapsed_ns = monotonic_ns() - began_ns;
  if (!std::ranges::equal(bytes, probe_content())) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "probe: the data arrived damaged"});
  }
  return count * kProbeBytes * 1'000'000'000 / elapsed_ns;
}

}  // namespace obj::direct
