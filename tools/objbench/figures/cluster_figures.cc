// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/cluster_figures.cc -- broadcast_*: eight nodes get one object at once.

#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/figures/remote_figures.hh"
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
  OBJ_DO(store_reported(holder, ids, kBroadcastBytes));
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
  std::vector<Client> owned;
  for (const std::string& socket : cluster.sockets()) {
    OBJ_TRY(Client client, Client::open(socket));
    owned.push_back(std::move(client));
  }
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
  auto samples = sample_broadcasts(cluster);
  if (!samples) return std::unexpected(cluster.with_obituaries(samples.error()));
  return samples;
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

}  // namespace objbench
