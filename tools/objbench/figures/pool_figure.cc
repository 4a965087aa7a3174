// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/pool_figure.cc -- pooled_puts_1m: cache puts on a full node beside an
// empty one.
#include <fmt/format.h>

#include <span>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/remote_figures.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

constexpr size_t kPooledArenaObjects = 256;
// What one round pulls, and then puts. The other node has that much free.
constexpr size_t kPooledRoundObjects = 192;
constexpr size_t kPooledRounds = 5;
constexpr int32_t kPooledWaitMs = 30'000;

double round_gb_per_second(uint64_t started_ns) {
  return static_cast<double>(kPooledRoundObjects * kMiB) /
         static_cast<double>(obj::monotonic_ns() - started_ns);
}

Outcome<void> put_cache_objects(const Client& client, std::span<const obj_id> ids) {
  const std::vector<std::byte> data(kMiB, std::byte{1});
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = OBJ_PUT_CACHE;
  for (const obj_id& id : ids) {
    OBJ_DO(succeeded(obj_put_with(client.get(), &id, data.data(), data.size(), nullptr, 0,
                                  kPooledWaitMs, &options),
                     "obj_put_with"));
  }
  return {};
}

// The rate at which the other node pulls objects of the same size, 16 at a time.
Outcome<double> pull_rate_of_round(const RemoteStage& stage) {
  constexpr size_t kAtOnce = 16;
  const std::vector<obj_id> ids = random_ids(kPooledRoundObjects);
  OBJ_DO(store_reported(stage.source, ids, kMiB));
  std::vector<obj_view> views(kAtOnce);
  std::vector<int> statuses(kAtOnce);
  const uint64_t started_ns = obj::monotonic_ns();
  for (size_t first = 0; first < ids.size(); first += kAtOnce) {
    OBJ_DO(succeeded(obj_get_many(stage.reader.get(), &ids[first], kAtOnce, kPooledWaitMs,
                                  views.data(), statuses.data()),
                     "obj_get_many"));
    for (obj_view& view : views) obj_release(stage.reader.get(), &view);
  }
  const double rate = round_gb_per_second(started_ns);
  OBJ_DO(remove_all(stage.source, ids));
  return rate;
}

Outcome<double> put_rate_of_round(const RemoteStage& stage) {
  // These fill the node up to its headroom, so each later put moves one object.
  constexpr size_t kFilling = kPooledArenaObjects - kPooledArenaObjects / 16;
  const std::vector<obj_id> ids = random_ids(kFilling + kPooledRoundObjects);
  OBJ_DO(put_cache_objects(stage.source, std::span(ids).first(kFilling)));
  const uint64_t started_ns = obj::monotonic_ns();
  OBJ_DO(put_cache_objects(stage.source, std::span(ids).subspan(kFilling)));
  const double rate = round_gb_per_second(started_ns);
  std::vector<obj_presence> found(ids.size());
  OBJ_DO(
      succeeded(obj_lookup(stage.source.get(), ids.data(), ids.size(), kPooledWaitMs, found.data()),
                "obj_lookup"));
  for (const obj_presence& each : found) {
    if (each.data_bytes != kMiB) return std::unexpected("an object was dropped instead of moved");
  }
  OBJ_DO(remove_all(stage.source, ids));
  return rate;
}

Outcome<Measurement> compare_with_pulls(const RemoteStage& stage) {
  std::vector<double> puts;
  std::vector<double> pulls;
  for (size_t round = 0; round < kPooledRounds; round++) {
    OBJ_TRY(const double pull_rate, pull_rate_of_round(stage));
    OBJ_TRY(const double put_rate, put_rate_of_round(stage));
    pulls.push_back(pull_rate);
    puts.push_back(put_rate);
  }
  return Measurement{
      median(puts), median(pulls), kPooledRounds * kPooledRoundObjects,
      fmt::format("rounds from {:.2f} to {:.2f}", percentile(puts, 0), percentile(puts, 1))};
}

}  // namespace

Outcome<Measurement> measure_pooled_puts_1m(const Surroundings& surroundings) {
  return on_remote_stage(surroundings, {.memory_bytes = kPooledArenaObjects * kMiB},
                         compare_with_pulls);
}

}  // namespace objbench
