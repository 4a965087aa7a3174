// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/load/spill_load.hh"

#include <fmt/format.h>

#include <algorithm>

#include "base/size_text.hh"

namespace objbench {
namespace {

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

}  // namespace

uint64_t disk_bytes(const SpillSpec& spec) {
  return spec.copies * (spec.objects() * (spec.size_bytes + kRecordHeadBytes) + kSegmentsBytes);
}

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

Outcome<SpillTally> run_spill_load(const SpillSpec& spec, const std::string& objd,
                                   const std::string& directory, const std::string& storage) {
  OBJ_TRY(SpillStage stage, SpillStage::open({.objd = objd,
                                              .directory = directory,
                                              .storage = storage,
                                              .memory_bytes = spec.memory_bytes,
                                              .copies = spec.copies,
                                              .compression = spec.compression}));
  auto tally = measure(stage, spec);
  if (!tally) return std::unexpected(stage.with_obituary(tally.error()));
  return tally;
}

}  // namespace objbench
