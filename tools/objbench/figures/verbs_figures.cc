// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/verbs_figures.cc -- verbs_*: objects of another node by RDMA reads, beside
// the same reads by perftest on the same device.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <functional>

#include "base/clock.hh"
#include "tools/objbench/baselines/perftest.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/figures/remote_gets.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/rdma_device.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

constexpr uint64_t kVerbsChunkBytes = kMiB;  // objd's default object_chunk_size
constexpr uint64_t kVerbsSmallBytes = 4096;

// verbs_pull_64m.
constexpr uint64_t kPullBytes = 64 * kMiB;
constexpr uint32_t kPulls = 15;
constexpr uint32_t kPullDepth = 16;  // chunks that objd has posted to one source by default
constexpr uint64_t kPullReads = 512;

// verbs_get_4k_cached and verbs_get_4k_cold.
constexpr size_t kVerbsGets = 1000;

// verbs_multi_get_4k.
constexpr size_t kVerbsManyObjects = 1000;
constexpr uint32_t kVerbsManyRounds = 15;
constexpr uint32_t kManyDepth = 128;  // reads of a queue pair, objd's and perftest's default
constexpr uint64_t kManyReads = 5000;

// verbs_source_cpu.
constexpr uint64_t kCpuBytes = 256 * kMiB;
constexpr uint32_t kCpuPulls = 4;
constexpr uint32_t kIdleS = 2;

// Two nodes on the device's address, whose reads go over it and nothing else, or over UCX.
RemoteStageOptions stage_options(const RdmaDevice& device, uint64_t object_bytes,
                                 const char* transport) {
  RemoteStageOptions options{.memory_bytes = object_bytes * 9 / 4 + 64 * kMiB,
                             .arguments = {"--transport", transport}};
  if (!device.address.empty()) options.address = device.address;
  if (transport == std::string_view("verbs")) {
    options.arguments.insert(options.arguments.end(), {"--rdma-device", device.text()});
  }
  return options;
}

std::string range_text(const std::vector<double>& values, double unit, const RdmaDevice& device) {
  return fmt::format("on {}, from {:.0f} to {:.0f}", device.text(), percentile(values, 0) / unit,
                     percentile(values, 1) / unit);
}

std::string yardstick_note(const Measurement& figure, const char* program) {
  const char* const end = figure.yardstick ? "" : " was not measured: it printed no finite number";
  return ib_perftest_version(program) + end;
}

// The yardstick runs before the nodes start and after they are gone, so that it has the cores and
// the device for itself; the better run counts, since others may work beside either.
Outcome<Measurement> beside_ib_read_bw(const IbReadSpec& spec,
                                       const std::function<Outcome<Measurement>()>& measure,
                                       double (*value_of)(const IbBandwidth& reads)) {
  OBJ_TRY(const auto before, run_ib_read_bw(spec));
  OBJ_TRY(Measurement figure, measure());
  OBJ_TRY(const auto after, run_ib_read_bw(spec));
  for (const auto& reads : {before, after}) {
    if (reads) figure.yardstick = std::max(figure.yardstick.value_or(0), value_of(*reads));
  }
  figure.note += fmt::format("; {}, {} reads of {} B in flight",
                             yardstick_note(figure, "ib_read_bw"), spec.depth, spec.size_bytes);
  return figure;
}

struct SourceCpu {
  double pulling = 0;  // % of the time that the source's process was on a processor
  double idle = 0;     // the same while nobody pulls
};

// CPU and wall time of one pull.
Outcome<std::array<double, 2>> pull_times_us(const RemoteStage& stage) {
  const std::vector<obj_id> ids = random_ids(1);
  OBJ_DO(store_marked(stage.source, ids, kCpuBytes));
  OBJ_TRY(const uint64_t before_ns, run_time_ns(stage.source_pid));
  OBJ_TRY(const double wall_us, timed_get_us(stage.reader, ids.front(), kCpuBytes));
  OBJ_TRY(const uint64_t after_ns, run_time_ns(stage.source_pid));
  OBJ_DO(remove_all(stage.source, ids));
  return std::array{static_cast<double>(after_ns - before_ns) / 1e3, wall_us};
}

