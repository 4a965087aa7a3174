// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/lookup_figure.cc -- lookup_128: presence and size of another node's
// objects.
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/directory_figures.hh"
#include "tools/objbench/figures/remote_figures.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

constexpr size_t kLookupObjectBytes = 64;
constexpr size_t kLookupObjects = 12'800;
constexpr size_t kLookupCalls = 5000;
constexpr size_t kLookupWarmUpCalls = 500;

// The median time of a call for `count` of the ids, other ones each time.
Outcome<double> median_lookup_us(const Client& client, std::span<const obj_id> ids, size_t count) {
  std::vector<obj_presence> found(count);
  std::vector<double> times_us;
  const auto is_right = [](const obj_presence& each) {
    return each.place == OBJ_PLACE_REMOTE_MEMORY && each.data_bytes == kLookupObjectBytes;
  };
  for (size_t call = 0; call < kLookupWarmUpCalls + kLookupCalls; call++) {
    const obj_id* const first = &ids[call * count % ids.size()];
    const uint64_t started_ns = obj::monotonic_ns();
    const int status = obj_lookup(client.get(), first, count, 10'000, found.data());
    const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
    OBJ_DO(succeeded(status, "obj_lookup"));
    if (!std::ranges::all_of(found, is_right)) return std::unexpected("a lookup missed an object");
    if (call >= kLookupWarmUpCalls) times_us.push_back(static_cast<double>(elapsed_ns) / 1e3);
  }
  return median(times_us);
}

}  // namespace

Outcome<Measurement> measure_lookup_128(const Surroundings& surroundings) {
  auto outcome =
      on_remote_stage(surroundings, {}, [](const RemoteStage& stage) -> Outcome<Measurement> {
        const std::vector<obj_id> ids = random_ids(kLookupObjects);
        OBJ_DO(store_reported(stage.source, ids, kLookupObjectBytes));
        OBJ_TRY(const double many_us, median_lookup_us(stage.reader, ids, 128));
        OBJ_TRY(const double one_us, median_lookup_us(stage.reader, ids, 1));
        return Measurement{
            many_us, {}, kLookupCalls, fmt::format("p50; of one id {:.1f} us", one_us)};
      });
  if (!outcome) return outcome;
  OBJ_TRY(const Measurement round_trip, measure_directory_round_trip(surroundings));
  outcome->yardstick = round_trip.value;
  return outcome;
}

}  // namespace objbench
