// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/spill_figures.cc -- spill_write_*, spill_read_1m, durable_put_64m and
// restore_4k: to storage and back at the speed of the file system.
#include <fmt/format.h>

#include <span>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/baselines/fio.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/spill_stage.hh"
#include "tools/objbench/harness/temporary_directory.hh"

namespace objbench {
namespace {

constexpr uint64_t k4K = 4 << 10;
constexpr uint64_t kSmallArenaBytes = uint64_t{64} << 20;
constexpr uint64_t kLargeArenaBytes = uint64_t{512} << 20;  // holds kRandomReads objects
constexpr uint32_t kLargeInFlight = 64;
constexpr uint32_t kSmallInFlight = 256;
constexpr uint32_t kRandomDepth = 32;
constexpr size_t kRandomReads = 100'000;
// What is spilled, and segments that wait to be used again.
constexpr uint64_t kDiskBytes = uint64_t{3} << 30;

// What is written goes when the figure has been measured.
Outcome<Measurement> in_directory(
    const Surroundings& surroundings,
    const std::function<Outcome<Measurement>(const std::string&)>& measure) {
  OBJ_TRY(const auto directory,
          TemporaryDirectory::create_storage(surroundings.directory, kDiskBytes));
  return measure(directory.path());
}

std::string stage_text(const SpillStage& stage) {
  return fmt::format("arena {}, {}", stage.pages(), stage.driver().value_or("unknown driver"));
}

// On objd's own files: the same disk is twice as fast in one place as in another.
Outcome<FioResult> run_fio_on(const std::string& directory, FioSpec spec) {
  OBJ_TRY(spec.files, written_files(directory, kMovedBytes));
  return run_fio(spec);
}

std::string fio_note(const std::string& stage, const FioResult& fio) {
  return fmt::format("{}; {} io_uring O_DIRECT on the same files, buffers on {}", stage,
                     fio.version, fio.memory);
}

struct Write {
  SpillPass pass;
  std::string stage;
};

Outcome<Write> write_once(const Surroundings& surroundings, const std::string& directory,
                          uint64_t size_bytes) {
  OBJ_TRY(SpillStage stage, SpillStage::open({.objd = surroundings.objd, .directory = directory}));
  OBJ_DO(stage.warm_up(kMovedBytes, size_bytes));
  OBJ_TRY(const SpillPass pass, stage.write(random_ids(kMovedBytes / size_bytes), size_bytes));
  return Write{pass, stage_text(stage)};
}

Outcome<Measurement> measure_write(const Surroundings& surroundings, uint64_t size_bytes) {
  return in_directory(surroundings, [&](const std::string& directory) -> Outcome<Measurement> {
    OBJ_TRY(const Write write, write_once(surroundings, directory, size_bytes));
    // objd has ended, whose files this overwrites.
    OBJ_TRY(const FioResult fio, run_fio_on(directory, {.files = {}, .mode = "write"}));
    return Measurement{write.pass.bytes_per_second() / 1e9, fio.bytes_per_second / 1e9,
                       write.pass.objects, fio_note(write.stage, fio)};
  });
}

constexpr uint64_t kDurableBytes = uint64_t{64} << 20;
constexpr uint32_t kDurableRounds = 15;

struct PutTimes {
  double plain_ms;
  double durable_ms;
};

Outcome<double> time_put_ms(const Client& client, std::span<const std::byte> data, uint32_t flags) {
  const obj_id id = random_ids(1).front();
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = flags;
  const uint64_t start_ns = obj::monotonic_ns();
  OBJ_DO(put_with(client, id, data, options));
  const double ms = static_cast<double>(obj::monotonic_ns() - start_ns) / 1e6;
  OBJ_DO(remove(client, id));
  return ms;
}

// The plain puts come last, because the stage spills them in the background.
Outcome<PutTimes> time_puts(const Surroundings& surroundings, const std::string& directory) {
  OBJ_TRY(SpillStage stage, SpillStage::open({.objd = surroundings.objd,
                                              .directory = directory,
                                              .memory_bytes = 8 * kDurableBytes}));
  OBJ_DO(stage.warm_up(kMovedBytes, kMiB));
  OBJ_TRY(const Client client, Client::open(stage.socket()));
  const std::vector<std::byte> data(kDurableBytes, std::byte{0x5a});
  const auto median_ms = [&](uint32_t flags) -> Outcome<double> {
    std::vector<double> times_ms;
    for (uint32_t round = 0; round < kDurableRounds; round++) {
      OBJ_TRY(const double ms, time_put_ms(client, data, flags));
      times_ms.push_back(ms);
    }
    return median(times_ms);
  };
  OBJ_TRY(const double durable_ms, median_ms(OBJ_PUT_DURABLE));
  OBJ_TRY(const double plain_ms, median_ms(0));
  return PutTimes{plain_ms, durable_ms};
}

Outcome<Measurement> compare_durable_put(const Surroundings& surroundings,
                                         const std::string& directory) {
  OBJ_TRY(const PutTimes puts, time_puts(surroundings, directory));
  OBJ_TRY(const auto files, written_files(directory, kDurableBytes));
  std::vector<double> writes_ms;
  for (uint32_t round = 0; round < kDurableRounds; round++) {
    OBJ_TRY(const FioResult fio,
            run_fio({.files = files, .mode = "write", .moved_bytes = kDurableBytes}));
    writes_ms.push_back(static_cast<double>(kDurableBytes) / fio.bytes_per_second * 1e3);
  }
  return Measurement{puts.durable_ms, puts.plain_ms + median(writes_ms), kDurableRounds,
                     fmt::format("p50; the put takes {:.1f} ms and fio {:.1f} ms", puts.plain_ms,
                                 median(writes_ms))};
}

using Reading = std::function<Outcome<SpillPass>(SpillStage&, const std::vector<obj_id>&)>;

// Of small objects, drawn at random from those that only storage has.
Outcome<Measurement> measure_restores(const Surroundings& surroundings, uint64_t memory_bytes,
                                      const Reading& read) {
  return in_directory(surroundings, [&](const std::string& directory) -> Outcome<Measurement> {
    OBJ_TRY(SpillStage stage,
            SpillStage::open(
                {.objd = surroundings.objd, .directory = directory, .memory_bytes = memory_bytes}));
    std::vector<obj_id> ids = random_ids(kMovedBytes / k4K);
    OBJ_DO(stage.write(ids, k4K));
    OBJ_TRY(const FioResult fio, run_fio_on(directory, {.files = {},
                                                        .mode = "randread",
                                                        .block_bytes = k4K,
                                                        .depth = kRandomDepth,
                                                        .moved_bytes = kRandomReads * k4K}));
    ids.resize(ids.size() - memory_bytes / k4K);  // the last ones are in memory still
    shuffle(ids);
    ids.resize(kRandomReads);
    OBJ_TRY(const SpillPass pass, read(stage, ids));
    return Measurement{
        pass.restored().objects_per_second(), fio.operations_per_second, pass.restored_objects,
        fmt::format("{} of {} gets found it in memory; {}", pass.objects - pass.restored_objects,
                    pass.objects, fio_note(stage_text(stage), fio))};
  });
}

}  // namespace

Outcome<Measurement> measure_spill_write_1m(const Surroundings& surroundings) {
  return measure_write(surroundings, kMiB);
}

Outcome<Measurement> measure_spill_write_4k(const Surroundings& surroundings) {
  return measure_write(surroundings, k4K);
}

Outcome<Measurement> measure_spill_read_1m(const Surroundings& surroundings) {
  return in_directory(surroundings, [&](const std::string& directory) -> Outcome<Measurement> {
    OBJ_TRY(SpillStage stage,
            SpillStage::open({.objd = surroundings.objd, .directory = directory}));
    const std::vector<obj_id> ids = random_ids(kMovedBytes / kMiB);
    OBJ_DO(stage.write(ids, kMiB));
    OBJ_TRY(const FioResult fio, run_fio_on(directory, {.files = {}, .mode = "read"}));
    OBJ_TRY(const SpillPass pass, stage.read(ids, kMiB, kLargeInFlight));
    return Measurement{pass.restored().bytes_per_second() / 1e9, fio.bytes_per_second / 1e9,
                       pass.restored_objects, fio_note(stage_text(stage), fio)};
  });
}

Outcome<Measurement> measure_durable_put_64m(const Surroundings& surroundings) {
  return in_directory(surroundings, [&](const std::string& directory) {
    return compare_durable_put(surroundings, directory);
  });
}

Outcome<Measurement> measure_restore_4k(const Surroundings& surroundings) {
  return measure_restores(surroundings, kLargeArenaBytes, [](SpillStage& stage, const auto& ids) {
    return stage.read_at_once(ids, k4K);
  });
}

Outcome<Measurement> measure_restore_4k_single(const Surroundings& surroundings) {
  return measure_restores(surroundings, kSmallArenaBytes, [](SpillStage& stage, const auto& ids) {
    return stage.read(ids, k4K, kSmallInFlight);
  });
}

}  // namespace objbench
