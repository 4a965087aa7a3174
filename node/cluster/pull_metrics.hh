// SPDX-License-Identifier: Apache-2.0
// node/cluster/pull_metrics.hh -- where pulls spend their time and where their bytes come from.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "base/flat_map.hh"
#include "fabric/read_transport.hh"
#include "node/base/duration_histogram.hh"

namespace obj {

struct PullLatency {
  DurationHistogram lookup;    // from the request until the directory names a copy
  DurationHistogram restore;   // from then until a holder has read that copy back from storage
  DurationHistogram queue;     // from then until the first read is posted
  DurationHistogram transfer;  // from then until the local copy is sealed
};

// The times at which one requested object passed from phase to phase. Pure.
class PullTimeline {
 public:
  explicit PullTimeline(uint64_t requested_ns = 0)
      : requested_ns_(requested_ns), located_ns_(requested_ns), readable_ns_(requested_ns) {}

  // The directory named a copy, in a holder's memory or in storage only.
  void on_located(bool is_in_memory, uint64_t now_ns) {
    if (is_readable_) return;
    if (!was_in_storage_) located_ns_ = now_ns;
    readable_ns_ = now_ns;
    (is_in_memory ? is_readable_ : was_in_storage_) = true;
  }

  // The phases add up to the time from the request to `sealed_ns`.
  void record(uint64_t first_read_ns, uint64_t sealed_ns, PullLatency& latency) const {
    latency.lookup.add(requested_ns_, located_ns_);
    if (was_in_storage_) latency.restore.add(located_ns_, readable_ns_);
    latency.queue.add(readable_ns_, first_read_ns);
    latency.transfer.add(first_read_ns, sealed_ns);
  }

 private:
  uint64_t requested_ns_;
  uint64_t located_ns_;
  uint64_t readable_ns_;
  bool was_in_storage_ = false;
  bool is_readable_ = false;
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
