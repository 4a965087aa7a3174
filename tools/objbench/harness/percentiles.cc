// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/percentiles.hh"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstddef>

#include "base/check.hh"

namespace objbench {
namespace {

// The sample that `rank` others precede in order.
double at_rank(std::vector<double>& samples, size_t rank) {
  const auto place = samples.begin() + static_cast<std::ptrdiff_t>(rank);
  std::nth_element(samples.begin(), place, samples.end());
  return *place;
}

}  // namespace

double percentile(std::vector<double> samples, double fraction) {
  OBJ_CHECK(!samples.empty());
  OBJ_CHECK(fraction >= 0 && fraction <= 1);
  const auto rank = static_cast<size_t>(std::ceil(fraction * static_cast<double>(samples.size())));
  return at_rank(samples, std::max<size_t>(rank, 1) - 1);
}

double median(std::vector<double> samples) {
  OBJ_CHECK(!samples.empty());
  const size_t half = samples.size() / 2;
  const double upper = at_rank(samples, half);
  if (samples.size() % 2 == 1) return upper;
  return (at_rank(samples, half - 1) + upper) / 2;
}

// Values below kSteps have a bucket each. Above, the highest bit chooses a group of kSteps buckets
// and the next kStepBits bits the one in it.
uint32_t LatencyHistogram::bucket_of(uint64_t latency_ns) {
  if (latency_ns < kSteps) return static_cast<uint32_t>(latency_ns);
  const auto shift = static_cast<uint32_t>(std::bit_width(latency_ns)) - 1 - kStepBits;
  const auto step = static_cast<uint32_t>(latency_ns >> shift) - kSteps;
  return (shift + 1) * kSteps + step;
}

uint64_t LatencyHistogram::upper_end_ns(uint32_t bucket) {
  if (bucket < kSteps) return bucket;
  const uint32_t shift = bucket / kSteps - 1;
  const uint64_t start = uint64_t{kSteps + bucket % kSteps} << shift;
  return start + (uint64_t{1} << shift) - 1;
}

void LatencyHistogram::record(uint64_t latency_ns) {
  counts_[bucket_of(latency_ns)]++;
  count_++;
  max_ns_ = std::max(max_ns_, latency_ns);
}

void LatencyHistogram::merge(const LatencyHistogram& other) {
  for (uint32_t bucket = 0; bucket < kBuckets; bucket++) counts_[bucket] += other.counts_[bucket];
  count_ += other.count_;
  max_ns_ = std::max(max_ns_, other.max_ns_);
}

uint64_t LatencyHistogram::percentile_ns(double fraction) const {
  OBJ_CHECK(fraction >= 0 && fraction <= 1);
  const auto rank = static_cast<uint64_t>(std::ceil(fraction * static_cast<double>(count_)));
  uint64_t seen = 0;
  for (uint32_t bucket = 0; bucket < kBuckets; bucket++) {
    seen += counts_[bucket];
    if (seen >= std::max<uint64_t>(rank, 1)) return std::min(upper_end_ns(bucket), max_ns_);
  }
  return max_ns_;
}

}  // namespace objbench
