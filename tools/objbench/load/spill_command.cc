// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/spill_command.cc -- `objbench spill`: to storage and back, by object size.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/parse.hh"
#include "tools/objbench/baselines/fio.hh"
#include "tools/objbench/commands.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/spill_stage.hh"
#include "tools/objbench/harness/temporary_directory.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

struct SpillSpec {
  uint64_t size_bytes = 1 << 20;
  uint64_t total_bytes = uint64_t{1} << 30;
  uint64_t memory_bytes = uint64_t{256} << 20;  // of the arena
  uint32_t in_flight = 32;                      // gets
  uint32_t copies = 1;
  std::string compression = "none";

  uint64_t objects() const { return total_bytes / size_bytes; }
};

struct SpillTally {
  SpillPass write;
  SpillPass read;    // in the order in which they were written
  SpillPass random;  // those that are not in memory after that
  std::string pages;
  std::string driver;
};

using obj::size_text;

constexpr uint64_t kObjectsMax = 10'000'000;
constexpr uint64_t kRecordHeadBytes = 128;                // at most, of a small object
constexpr uint64_t kSegmentsBytes = uint64_t{512} << 20;  // the last ones, which are not full

// After a pass in order memory holds the last objects, which would then not come from storage.
std::vector<obj_id> cold_after_pass(std::vector<obj_id> ids, const SpillSpec& spec) {
  ids.resize(ids.size() - std::min(ids.size() / 2, spec.memory_bytes / spec.size_bytes));
  return ids;
}

Outcome<SpillTally> measure(SpillStage& stage, const SpillSpec& spec) {
  SpillTally tally{.write = {}, .read = {}, .random = {}, .pages = stage.pages(), .driver = ""};
  OBJ_TRY(tally.driver, stage.driver());
  OBJ_DO(stage.warm_up(spec.total_bytes, spec.size_bytes));
  const std::vector<obj_id> ids = random_ids(spec.objects());
  OBJ_TRY(tally.write, stage.write(ids, spec.size_bytes));
  OBJ_TRY(tally.read, stage.read(ids, spec.size_bytes, spec.in_flight));
  std::vector<obj_id> shuffled = cold_after_pass(ids, spec);
  shuffle(shuffled);
  OBJ_TRY(tally.random, stage.read(shuffled, spec.size_bytes, spec.in_flight));
  return tally;
}

// How much storage a run takes, at most.
uint64_t disk_bytes(const SpillSpec& spec) {
  return spec.copies * (spec.objects() * (spec.size_bytes + kRecordHeadBytes) + kSegmentsBytes);
}

// What the command line got wrong: objects that do not fit the arena, or all of which do.
Outcome<void> check(const SpillSpec& spec) {
  if (spec.size_bytes == 0) return std::unexpected("--size: an object needs a byte at least");
  // Half for gets, half for what they push out.
  const uint64_t in_flight_max = spec.memory_bytes / 2 / spec.size_bytes;
  if (spec.in_flight > in_flight_max) {
    return std::unexpected(fmt::format(
        "{} object(s) of {} in flight need twice as much memory, and the arena has {}: raise "
        "--memory{}",
        spec.in_flight, size_text(spec.size_bytes), size_text(spec.memory_bytes),
        in_flight_max > 0 ? " or lower --in-flight" : ""));
  }
  if (spec.total_bytes / 2 < spec.memory_bytes) {
    return std::unexpected(fmt::format(
        "--total of {} is less than twice the arena of {}, so that objects would be found in "
        "memory: raise --total or lower --memory",
        size_text(spec.total_bytes), size_text(spec.memory_bytes)));
  }
  if (spec.objects() > kObjectsMax) {
    return std::unexpected(
        fmt::format("{} in objects of {} are more than {} of them: lower --total",
                    size_text(spec.total_bytes), size_text(spec.size_bytes), kObjectsMax));
  }
  return {};
}

