// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/room_figures.cc -- local_delete and local_evict: making room.
#include <fmt/format.h>

#include "base/clock.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {
namespace {

constexpr size_t kRoomObjectBytes = 1024;
constexpr size_t kDeletes = 50'000;
constexpr size_t kEvictedObjects = 100'000;
constexpr int32_t kRoomTimeoutMs = 10'000;

// As many whole 2 MiB pages as the small objects need: full when they are in.
constexpr uint64_t kRoomPageBytes = uint64_t{2} << 20;
constexpr uint64_t kEvictArenaBytes =
    (kEvictedObjects * kRoomObjectBytes + kRoomPageBytes - 1) / kRoomPageBytes * kRoomPageBytes;

Outcome<uint64_t> evicted_objects(const Client& client) {
  OBJ_TRY(const nlohmann::json report, client.status());
  return report.value("/counters/evicted_objects"_json_pointer, uint64_t{0});
}

Outcome<void> fill_with_cache_objects(const Client& client) {
  const std::vector<std::byte> data(kRoomObjectBytes, std::byte{0x5a});
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = OBJ_PUT_CACHE;
  for (const obj_id& id : random_ids(kEvictArenaBytes / kRoomObjectBytes))
    OBJ_DO(put_with(client, id, data, options));
  return {};
}

// ns of a create that needs nearly the whole arena: the memory of kEvictedObjects.
Outcome<uint64_t> large_create_ns(const Client& client) {
  const obj_id id = random_ids(1).front();
  obj_buffer buffer;
  const uint64_t started_ns = obj::monotonic_ns();
  OBJ_DO(succeeded(
      obj_create(client.get(), &id, kEvictedObjects * kRoomObjectBytes, 0, kRoomTimeoutMs, &buffer),
      "obj_create"));
  const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
  OBJ_DO(succeeded(obj_abort(client.get(), &buffer), "obj_abort"));
  return elapsed_ns;
}

}  // namespace

Outcome<Measurement> measure_delete(const Surroundings& surroundings) {
  return on_local_stage(surroundings, {}, [](const LocalStage& stage) -> Outcome<Measurement> {
    const std::vector<obj_id> ids = random_ids(kDeletes);
    OBJ_DO(fill(stage.client, ids, kRoomObjectBytes));
    std::vector<double> latencies;
    latencies.reserve(ids.size());
    for (const obj_id& id : ids) {
      const uint64_t started_ns = obj::monotonic_ns();
      OBJ_DO(remove(stage.client, id));
      latencies.push_back(static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3);
    }
    return Measurement{median(latencies),
                       {},
                       latencies.size(),
                       fmt::format("1 KiB objects, one at a time, daemon awake; p99 {:.1f} us",
                                   percentile(latencies, 0.99))};
  });
}

Outcome<Measurement> measure_evict(const Surroundings& surroundings) {
  const LocalStageOptions options{.memory_bytes = kEvictArenaBytes,
                                  .objects_max = kEvictedObjects * 2};
  return on_local_stage(surroundings, options, [](const LocalStage& stage) -> Outcome<Measurement> {
    OBJ_DO(fill_with_cache_objects(stage.client));
    OBJ_TRY(const uint64_t before, evicted_objects(stage.client));
    OBJ_TRY(const uint64_t elapsed_ns, large_create_ns(stage.client));
    OBJ_TRY(const uint64_t after, evicted_objects(stage.client));
    const uint64_t evicted = after - before;
    if (evicted == 0) return std::unexpected("the create evicted nothing");
    return Measurement{static_cast<double>(elapsed_ns) / 1e3 / static_cast<double>(evicted),
                       {},
                       evicted,
                       fmt::format("one create of {} MiB evicted {} objects in {:.1f} ms",
                                   (kEvictedObjects * kRoomObjectBytes) >> 20, evicted,
                                   static_cast<double>(elapsed_ns) / 1e6)};
  });
}

}  // namespace objbench
