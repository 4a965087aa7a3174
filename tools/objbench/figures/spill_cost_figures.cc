// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/spill_cost_figures.cc -- what spilling costs, and what it is worth: CPU,
// memory, and a working set that does not fit.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.hh"
#include "spill/checksum.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/spill_stage.hh"
#include "tools/objbench/harness/temporary_directory.hh"

namespace objbench {
namespace {

// A thread with a client of its own that gets and releases one object every 100 us, of a few that
// are pinned. It begins at once.
class ResidentReader {
 public:
  static Outcome<ResidentReader> start(const std::string& socket);

  ResidentReader(ResidentReader&&) = default;

  // Of each get with its release. An error: one of the objects was not there.
  Outcome<LatencyHistogram> stop();

 private:
  struct Findings {
    LatencyHistogram latencies;
    Outcome<void> trouble;
  };
  ResidentReader(Client client, std::vector<obj_id> ids);

  std::unique_ptr<Findings> findings_;  // the thread's until it has ended
  std::jthread thread_;
};

constexpr size_t kResidentObjects = 64;
constexpr size_t kResidentBytes = 4096;
constexpr std::chrono::microseconds kPause{100};

Outcome<uint64_t> timed_get(const Client& client, const obj_id& id) {
  const uint64_t started_ns = obj::monotonic_ns();
  obj_view view;
  OBJ_DO(succeeded(obj_get(client.get(), &id, 0, &view), "obj_get"));
  obj_release(client.get(), &view);
  return obj::monotonic_ns() - started_ns;
}

Outcome<ResidentReader> ResidentReader::start(const std::string& socket) {
  OBJ_TRY(Client client, Client::open(socket));
  std::vector<obj_id> ids = random_ids(kResidentObjects);
  const std::vector<std::byte> data(kResidentBytes);
  for (const obj_id& id : ids) {
    OBJ_DO(put(client, id, data));
    OBJ_DO(succeeded(obj_pin(client.get(), &id, "objbench"), "obj_pin"));
  }
  return ResidentReader(std::move(client), std::move(ids));
}

ResidentReader::ResidentReader(Client client, std::vector<obj_id> ids)
    : findings_(std::make_unique<Findings>()),
      thread_([client = std::move(client), ids = std::move(ids),
               findings = findings_.get()](const std::stop_token& stop) {
        for (size_t next = 0; !stop.stop_requested() && findings->trouble; next++) {
          const auto latency_ns = timed_get(client, ids[next % ids.size()]);
          if (latency_ns) {
            findings->latencies.record(*latency_ns);
          } else {
            findings->trouble = std::unexpected(latency_ns.error());
          }
          std::this_thread::sleep_for(kPause);
        }
      }) {}

Outcome<LatencyHistogram> ResidentReader::stop() {
  thread_.request_stop();
  thread_.join();
  if (!findings_->trouble) return std::unexpected(findings_->trouble.error());
  return findings_->latencies;
}

constexpr uint64_t kCostArenaBytes = uint64_t{256} << 20;
constexpr uint32_t kInFlight = 32;
constexpr uint32_t kRounds = 3;
constexpr uint64_t kCostDiskBytes = uint64_t{4} << 30;

Outcome<Measurement> on_spill_stage(
    const Surroundings& surroundings,
    const std::function<Outcome<Measurement>(SpillStage&)>& measure) {
  OBJ_TRY(const auto directory,
          TemporaryDirectory::create_storage(surroundings.directory, kCostDiskBytes));
  OBJ_TRY(SpillStage stage, SpillStage::open({.objd = surroundings.objd,
                                              .directory = directory.path(),
                                              .memory_bytes = kCostArenaBytes}));
  return measure(stage);
}

double thread_cpu_seconds() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
}

// Checksums kMovedBytes in objects of 1 MiB, cycling through `memory` as the daemon cycles through
// its arena.
double checksum_cpu_seconds_per_gib(std::span<std::byte> memory) {
  std::ranges::fill(memory, std::byte{0x5a});  // takes the page faults before the clock starts
  const uint64_t objects = memory.size() / kMiB;
  const double before = thread_cpu_seconds();
  for (uint64_t i = 0; i < kMovedBytes / kMiB; i++) {
    [[maybe_unused]] const volatile uint64_t sum =
        obj::spill_checksum(memory.subspan(i % objects * kMiB, kMiB));
  }
  return (thread_cpu_seconds() - before) * (1 << 30) / kMovedBytes;
}

// REQUIRES: the arena is empty.
Outcome<double> checksum_baseline(const SpillStage& stage) {
  OBJ_TRY(const Client client, Client::open(stage.socket()));
  return measure_in_arena(client, kCostArenaBytes, checksum_cpu_seconds_per_gib);
}

}  // namespace