// Writes all objects, reads them in order, and then in random order, on a daemon of its own.
//
// Sockets are in `directory`, what is spilled in `storage`, where it stays. REQUIRES: check(spec)
// succeeds.
Outcome<SpillTally> run_spill_load(const SpillSpec& spec, const std::string& objd,
                                   const std::string& directory, const std::string& storage) {
  OBJ_TRY(SpillStage stage, SpillStage::open({.objd = objd,
                                              .directory = directory,
                                              .storage = storage,
                                              .memory_bytes = spec.memory_bytes,
                                              .copies = spec.copies,
                                              .compression = spec.compression}));
  return stage.daemon().explain(measure(stage, spec));
}

// How objd writes: docs/internals/spill_format.md.
constexpr uint64_t kBlockBytes = 4096;
constexpr uint64_t kPieceBytes = 1 << 20;           // of a large object, or many packed ones
constexpr uint64_t kInPlaceMin = 64 << 10;          // smaller objects are packed
constexpr uint64_t kPackedCompressedMax = 1 << 20;  // and so are those that are compressed
constexpr uint32_t kWriteDepth = 16;                // however many objects are put at once
constexpr uint64_t kPiecesMax = 64;                 // being read, where objects have several

// So that fio ends in time on a slow disk, too.
constexpr uint64_t kFioBytes = uint64_t{1} << 30;
constexpr uint64_t kFioRandomReads = 100'000;

uint64_t read_bytes(const SpillSpec& spec) {
  const uint64_t blocks = (spec.size_bytes + kBlockBytes - 1) / kBlockBytes;
  return std::min(blocks * kBlockBytes, kPieceBytes);
}

uint64_t write_bytes(const SpillSpec& spec) {
  const uint64_t packed_below = spec.compression == "none" ? kInPlaceMin : kPackedCompressedMax;
  return spec.size_bytes < packed_below ? kPieceBytes : read_bytes(spec);
}

uint32_t read_depth(const SpillSpec& spec) {
  const uint64_t pieces = (spec.size_bytes + kPieceBytes - 1) / kPieceBytes;
  return std::max(spec.in_flight,
                  static_cast<uint32_t>(std::min(pieces * spec.in_flight, kPiecesMax)));
}

std::vector<FioSpec> tests_of(const SpillSpec& spec, const std::vector<std::string>& files) {
  const uint64_t bytes = std::min(spec.total_bytes, kFioBytes);
  const FioSpec write{.files = files,
                      .mode = "write",
                      .block_bytes = write_bytes(spec),
                      .depth = kWriteDepth,
                      .moved_bytes = bytes};
  FioSpec read = write;
  read.mode = "read";
  read.block_bytes = read_bytes(spec);
  read.depth = read_depth(spec);
  FioSpec random = read;
  random.mode = "randread";
  random.moved_bytes = std::min(bytes, kFioRandomReads * random.block_bytes);
  return {write, read, random};
}

// A test for each pass, in their order: write, read, randread; with blocks as large and as many in
// flight as objd had, in the files that it left in `storage`, which are overwritten.
//
// When the daemon is gone, and leaves fio the cores. Fails where there is no fio.
Outcome<Json> compare_with_fio(const SpillSpec& spec, const std::string& storage) {
  OBJ_TRY(const std::vector<std::string> files,
          written_files(storage, std::min(spec.total_bytes, kFioBytes)));
  Json tests = Json::array();
  for (const FioSpec& test : tests_of(spec, files)) {
    OBJ_TRY(const FioResult result, run_fio(test));
    tests.push_back({{"program", result.version},
                     {"test", test.mode},
                     {"size_bytes", test.block_bytes},
                     {"in_flight", test.depth},
                     {"bytes_per_second", result.bytes_per_second},
                     {"operations_per_second", result.operations_per_second}});
  }
  return tests;
}

