// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/range_figures.cc -- ucx_tcp_ranges_*: batches of remote objects read into
// the caller's memory, beside a get of the same objects.
#include <fmt/format.h>

#include "tools/objbench/figures/remote_figures.hh"
#include "tools/objbench/figures/remote_gets.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

Outcome<Measurement> measure_tcp_ranges(const Surroundings& surroundings, const RangeShape& shape,
                                        RangeBuffer buffer) {
  const RemoteStageOptions options{.memory_bytes = shape.total_bytes() * 9 / 4 + 64 * kMiB};
  return on_remote_stage(
      surroundings, options, [&](const RemoteStage& stage) -> Outcome<Measurement> {
        OBJ_TRY(const BatchSpeeds speeds, range_speeds(stage, shape, buffer));
        return Measurement{
            median(speeds.ranges) / 1e9, median(speeds.gets) / 1e9, shape.rounds,
            fmt::format("calls from {:.2f} to {:.2f}", percentile(speeds.ranges, 0) / 1e9,
                        percentile(speeds.ranges, 1) / 1e9)};
      });
}

}  // namespace

Outcome<Measurement> measure_tcp_ranges_8m(const Surroundings& surroundings) {
  return measure_tcp_ranges(surroundings, kLargeRanges, RangeBuffer::kOrdinary);
}

Outcome<Measurement> measure_tcp_ranges_128k(const Surroundings& surroundings) {
  return measure_tcp_ranges(surroundings, kSmallRanges, RangeBuffer::kOrdinary);
}

Outcome<Measurement> measure_tcp_registered_8m(const Surroundings& surroundings) {
  return measure_tcp_ranges(surroundings, kLargeRanges, RangeBuffer::kRegistered);
}

Outcome<Measurement> measure_tcp_registered_128k(const Surroundings& surroundings) {
  return measure_tcp_ranges(surroundings, kSmallRanges, RangeBuffer::kRegistered);
}

}  // namespace objbench