Outcome<double> idle_cpu_of(pid_t pid) {
  OBJ_TRY(const uint64_t before_ns, run_time_ns(pid));
  const uint64_t started_ns = obj::monotonic_ns();
  ::sleep(kIdleS);
  const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
  OBJ_TRY(const uint64_t after_ns, run_time_ns(pid));
  return 100 * static_cast<double>(after_ns - before_ns) / static_cast<double>(elapsed_ns);
}

Outcome<SourceCpu> source_cpu(const Surroundings& surroundings, const RdmaDevice& device,
                              const char* transport) {
  SourceCpu cpu;
  RemoteStageOptions options = stage_options(device, kCpuBytes, transport);
  options.reader_has_directory = true;  // its thread would count as the source's
  OBJ_DO(
      on_remote_stage(surroundings, options, [&](const RemoteStage& stage) -> Outcome<Measurement> {
        double used_us = 0;
        double wall_us = 0;
        for (uint32_t i = 0; i < kCpuPulls; i++) {
          OBJ_TRY(const auto times_us, pull_times_us(stage));
          used_us += times_us[0];
          wall_us += times_us[1];
        }
        cpu.pulling = 100 * used_us / wall_us;
        OBJ_TRY(cpu.idle, idle_cpu_of(stage.source_pid));
        return Measurement{};
      }));
  return cpu;
}

Outcome<Measurement> small_verbs_get(const Surroundings& surroundings, Locations locations) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(surroundings.rdma_device));
  OBJ_TRY(Measurement figure, small_get_latency(surroundings, stage_options(device, 0, "verbs"),
                                                locations, kVerbsGets));
  figure.note = fmt::format("on {}, {}", device.text(), figure.note);
  OBJ_TRY(figure.yardstick,
          run_ib_read_lat(
              {.device = device, .size_bytes = kVerbsSmallBytes, .iterations = kVerbsGets}));
  figure.note += "; " + yardstick_note(figure, "ib_read_lat");
  // On a software device the time goes to system calls and context switches, not to the read.
  figure.has_target = !device.is_software;
  if (device.is_software) figure.note += "; no target on a software RDMA device";
  return figure;
}

Outcome<Measurement> small_verbs_read(const Surroundings& surroundings, Objects objects) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(surroundings.rdma_device));
  const auto read = [&](const RemoteStage& stage) {
    return direct_read_latency(stage, kVerbsSmallBytes, kVerbsGets, objects);
  };
  OBJ_TRY(Measurement figure,
          on_remote_stage(surroundings, stage_options(device, 0, "verbs"), read));
  OBJ_TRY(figure.yardstick,
          run_ib_read_lat(
              {.device = device, .size_bytes = kVerbsSmallBytes, .iterations = kVerbsGets}));
  figure.note += fmt::format("; on {}; {}", device.text(), yardstick_note(figure, "ib_read_lat"));
  return figure;
}

Outcome<Measurement> registered_ranges(const Surroundings& surroundings, const RangeShape& shape) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(surroundings.rdma_device));
  const auto read = [&](const RemoteStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const BatchSpeeds speeds, range_speeds(stage, shape, RangeBuffer::kRegistered));
    OBJ_TRY(const nlohmann::json status, stage.reader.status());
    const auto direct_bytes = status.at("buffers").at("rdma_direct_bytes").get<uint64_t>() +
                              status.value("/cluster/direct/verbs_bytes"_json_pointer, uint64_t{0});
    const uint64_t all_bytes = (shape.rounds + 1) * shape.total_bytes();
    return Measurement{
        median(speeds.ranges) / 1e6,
        {},
        shape.rounds,
        fmt::format("{}; {} bytes copied; a get: {:.0f}", range_text(speeds.ranges, 1e6, device),
                    all_bytes - std::min(direct_bytes, all_bytes), median(speeds.gets) / 1e6)};
  };
  const uint64_t read_bytes = std::min<uint64_t>(shape.object_bytes, kVerbsChunkBytes);
  // Smaller arenas than for a pull, so that the buffer fits into the guest too.
  const RemoteStageOptions options = stage_options(device, shape.total_bytes() * 5 / 8, "verbs");
  return beside_ib_read_bw(
      {.device = device,
       .size_bytes = read_bytes,
       .depth = kPullDepth,
       .iterations = kPullReads * kVerbsChunkBytes / read_bytes},
      [&] { return on_remote_stage(surroundings, options, read); },
      [](const IbBandwidth& reads) { return reads.bytes_per_second / 1e6; });
}

}  // namespace

