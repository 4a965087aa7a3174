// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/pull_figures.cc -- ucx_*_pull_*: large objects of another node at
// the speed of the transport.
#include <fmt/format.h>

#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/baselines/raw_tcp_stream.hh"
#include "tools/objbench/figures/remote_figures.hh"
#include "tools/objbench/figures/remote_gets.hh"
#include "tools/objbench/harness/remote_stage.hh"
#include "tools/objbench/baselines/ucx_perftest.hh"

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

}  // namespace objbench
