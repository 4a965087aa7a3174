// SPDX-License-Identifier: Apache-2.0
// node/base/duration_histogram.hh -- counts durations in the fixed buckets of the status report.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace obj {

class DurationHistogram {
 public:
  // Inclusive upper bounds, from one RDMA read to the time after which a pull gives up. Prometheus
  // can add up the histograms of two nodes only if their bounds are equal, so these never change.
  static constexpr std::array<uint64_t, 20> kBoundsUs = {
      10,      25,        50,        100,       250,        500,       1'000,
      2'500,   5'000,     10'000,    25'000,    50'000,     100'000,   250'000,
      500'000, 1'000'000, 2'500'000, 5'000'000, 10'000'000, 30'000'000};
  using Buckets = std::array<uint64_t, kBoundsUs.size()>;

  // An end before the start counts as zero.
  void add(uint64_t start_ns, uint64_t end_ns, uint64_t count = 1) {
    const uint64_t duration_ns = end_ns - std::min(start_ns, end_ns);
    size_t bucket = kFirstBucketOfWidth[static_cast<size_t>(std::bit_width(duration_ns))];
    while (bucket < kBoundsUs.size() && duration_ns > kBoundsUs[bucket] * 1000) bucket++;
    if (bucket < kBoundsUs.size()) buckets_[bucket] += count;
    count_ += count;
    sum_s_ += static_cast<double>(duration_ns) * 1e-9 * static_cast<double>(count);
  }

  void add(const DurationHistogram& other) {
    for (size_t i = 0; i < buckets_.size(); i++) buckets_[i] += other.buckets_[i];
    count_ += other.count_;
    sum_s_ += other.sum_s_;
  }

  // For each bound, the number of durations that did not exceed it.
  Buckets cumulative() const {
    Buckets sums = buckets_;
    for (size_t i = 1; i < sums.size(); i++) sums[i] += sums[i - 1];
    return sums;
  }
  uint64_t count() const { return count_; }
  double sum_s() const { return sum_s_; }

 private:
  // For each number of bits, the first bucket that such a duration in nanoseconds can be in.
  static constexpr std::array<uint8_t, 65> kFirstBucketOfWidth = [] {
    std::array<uint8_t, 65> first{};
    for (size_t width = 1; width < first.size(); width++) {
      for (const uint64_t bound_us : kBoundsUs) {
        if (bound_us * 1000 < uint64_t{1} << (width - 1)) first[width]++;
      }
    }
    return first;
  }();

  Buckets buckets_{};
  uint64_t count_ = 0;
  double sum_s_ = 0;  // 64 bits of nanoseconds would overflow in days with many concurrent gets
};

}  // namespace obj