Outcome<Measurement> measure_verbs_registered_8m(const Surroundings& surroundings) {
  return registered_ranges(surroundings, kLargeRanges);
}

Outcome<Measurement> measure_verbs_registered_128k(const Surroundings& surroundings) {
  return registered_ranges(surroundings, kSmallRanges);
}

Outcome<Measurement> measure_verbs_pull_64m(const Surroundings& surroundings) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(surroundings.rdma_device));
  const auto pull = [&](const RemoteStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const auto speeds, pull_speeds(stage, kPullBytes, kPulls));
    return Measurement{median(speeds) / 1e6, {}, kPulls, range_text(speeds, 1e6, device)};
  };
  return beside_ib_read_bw(
      {.device = device,
       .size_bytes = kVerbsChunkBytes,
       .depth = kPullDepth,
       .iterations = kPullReads},
      [&] {
        return on_remote_stage(surroundings, stage_options(device, kPullBytes, "verbs"), pull);
      },
      [](const IbBandwidth& reads) { return reads.bytes_per_second / 1e6; });
}

Outcome<Measurement> measure_verbs_get_4k_cached(const Surroundings& surroundings) {
  return small_verbs_get(surroundings, Locations::kInTicket);
}

Outcome<Measurement> measure_verbs_get_4k_cold(const Surroundings& surroundings) {
  return small_verbs_get(surroundings, Locations::kUnknown);
}

Outcome<Measurement> measure_verbs_read_4k_again(const Surroundings& surroundings) {
  return small_verbs_read(surroundings, Objects::kSame);
}

Outcome<Measurement> measure_verbs_read_4k(const Surroundings& surroundings) {
  return small_verbs_read(surroundings, Objects::kFresh);
}

Outcome<Measurement> measure_verbs_multi_get_4k(const Surroundings& surroundings) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(surroundings.rdma_device));
  const auto get_many = [&](const RemoteStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const auto rates, small_multi_get_rates(stage, kVerbsManyObjects, kVerbsManyRounds));
    return Measurement{
        median(rates), {}, kVerbsManyRounds * kVerbsManyObjects, range_text(rates, 1, device)};
  };
  return beside_ib_read_bw(
      {.device = device,
       .size_bytes = kVerbsSmallBytes,
       .depth = kManyDepth,
       .iterations = kManyReads},
      [&] { return on_remote_stage(surroundings, stage_options(device, 0, "verbs"), get_many); },
      [](const IbBandwidth& reads) { return reads.reads_per_second; });
}

Outcome<Measurement> measure_verbs_source_cpu(const Surroundings& surroundings) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(surroundings.rdma_device));
  OBJ_TRY(const SourceCpu verbs, source_cpu(surroundings, device, "verbs"));
  OBJ_TRY(const SourceCpu ucx, source_cpu(surroundings, device, "ucx"));
  return Measurement{
      verbs.pulling, ucx.pulling, kCpuPulls,
      fmt::format("of objd's threads, on {}; UCX over TCP; while nobody pulls {:.2f} and {:.2f} %",
                  device.text(), verbs.idle, ucx.idle)};
}

}  // namespace objbench
