// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/cluster_figures.cc -- broadcast_*, pooled_puts_1m and lookup_128: what a
// cluster's nodes do for each other.
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/figure_registry.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_cluster.hh"
#include "tools/objbench/harness/remote_stage.hh"

namespace objbench {
namespace {

constexpr uint32_t kBroadcastReaders = 8;
constexpr uint32_t kBroadcastRounds = 5;
constexpr uint64_t kBroadcastBytes = 64 * kMiB;

struct BroadcastSamples {
  std::vector<double> sent_sizes;  // by the holder, in sizes of the object
  std::vector<double> all_ms;
  std::vector<double> single_ms;
};

// By the counters of the readers, because a holder does not see one-sided reads.
Outcome<double> sent_by_first(std::span<const Client> clients) {
  OBJ_TRY(const nlohmann::json first, clients.front().status());
  const std::string holder = first.at("cluster").at("node").dump();
  double bytes = 0;
  for (const Client& reader : clients.subspan(1)) {
    OBJ_TRY(const nlohmann::json status, reader.status());
    for (const auto& transport : status.at("cluster").at("traffic")) {
      bytes += transport.at("received_from_bytes").value(holder, 0.0);
    }
  }
  return bytes;
}

// ms until all `readers` have a fresh object of the holder.
Outcome<double> timed_broadcast_ms(const Client& holder, std::span<const Client> readers) {
  const std::vector<obj_id> ids = random_ids(1);
  OBJ_DO(store_marked(holder, ids, kBroadcastBytes));
  std::vector<Outcome<double>> gets(readers.size());
  const uint64_t started_ns = obj::monotonic_ns();
  {
    std::vector<std::jthread> threads;
    for (size_t i = 0; i < readers.size(); i++) {
      threads.emplace_back([&, i] { gets[i] = timed_get_us(readers[i], ids[0], kBroadcastBytes); });
    }
  }
  const double elapsed_ms = static_cast<double>(obj::monotonic_ns() - started_ns) / 1e6;
  for (const Outcome<double>& get : gets) {
    if (!get) return get;
  }
  OBJ_DO(remove_all(holder, ids));
  return elapsed_ms;
}

Outcome<BroadcastSamples> sample_broadcasts(const PrivateCluster& cluster) {
  OBJ_TRY(const std::vector<Client> owned, cluster.clients());
  const std::span<const Client> clients = owned;
  OBJ_DO(timed_broadcast_ms(clients[0], clients.subspan(1)));  // touches the arenas
  BroadcastSamples samples;
  for (uint32_t round = 0; round < kBroadcastRounds; round++) {
    OBJ_TRY(const double before, sent_by_first(clients));
    OBJ_TRY(const double all_ms, timed_broadcast_ms(clients[0], clients.subspan(1)));
    OBJ_TRY(const double after, sent_by_first(clients));
    OBJ_TRY(const double single_ms, timed_broadcast_ms(clients[0], clients.subspan(1, 1)));
    samples.sent_sizes.push_back((after - before) / kBroadcastBytes);
    samples.all_ms.push_back(all_ms);
    samples.single_ms.push_back(single_ms);
  }
  return samples;
}

Outcome<BroadcastSamples> run_broadcasts(const Surroundings& surroundings) {
  OBJ_TRY(PrivateCluster cluster, PrivateCluster::start({.binary = surroundings.objd,
                                                         .directory = surroundings.directory,
                                                         .nodes = kBroadcastReaders + 1,
                                                         .memory_bytes = 160 * kMiB}));
  return cluster.explain(sample_broadcasts(cluster));
}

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
  for (const obj_id& id : ids) OBJ_DO(put_with(client, id, data, options, kPooledWaitMs));
  return {};
}

// The rate at which the other node pulls objects of the same size, 16 at a time.
Outcome<double> pull_rate_of_round(const RemoteStage& stage) {
  constexpr size_t kAtOnce = 16;
  const std::vector<obj_id> ids = random_ids(kPooledRoundObjects);
  OBJ_DO(store_marked(stage.source, ids, kMiB));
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

Outcome<Measurement> measure_broadcast_holder_bytes(const Surroundings& surroundings) {
  OBJ_TRY(const BroadcastSamples samples, run_broadcasts(surroundings));
  return Measurement{percentile(samples.sent_sizes, 1), {}, kBroadcastRounds, "the worst round"};
}

Outcome<Measurement> measure_broadcast_64m(const Surroundings& surroundings) {
  OBJ_TRY(const BroadcastSamples samples, run_broadcasts(surroundings));
  return Measurement{median(samples.all_ms), median(samples.single_ms), kBroadcastRounds,
                     "all nodes share this machine's cores"};
}

Outcome<Measurement> measure_pooled_puts_1m(const Surroundings& surroundings) {
  return on_remote_stage(surroundings, {.memory_bytes = kPooledArenaObjects * kMiB},
                         compare_with_pulls);
}

Outcome<Measurement> measure_lookup_128(const Surroundings& surroundings) {
  auto outcome =
      on_remote_stage(surroundings, {}, [](const RemoteStage& stage) -> Outcome<Measurement> {
        const std::vector<obj_id> ids = random_ids(kLookupObjects);
        OBJ_DO(store_marked(stage.source, ids, kLookupObjectBytes));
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
