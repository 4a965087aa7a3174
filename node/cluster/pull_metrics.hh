// SPDX-License-Identifier: Apache-2.0
// node/cluster/pull_metrics.hh -- where pulls spend their time and where their bytes come from.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/flat_map.hh"
#include "fabric/read_transport.hh"
#include "node/base/duration_histogram.hh"

namespace obj {

struct PullLatency {
  DurationHistogram lookup;    // from the request until the directory names a copy
  DurationHistogram restore;   // the transfer, if it began from a holder's storage
  DurationHistogram queue;     // from the lookup until the first read is posted
  DurationHistogram transfer;  // from then until the local copy is sealed
};

// The times at which one requested object passed from phase to phase. Pure.
class PullTimeline {
 public:
  explicit PullTimeline(uint64_t requested_ns = 0)
      : requested_ns_(requested_ns), located_ns_(requested_ns) {}

  // The directory named a copy, in a holder's memory or in storage only.
  void on_located(bool is_in_memory, uint64_t now_ns) {
    if (!std::exchange(is_located_, true)) located_ns_ = now_ns;
    if (is_in_memory) in_memory_ns_ = std::min(in_memory_ns_, now_ns);
  }

  // The phases add up to the time from the request to `sealed_ns`.
  void record(uint64_t first_read_ns, uint64_t sealed_ns, PullLatency& latency) const {
    latency.lookup.add(requested_ns_, located_ns_);
    latency.queue.add(located_ns_, first_read_ns);
    const bool is_from_storage = is_located_ && first_read_ns < in_memory_ns_;
    if (is_from_storage) latency.restore.add(first_read_ns, sealed_ns);
    latency.transfer.add(is_from_storage ? sealed_ns : first_read_ns, sealed_ns);
  }

 private:
  uint64_t requested_ns_;
  uint64_t located_ns_;
  uint64_t in_memory_ns_ = UINT64_MAX;
  bool is_located_ = false;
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
    ByHolder& holders = by_transport_[static_cast<size_t>(via)];
    const bool has_entry = holders.size() < kHoldersMax || holders.contains(holder);
    holders[has_entry ? holder : kOtherHolders] += size_bytes;
  }
  const ByHolder& by_holder(ReadVia via) const { return by_transport_[static_cast<size_t>(via)]; }

 private:
  std::array<ByHolder, 3> by_transport_;
};

}  // namespace obj