Json pass_json(const char* name, const SpillPass& pass) {
  return {{"pass", name},
          {"objects", pass.objects},
          {"seconds", pass.seconds},
          {"bytes_per_second", pass.bytes_per_second()},
          {"objects_per_second", pass.objects_per_second()},
          {"cpu_seconds_per_gib", pass.cpu_seconds_per_gib()}};
}

Json json_of_reads(const char* name, const SpillPass& pass) {
  Json json = pass_json(name, pass.restored());
  json["found_in_memory"] = pass.objects - pass.restored_objects;
  json["p50_ns"] = pass.latencies.percentile_ns(0.5);
  json["p99_ns"] = pass.latencies.percentile_ns(0.99);
  json["max_ns"] = pass.latencies.max_ns();
  return json;
}

// Gets in flight, and their latencies. A write has neither: objd chooses how much it writes at
// once, and a put is over before its bytes are on the disk.
std::string gets_text(const Json& report, const Json& pass) {
  if (!pass.contains("p50_ns")) return fmt::format("{:>9} {:>8} {:>8} {:>8}", "-", "-", "-", "-");
  const auto milliseconds = [&](const char* field) { return pass[field].get<double>() / 1e6; };
  return fmt::format("{:>9} {:>8.3f} {:>8.3f} {:>8.3f}", report["in_flight"].get<uint32_t>(),
                     milliseconds("p50_ns"), milliseconds("p99_ns"), milliseconds("max_ns"));
}

std::string fio_comparison_text(const Json& pass) {
  if (!pass.contains("comparison")) return "";
  const Json& test = pass["comparison"];
  const double theirs = test["bytes_per_second"].get<double>();
  return fmt::format("   {:>8.3g} {:>6.2f}  {} x {}", theirs / 1e9,
                     pass["bytes_per_second"].get<double>() / theirs,
                     test["in_flight"].get<uint32_t>(),
                     obj::size_text(test["size_bytes"].get<uint64_t>()));
}

// The load, and its passes: rates, the daemon's CPU time, and of reads the percentiles in ns.
Json json_of(const SpillSpec& spec, const SpillTally& tally) {
  return {{"size_bytes", spec.size_bytes},
          {"total_bytes", spec.total_bytes},
          {"memory_bytes", spec.memory_bytes},
          {"in_flight", spec.in_flight},
          {"copies", spec.copies},
          {"compression", spec.compression},
          {"pages", tally.pages},
          {"driver", tally.driver},
          {"passes",
           {pass_json("write", tally.write), json_of_reads("read", tally.read),
            json_of_reads("random", tally.random)}}};
}

// The same for people: a line a pass, beside the "comparison" of each pass that has one.
std::string spill_table_head(bool has_comparison) {
  return fmt::format("{:>9} {:<6} {:>8} {:>10} {:>9} {:>9} {:>8} {:>8} {:>8}{}\n", "size", "pass",
                     "GB/s", "objects/s", "CPU s/GiB", "in flight", "p50 ms", "p99 ms", "max ms",
                     has_comparison ? "   fio GB/s  ratio  fio's blocks" : "");
}

std::string spill_text_of(const Json& report) {
  const std::string size = obj::size_text(report["size_bytes"].get<uint64_t>());
  std::string text;
  for (const Json& pass : report["passes"]) {
    text += fmt::format(
        "{:>9} {:<6} {:>8.3g} {:>10.0f} {:>9.3f} {}{}\n", size, pass["pass"].get<std::string>(),
        pass["bytes_per_second"].get<double>() / 1e9, pass["objects_per_second"].get<double>(),
        pass["cpu_seconds_per_gib"].get<double>(), gets_text(report, pass),
        fio_comparison_text(pass));
  }
  return text;
}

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
  OBJ_TRY(const auto storage,
          TemporaryDirectory::create_storage(places.storage, disk_bytes(spec), kDiskRemedy));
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
  print_machine(objd, options.as_json);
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
