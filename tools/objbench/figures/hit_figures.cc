// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/hit_figures.cc -- local_get_hit_*: reading what is in this node's memory.
#include <fmt/format.h>
#include <obj/obj.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/loop/adaptive_spin.hh"
#include "tools/child_process.hh"
#include "tools/objbench/baselines/cache_miss.hh"
#include "tools/objbench/baselines/round_trips.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/shared_value.hh"

namespace objbench {
namespace {

// Times pairs of obj_get() and obj_release() in batches, since one pair takes about as long as
// reading the clock. Walks round through `ids` in their order; what was read is not touched.
//
// Lifetime: client and ids must outlive it.
class HitLatency {
 public:
  static constexpr size_t kPairsPerSample = 64;

  HitLatency(const Client& client, std::span<const obj_id> ids) : client_(client), ids_(ids) {}

  // One batch: ns a pair. Fails if an object is not here.
  Outcome<double> sample();
  // `count` batches.
  Outcome<std::vector<double>> samples(size_t count);

 private:
  const Client& client_;
  std::span<const obj_id> ids_;
  size_t next_ = 0;
};

Outcome<double> HitLatency::sample() {
  obj_client* const client = client_.get();
  const uint64_t started_ns = obj::monotonic_ns();
  for (size_t pair = 0; pair < kPairsPerSample; pair++) {
    const obj_id& id = ids_[next_];
    next_ = next_ + 1 == ids_.size() ? 0 : next_ + 1;
    obj_view view;
    if (const int status = obj_get(client, &id, 0, &view); status != OBJ_OK) {
      return std::unexpected(succeeded(status, "obj_get").error());
    }
    obj_release(client, &view);
  }
  return static_cast<double>(obj::monotonic_ns() - started_ns) / kPairsPerSample;
}

Outcome<std::vector<double>> HitLatency::samples(size_t count) {
  std::vector<double> all;
  all.reserve(count);
  while (all.size() < count) {
    OBJ_TRY(const double one, sample());
    all.push_back(one);
  }
  return all;
}

constexpr uint32_t kReadersMax = 8;
constexpr size_t kHotWarmUpSamples = 1000;
constexpr size_t kHotSamples = 20'000;
constexpr int kEndMs = 60'000;

// Shared by the readers.
struct Meeting {
  std::atomic<uint32_t> ready;     // readers that may start
  std::atomic<uint32_t> finished;  // readers whose samples are taken
  std::array<double, kReadersMax> p50_ns;
};

Outcome<void> read_hot(Meeting& meeting, uint32_t self, uint32_t readers, const std::string& socket,
                       const obj_id& id) {
  OBJ_TRY(const Client client, Client::open(socket));
  HitLatency latency(client, {&id, 1});
  OBJ_DO(latency.samples(kHotWarmUpSamples));
  meeting.ready++;
  while (meeting.ready < readers) obj::cpu_relax();
  OBJ_TRY(auto samples, latency.samples(kHotSamples));
  meeting.p50_ns[self] = median(std::move(samples));
  meeting.finished++;
  while (meeting.finished < readers) OBJ_DO(latency.sample());
  return {};
}

// p50 in ns of get and release of `id` in the slowest of `readers` processes, each with a client of
// its own, all of them at it for as long as any of them is being timed. REQUIRES: 1 <= readers
// <= 8.
Outcome<double> hot_object_hit_ns(const std::string& socket, const obj_id& id, uint32_t readers) {
  OBJ_CHECK(readers >= 1);
  OBJ_CHECK(readers <= kReadersMax);
  OBJ_TRY(const auto meeting, SharedValue<Meeting>::create());
  std::vector<ChildProcess> processes;
  for (uint32_t self = 0; self < readers; self++) {
    OBJ_TRY(ChildProcess process, ChildProcess::fork([&, self] {
              return read_hot(*meeting, self, readers, socket, id) ? 0 : 1;
            }));
    processes.push_back(std::move(process));
  }
  for (ChildProcess& process : processes) OBJ_DO(process.join(kEndMs));
  return *std::max_element(meeting->p50_ns.begin(), meeting->p50_ns.begin() + readers);
}

constexpr size_t kHitObjectBytes = 1024;
constexpr size_t kWarmUpSamples = 1000;
constexpr size_t kSamples = 20'000;
constexpr size_t kCacheMissBytes = size_t{512} << 20;  // larger than a last-level cache

// Small objects and then room to spare.
LocalStageOptions room_for_hits(uint32_t objects) {
  return {.memory_bytes = (uint64_t{objects} * kHitObjectBytes * 5 / 4) + (uint64_t{64} << 20),
          .objects_max = objects * 2};
}

// p50 of get and release out of `objects` small objects in random order, the client's only work.
Outcome<double> hit_among(const Client& client, uint32_t objects) {
  std::vector<obj_id> ids = random_ids(objects);
  OBJ_DO(fill(client, ids, kHitObjectBytes));
  std::ranges::shuffle(ids, std::mt19937_64(objects));  // or neighbours in time are in space, too
  HitLatency latency(client, ids);
  OBJ_DO(latency.samples(kWarmUpSamples));
  OBJ_TRY(auto samples, latency.samples(kSamples));
  return median(std::move(samples));
}

std::string batches_text(const LocalStage& stage) {
  return fmt::format("p50 over batches of {} get+release, arena {}", HitLatency::kPairsPerSample,
                     stage.pages);
}

}  // namespace

Outcome<Measurement> measure_get_hit_10k(const Surroundings& surroundings) {
  return on_local_stage(surroundings, room_for_hits(10'000),
                        [](const LocalStage& stage) -> Outcome<Measurement> {
                          OBJ_TRY(const double value, hit_among(stage.client, 10'000));
                          OBJ_TRY(const double yardstick, ring_round_trip_ns());
                          return Measurement{value, yardstick, kSamples, batches_text(stage)};
                        });
}

Outcome<Measurement> measure_get_hit_1m(const Surroundings& surroundings) {
  return on_local_stage(
      surroundings, room_for_hits(1'000'000), [](const LocalStage& stage) -> Outcome<Measurement> {
        OBJ_TRY(const double miss_ns,
                measure_in_arena(stage.client, kCacheMissBytes, dependent_load_ns));
        OBJ_TRY(const double value, hit_among(stage.client, 1'000'000));
        return Measurement{value, 2 * miss_ns, kSamples, batches_text(stage)};
      });
}

Outcome<Measurement> measure_get_hit_2_clients(const Surroundings& surroundings) {
  return on_local_stage(
      surroundings, room_for_hits(10'000), [](const LocalStage& stage) -> Outcome<Measurement> {
        const obj_id hot = random_ids(1).front();
        OBJ_DO(fill(stage.client, {&hot, 1}, kHitObjectBytes));
        OBJ_TRY(const double alone, hot_object_hit_ns(stage.daemon.socket(), hot, 1));
        OBJ_TRY(const double together, hot_object_hit_ns(stage.daemon.socket(), hot, 2));
        OBJ_TRY(const double yardstick, hit_among(stage.client, 10'000));
        return Measurement{
            together, yardstick, kSamples,
            fmt::format("the slower of two; one alone on the same object: {:.1f} ns; "
                        "arena {}",
                        alone, stage.pages)};
      });
}

}  // namespace objbench
