// SPDX-License-Identifier: Apache-2.0
// node/get/pull_metrics.hh -- where pulls spend their time and where their bytes come from.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/containers/flat_map.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/read_transport.hh"
#include "node/base/duration_histogram.hh"

namespace obj {

struct PullLatency {
  DurationHistogram lookup;    // from the request until the directory names a copy
  DurationHistogram restore;   // the transfer, if it began from a holder's storage
  DurationHistogram queue;     // from the lookup until the first read is posted
  DurationHistogram transfer;  // from then until the local copy is sealed

  // The phases add up to the time from the request to `sealed_ns`.
  void add(const PullTimeline& times, uint64_t sealed_ns, uint64_t count = 1) {
    const bool is_located = times.located_ns != kForeverNs;
    const uint64_t located_ns = is_located ? times.located_ns : times.requested_ns;
    const uint64_t first_read_ns = std::min(times.first_read_ns, sealed_ns);
    lookup.add(times.requested_ns, located_ns, count);
    queue.add(located_ns, first_read_ns, count);
    const bool is_from_storage = is_located && first_read_ns < times.in_memory_ns;
    if (is_from_storage) restore.add(first_read_ns, sealed_ns, count);
    transfer.add(is_from_storage ? sealed_ns : first_read_ns, sealed_ns, count);
  }
};

// The bytes of successful reads, by transport and holder. A holder does not see one-sided reads
// (shared memory, verbs), so only its readers can tell how much it sent.
class ReceivedBytes {
 public:
  // Each entry becomes a time series. Further holders are added up under kOtherHolders.
  static constexpr size_t kHoldersMax = 256;
  static constexpr uint32_t kOtherHolders = 0;  // no node has this number
  using ByHolder = FlatMap<uint32_t, uint64_t>;

  void add(ReadVia via, uint32_t holder, uint64_t size_bytes) {
    total_ += size_bytes;
    ByHolder& holders = by_transport_[static_cast<size_t>(via)];
    if (auto known = holders.find(holder); known != holders.end()) {
      known.value() += size_bytes;
    } else {
      holders[holders.size() < kHoldersMax ? holder : kOtherHolders] += size_bytes;
    }
  }
  const ByHolder& by_holder(ReadVia via) const { return by_transport_[static_cast<size_t>(via)]; }
  uint64_t total() const { return total_; }

 private:
  uint64_t total_ = 0;
  std::array<ByHolder, 3> by_transport_;
};

}  // namespace obj
