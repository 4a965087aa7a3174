// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/pull_figures.cc -- ucx_*: gets and range reads of large and small objects
// of another node.
#include <fmt/format.h>

#include "tools/objbench/baselines/loopback_tcp.hh"
#include "tools/objbench/baselines/perftest.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/figures/remote_gets.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

constexpr uint64_t k64M = uint64_t{64} << 20;
constexpr uint64_t k1G = uint64_t{1} << 30;
constexpr uint64_t kYardstickBytes = uint64_t{1} << 30;  // moved by each run of ucx_perftest
constexpr uint32_t kRawPasses = 5;
constexpr uint32_t k64MPulls = 15;
constexpr uint32_t k1GPulls = 3;

// A figure without its yardstick, which is measured when the nodes are gone and leave it the cores.
Outcome<Measurement> measure_pulls(const Surroundings& surroundings, const std::string& transports,
                                   uint64_t size_bytes, uint32_t count) {
  // The object, one that is being freed while the next is put, and room to spare.
  const RemoteStageOptions options{.memory_bytes = size_bytes * 9 / 4 + k64M,
                                   .transports = transports};
  return on_remote_stage(
      surroundings, options, [&](const RemoteStage& stage) -> Outcome<Measurement> {
        OBJ_TRY(const auto speeds, pull_speeds(stage, size_bytes, count));
        return Measurement{median(speeds) / 1e9,
                           {},
                           count,
                           fmt::format("gets from {:.2f} to {:.2f}", percentile(speeds, 0) / 1e9,
                                       percentile(speeds, 1) / 1e9)};
      });
}

Outcome<Measurement> measure_tcp_pull(const Surroundings& surroundings, uint64_t size_bytes,
                                      uint32_t count) {
  OBJ_TRY(Measurement figure, measure_pulls(surroundings, "tcp", size_bytes, count));
  OBJ_TRY(const double raw, raw_tcp_stream_bytes_per_second(size_bytes, kRawPasses));
  figure.yardstick = raw / 1e9;
  return figure;
}

constexpr size_t kManyObjects = 10'000;
constexpr uint32_t kManyRounds = 5;
constexpr size_t kGets = 2000;

Outcome<Measurement> measure_get_4k(const Surroundings& surroundings, Locations locations) {
  auto outcome = small_get_latency(surroundings, {}, locations, kGets);
  if (!outcome) return outcome;
  OBJ_TRY(const double bare_us, bare_get_us());
  outcome->yardstick = bare_us;
  if (locations == Locations::kInTicket) return outcome;
  // A get with an unknown location first asks the directory.
  OBJ_TRY(const double round_trip_us, message_round_trip_us("tcp"));
  outcome->yardstick = bare_us + round_trip_us;
  outcome->note +=
      fmt::format("; three processes {:.1f} us, round trip {:.1f} us ({} -t ucp_am_lat)", bare_us,
                  round_trip_us, perftest_version());
  return outcome;
}

Outcome<Measurement> measure_tcp_read(const Surroundings& surroundings, size_t size_bytes,
                                      size_t count) {
  const auto read = [&](const RemoteStage& stage) {
    return direct_read_latency(stage, size_bytes, count, Objects::kFresh);
  };
  OBJ_TRY(Measurement figure, on_remote_stage(surroundings, {}, read));
  OBJ_TRY(figure.yardstick, bare_read_us(size_bytes, count));
  return figure;
}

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

Outcome<Measurement> measure_tcp_pull_64m(const Surroundings& surroundings) {
  return measure_tcp_pull(surroundings, k64M, k64MPulls);
}

Outcome<Measurement> measure_tcp_pull_1g(const Surroundings& surroundings) {
  return measure_tcp_pull(surroundings, k1G, k1GPulls);
}

Outcome<Measurement> measure_shm_pull_64m(const Surroundings& surroundings) {
  // Connections begin on TCP; what they carry then goes through shared memory.
  OBJ_TRY(Measurement figure, measure_pulls(surroundings, "tcp,shm", k64M, k64MPulls));
  // Messages as large as the object: the program reads the same memory again and again, and a chunk
  // of it would stay in the cache, where no object is.
  OBJ_TRY(const PerftestResult get, run_perftest({.test = "ucp_get",
                                                  .size_bytes = k64M,
                                                  .iterations = kYardstickBytes / k64M,
                                                  .transports = "shm"}));
  figure.yardstick = get.bytes_per_second / 1e9;
  figure.note += "; " + perftest_version() + ", messages of 64 MiB";
  return figure;
}

Outcome<Measurement> measure_tcp_multi_get_4k(const Surroundings& surroundings) {
  return on_remote_stage(surroundings, {}, [](const RemoteStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const auto rates, small_multi_get_rates(stage, kManyObjects, kManyRounds));
    return Measurement{median(rates),
                       {},
                       kManyRounds * kManyObjects,
                       fmt::format("{} calls, from {:.0f} to {:.0f}", kManyRounds,
                                   percentile(rates, 0), percentile(rates, 1))};
  });
}

Outcome<Measurement> measure_tcp_get_4k_cached(const Surroundings& surroundings) {
  return measure_get_4k(surroundings, Locations::kInTicket);
}

Outcome<Measurement> measure_tcp_get_4k_cold(const Surroundings& surroundings) {
  return measure_get_4k(surroundings, Locations::kUnknown);
}

Outcome<Measurement> measure_tcp_read_4k(const Surroundings& surroundings) {
  return measure_tcp_read(surroundings, 4096, kGets);
}

Outcome<Measurement> measure_tcp_read_1m(const Surroundings& surroundings) {
  return measure_tcp_read(surroundings, kMiB, 100);
}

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
