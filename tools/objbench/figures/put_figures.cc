// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/put_figures.cc -- local_put_1k_*: storing small objects.
#include <fmt/format.h>
#include <unistd.h>

#include <numeric>

#include "base/clock.hh"
#include "tools/objbench/baselines/perftest.hh"
#include "tools/objbench/baselines/round_trips.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/local_stage.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_cluster.hh"

namespace objbench {
namespace {

constexpr size_t kSmallBytes = 1024;
constexpr size_t kAwakePuts = 50'000;
constexpr size_t kAsleepPuts = 1000;
constexpr size_t kWindowPuts = 400'000;
constexpr size_t kWindow = 64;
constexpr size_t kWarmUpPuts = 1000;
// Many times as long as the daemon polls after a request.
constexpr uint32_t kPauseUs = 2000;

// Room for all puts of a figure, which are kept.
LocalStageOptions room_for(uint32_t puts) {
  return {.memory_bytes = (uint64_t{puts} * kSmallBytes * 5 / 4) + (uint64_t{64} << 20),
          .objects_max = puts * 2,
          .uses_huge_page_pool = false};
}

// us of each of `count` puts, with `pause_us` before each.
Outcome<std::vector<double>> put_latencies_us(const Client& client, size_t count,
                                              uint32_t pause_us) {
  const std::vector<std::byte> data(kSmallBytes, std::byte{0x5a});
  const std::vector<obj_id> ids = random_ids(count);
  std::vector<double> latencies;
  latencies.reserve(count);
  for (const obj_id& id : ids) {
    if (pause_us > 0) ::usleep(pause_us);
    const uint64_t started_ns = obj::monotonic_ns();
    OBJ_DO(put(client, id, data));
    latencies.push_back(static_cast<double>(obj::monotonic_ns() - started_ns) / 1e3);
  }
  return latencies;
}

std::string latency_note(const std::vector<double>& latencies, const LocalStage& stage) {
  return fmt::format("p50; p99 {:.1f} us; arena {}", percentile(latencies, 0.99), stage.pages);
}

// The median of the means of batches. A mean includes work that the daemon defers to later puts.
Outcome<Measurement> sustained_put_us(const Client& client) {
  constexpr size_t kBatchPuts = 1000;
  OBJ_DO(put_latencies_us(client, kWarmUpPuts, 0));
  OBJ_TRY(const auto latencies, put_latencies_us(client, kAwakePuts, 0));
  std::vector<double> means;
  for (size_t first = 0; first + kBatchPuts <= latencies.size(); first += kBatchPuts) {
    const double* const batch = &latencies[first];
    means.push_back(std::accumulate(batch, batch + kBatchPuts, 0.0) / kBatchPuts);
  }
  return Measurement{median(means),
                     {},
                     latencies.size(),
                     fmt::format("mean of {} in a row; p50 {:.1f} us, p99 {:.1f} us", kBatchPuts,
                                 median(latencies), percentile(latencies, 0.99))};
}

Outcome<Measurement> sustained_put_us_with_listen(const Surroundings& surroundings,
                                                  const LocalStageOptions& room) {
  OBJ_TRY(PrivateCluster cluster,
          PrivateCluster::start({.binary = surroundings.objd,
                                 .directory = surroundings.directory,
                                 .nodes = 1,
                                 .memory_bytes = room.memory_bytes,
                                 .objects_max = room.objects_max,
                                 .arguments = {"--huge-pages", "transparent"}}));
  OBJ_TRY(const Client client, Client::open(cluster.sockets().front()));
  return cluster.explain(sustained_put_us(client));
}

}  // namespace

Outcome<Measurement> measure_put_1k_listening(const Surroundings& surroundings) {
  const LocalStageOptions room = room_for(kAwakePuts + kWarmUpPuts);
  OBJ_TRY(Measurement listening, sustained_put_us_with_listen(surroundings, room));
  OBJ_TRY(listening.yardstick, message_round_trip_us("tcp"));
  return listening;
}

Outcome<Measurement> measure_put_1k_awake(const Surroundings& surroundings) {
  return on_local_stage(surroundings, room_for(kAwakePuts + kWarmUpPuts),
                        [](const LocalStage& stage) -> Outcome<Measurement> {
                          OBJ_DO(put_latencies_us(stage.client, kWarmUpPuts, 0));
                          OBJ_TRY(const auto latencies,
                                  put_latencies_us(stage.client, kAwakePuts, 0));
                          OBJ_TRY(const double round_trip_ns, ring_round_trip_ns());
                          return Measurement{median(latencies), round_trip_ns / 1e3,
                                             latencies.size(), latency_note(latencies, stage)};
                        });
}

Outcome<Measurement> measure_put_1k_asleep(const Surroundings& surroundings) {
  return on_local_stage(
      surroundings, room_for(kAsleepPuts), [](const LocalStage& stage) -> Outcome<Measurement> {
        OBJ_TRY(const auto latencies, put_latencies_us(stage.client, kAsleepPuts, kPauseUs));
        OBJ_TRY(const double yardstick, eventfd_ping_pong_us(kAsleepPuts, kPauseUs));
        return Measurement{median(latencies), yardstick, latencies.size(),
                           fmt::format("{} us of silence before each; {}", kPauseUs,
                                       latency_note(latencies, stage))};
      });
}

Outcome<Measurement> measure_put_1k_64_in_flight(const Surroundings& surroundings) {
  return on_local_stage(
      surroundings, room_for(kWindowPuts + kWarmUpPuts),
      [](const LocalStage& stage) -> Outcome<Measurement> {
        OBJ_DO(fill(stage.client, random_ids(kWarmUpPuts), kSmallBytes));
        const std::vector<std::byte> data(kSmallBytes, std::byte{0x5a});
        const std::vector<obj_id> ids = random_ids(kWindowPuts);
        PutWindow window(stage.client, kWindow);
        const uint64_t started_ns = obj::monotonic_ns();
        for (const obj_id& id : ids) OBJ_DO(window.put(id, data));
        OBJ_DO(window.drain());
        const double seconds = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e9;
        return Measurement{
            static_cast<double>(kWindowPuts) / seconds,
            {},
            kWindowPuts,
            fmt::format("obj_put_async, the oldest collected first; arena {}", stage.pages)};
      });
}

}  // namespace objbench