Outcome<Measurement> measure_spill_cpu(const Surroundings& surroundings) {
  return on_spill_stage(surroundings, [](SpillStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const double checksum_seconds, checksum_baseline(stage));
    OBJ_DO(stage.warm_up(kMovedBytes, kMiB));
    const std::vector<obj_id> ids = random_ids(kMovedBytes / kMiB);
    OBJ_TRY(const SpillPass out, stage.write(ids, kMiB));
    OBJ_TRY(const SpillPass in, stage.read(ids, kMiB, kInFlight));
    const double each_way[] = {out.cpu_seconds_per_gib(), in.cpu_seconds_per_gib()};
    return Measurement{*std::ranges::max_element(each_way), checksum_seconds,
                       out.objects + in.objects,
                       fmt::format("the dearer way; objects of 1 MiB, all of the daemon: out "
                                   "{:.3f}, in {:.3f}; arena {}",
                                   each_way[0], each_way[1], stage.pages())};
  });
}

Outcome<Measurement> measure_spill_rss_growth(const Surroundings& surroundings) {
  return on_spill_stage(surroundings, [](SpillStage& stage) -> Outcome<Measurement> {
    OBJ_TRY(const uint64_t before, stage.private_bytes());
    uint64_t peak = before;
    uint64_t looks = 0;
    stage.set_watcher([&] {
      if (const auto now = stage.private_bytes()) peak = std::max(peak, *now);
      looks++;
    });
    const std::vector<obj_id> ids = random_ids(10 * kCostArenaBytes / kMiB);
    OBJ_DO(stage.write(ids, kMiB));
    OBJ_TRY(const uint64_t after, stage.private_bytes());
    peak = std::max(peak, after);
    return Measurement{static_cast<double>(peak - before) / (1 << 20),
                       {},
                       looks,
                       fmt::format("arena {} MiB; besides it {} MiB before, {} at most",
                                   kCostArenaBytes >> 20, before >> 20, peak >> 20)};
  });
}

Outcome<Measurement> measure_working_set_3x(const Surroundings& surroundings) {
  return on_spill_stage(surroundings, [](SpillStage& stage) -> Outcome<Measurement> {
    // The yardstick, as spill_read_1m measures it.
    const std::vector<obj_id> large = random_ids(kMovedBytes / kMiB);
    OBJ_DO(stage.write(large, kMiB));
    OBJ_TRY(const SpillPass once, stage.read(large, kMiB, kInFlight));
    OBJ_DO(stage.remove(large));

    const std::vector<obj_id> ids = random_ids(3 * kCostArenaBytes / kMiB);
    OBJ_DO(stage.write(ids, kMiB));
    uint64_t bytes = 0;
    uint64_t restored = 0;
    double seconds = 0;
    for (uint32_t round = 0; round < kRounds; round++) {
      OBJ_TRY(const SpillPass pass, stage.read(ids, kMiB, kInFlight));
      bytes += pass.bytes;
      restored += pass.restored_objects;
      seconds += pass.seconds;
    }
    return Measurement{
        static_cast<double>(bytes) / seconds / 1e9, once.restored().bytes_per_second() / 1e9,
        ids.size() * kRounds,
        fmt::format("{} rounds over {} MiB, arena {} MiB ({}); {} of {} gets came from storage",
                    kRounds, 3 * kCostArenaBytes >> 20, kCostArenaBytes >> 20, stage.pages(),
                    restored, ids.size() * kRounds)};
  });
}

Outcome<Measurement> measure_get_beside_restores(const Surroundings& surroundings) {
  return on_spill_stage(surroundings, [](SpillStage& stage) -> Outcome<Measurement> {
    const std::vector<obj_id> ids = random_ids(3 * kCostArenaBytes / kMiB);
    OBJ_DO(stage.write(ids, kMiB));
    OBJ_TRY(ResidentReader reader, ResidentReader::start(stage.socket()));
    double seconds = 0;
    for (uint32_t round = 0; round < kRounds; round++) {
      OBJ_TRY(const SpillPass pass, stage.read(ids, kMiB, kInFlight));
      seconds += pass.seconds;
    }
    OBJ_TRY(const LatencyHistogram latencies, reader.stop());
    const auto us = [&](double fraction) {
      return static_cast<double>(latencies.percentile_ns(fraction)) / 1e3;
    };
    return Measurement{
        us(0.99),
        {},
        latencies.count(),
        fmt::format("p50 {:.2f}, p99.9 {:.1f}, longest {:.0f}; {:.1f} GB/s came "
                    "from storage meanwhile",
                    us(0.5), us(0.999), static_cast<double>(latencies.max_ns()) / 1e3,
                    static_cast<double>(kRounds * ids.size() * kMiB) / seconds / 1e9)};
  });
}

}  // namespace objbench
