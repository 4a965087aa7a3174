// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/spill_command.hh"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "tools/objbench/harness/build_kind.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/daemon_binary.hh"
#include "tools/objbench/baselines/fio.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/load/spill_comparison.hh"
#include "tools/objbench/load/spill_output.hh"
#include "tools/objbench/harness/storage_folder.hh"
#include "tools/objbench/harness/temporary_directory.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

constexpr uint64_t kTotalBytesMin = uint64_t{1} << 30;
constexpr uint64_t kInFlightDefault = 32;
constexpr uint32_t kSpillGraceS =
    900;  // for starting; or for six runs of fio, of two minutes at most
constexpr uint64_t kSlowestBytesPerSecond = 1 << 20;
// For who has too little disk.
constexpr const char* kDiskRemedy = "choose another --directory or a smaller --total";

SpillSpec spec_of(const SpillOptions& options, uint64_t size_bytes) {
  const uint64_t fitting = options.memory_bytes / 4 / std::max<uint64_t>(size_bytes, 1);
  const uint64_t in_flight = std::clamp<uint64_t>(fitting, 1, kInFlightDefault);
  const uint64_t total_bytes = std::max(kTotalBytesMin, 4 * options.memory_bytes);
  return {.size_bytes = size_bytes,
          .total_bytes = options.total_bytes > 0 ? options.total_bytes : total_bytes,
          .memory_bytes = options.memory_bytes,
          .in_flight = options.in_flight > 0 ? options.in_flight : static_cast<uint32_t>(in_flight),
          .copies = options.copies,
          .compression = options.compression};
}

// Everything that can be known beforehand, so that nothing is measured in vain.
Outcome<void> check_options(const SpillOptions& options) {
  for (const uint64_t size_bytes : options.sizes_bytes) {
    OBJ_DO(check(spec_of(options, size_bytes)));
  }
  // objd and fio take lists of paths.
  if (options.directory.find_first_of(",?:") != std::string::npos) {
    return std::unexpected("--directory: its path must be without ',', '?' and ':'");
  }
  if (options.compare) OBJ_DO(find_fio());
  return {};
}

// What a run of one size needs.
struct Places {
  std::string objd;
  std::string directory;  // for the socket
  std::string storage;
};

Outcome<Json> measure_size(const SpillSpec& spec, bool compare, const Places& places,
                           Supervisor& supervisor) {
  const uint64_t deadline_s = kSpillGraceS + spec.total_bytes / kSlowestBytesPerSecond;
  OBJ_TRY(const StorageFolder storage,
          StorageFolder::create(places.storage, disk_bytes(spec), kDiskRemedy));
  const auto load = [&]() -> Outcome<std::string> {
    OBJ_TRY(const SpillTally tally,
            run_spill_load(spec, places.objd, places.directory, storage.path()));
    return json_of(spec, tally).dump();
  };
  OBJ_TRY(const std::string text, supervisor.run(load, static_cast<uint32_t>(deadline_s)));
  Json report = Json::parse(text);
  if (!compare) return report;
  const auto comparison = [&]() -> Outcome<std::string> {
    OBJ_TRY(const Json tests, compare_with_fio(spec, storage.path()));
    return tests.dump();
  };
  OBJ_TRY(const std::string tests, supervisor.run(comparison, kSpillGraceS));
  size_t pass = 0;
  for (const Json& test : Json::parse(tests)) report["passes"][pass++]["comparison"] = test;
  return report;
}

Outcome<void> run_sizes(const SpillOptions& options, Supervisor& supervisor) {
  OBJ_TRY(const std::string objd, find_daemon_binary(options.objd));
  OBJ_TRY(const auto directory, TemporaryDirectory::create());
  OBJ_TRY(const auto storage, TemporaryDirectory::create(options.directory));
  // On standard error in JSON, whose lines on standard output are reports and nothing else.
  fmt::print(options.as_json ? stderr : stdout, "{}\n", machine_text(objd));
  if (!options.as_json) print(spill_table_head(options.compare));
  for (const uint64_t size_bytes : options.sizes_bytes) {
    OBJ_TRY(const Json report, measure_size(spec_of(options, size_bytes), options.compare,
                                            {objd, directory.path(), storage.path()}, supervisor));
    print(options.as_json ? report.dump() + "\n" : spill_text_of(report));
  }
  return {};
}

}  // namespace

int run_spill(const SpillOptions& options, Supervisor& supervisor) {
  if (const auto reason = build_refusal()) return fail(kUsageError, *reason);
  if (const auto checked = check_options(options); !checked)
    return fail(kUsageError, checked.error());
  const auto done = run_sizes(options, supervisor);
  return done ? 0 : fail(kFailed, done.error());
}

}  // namespace objbench
