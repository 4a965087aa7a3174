// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/directory_figures.cc -- directory_*: one node, and directories that objds
// run.
//
// The node polls on one core and a directory works on another, so two are needed.
#include "tools/objbench/figures/directory_figures.hh"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <string>
#include <system_error>
#include <vector>

#include "base/clock.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/cpu_place.hh"
#include "tools/objbench/figures/directory_node.hh"
#include "tools/objbench/harness/percentiles.hh"
#include "tools/objbench/harness/private_cluster.hh"
#include "tools/objbench/baselines/ucx_perftest.hh"

namespace objbench {
namespace {

constexpr uint64_t kArenaBytes = uint64_t{64} << 20;
constexpr uint64_t kObjects = 1'000'000;
constexpr uint64_t kReportsAtOnce = 50'000;
constexpr uint64_t kLookupsAtOnce = 1024;
constexpr uint64_t kStride = 7919;  // objects are asked for in no order
constexpr size_t kUpdateRounds = 40;
constexpr size_t kLookupRounds = 1000;
constexpr size_t kWarmUpTrips = 1000;
constexpr size_t kTrips = 20'000;
constexpr uint64_t kFailoverNs = 5'000'000'000;

// Each is run by an objd that has nothing else to do.
struct Directories {
  std::vector<PrivateCluster> daemons;
  std::vector<std::string> addresses;
};

Outcome<Directories> start_directories(const Surroundings& surroundings, size_t count) {
  Directories all;
  for (size_t i = 0; i < count; i++) {
    const std::string folder = fmt::format("{}/directory{}", surroundings.directory, i + 1);
    std::error_code error;
    std::filesystem::create_directory(folder, error);
    if (error) return std::unexpected(folder + ": " + error.message());
    OBJ_TRY(PrivateCluster daemon, PrivateCluster::start({.binary = surroundings.objd,
                                                          .directory = folder,
                                                          .nodes = 1,
                                                          .memory_bytes = kArenaBytes,
                                                          .are_apart = true}));
    OBJ_TRY(const Client client, Client::open(daemon.sockets().front()));
    OBJ_TRY(const nlohmann::json status, client.status());
    all.addresses.push_back(status.value("/cluster/directory"_json_pointer, std::string()));
    all.daemons.push_back(std::move(daemon));
  }
  return all;
}

using Measure = std::function<Outcome<Measurement>(DirectoryNode&, const Directories&)>;

// Starts directories that know kObjects objects of one node, and measures.
Outcome<Measurement> on_directories(const Surroundings& surroundings, size_t count,
                                    const Measure& measure) {
  OBJ_TRY(Directories directories, start_directories(surroundings, count));
  const auto run = [&]() -> Outcome<Measurement> {
    const CpuPlace place(1);
    OBJ_TRY(const std::unique_ptr<DirectoryNode> node, DirectoryNode::join(directories.addresses));
    for (uint64_t first = 0; first < kObjects; first += kReportsAtOnce) {
      OBJ_DO(node->report(first, kReportsAtOnce, 1));
    }
    return measure(*node, directories);
  };
  auto outcome = run();
  if (outcome) return outcome;
  std::string why = outcome.error();
  for (PrivateCluster& daemon : directories.daemons) why = daemon.with_obituaries(why);
  return std::unexpected(why);
}

double per_second(uint64_t count, uint64_t elapsed_ns) {
  return static_cast<double>(count) * 1e9 / static_cast<double>(elapsed_ns);
}

Measurement of_rates(const std::vector<double>& rates, uint64_t samples) {
  return {median(rates),
          {},
          samples,
          fmt::format("from {:.0f} to {:.0f}", percentile(rates, 0), percentile(rates, 1))};
}

// Known copies move to another generation, as fast as all directories acknowledge them.
Outcome<Measurement> measure_updates(const Surroundings& surroundings, size_t directories) {
  const auto measure = [](DirectoryNode& node, const Directories&) -> Outcome<Measurement> {
    std::vector<double> rates;
    for (size_t round = 0; round < kUpdateRounds; round++) {
      const uint64_t first = round * kReportsAtOnce;
      const uint64_t started_ns = obj::monotonic_ns();
      OBJ_DO(node.report(first % kObjects, kReportsAtOnce, 2 + first / kObjects));
      rates.push_back(per_second(kReportsAtOnce, obj::monotonic_ns() - started_ns));
    }
    return of_rates(rates, kUpdateRounds * kReportsAtOnce);
  };
  return on_directories(surroundings, directories, measure);
}

Outcome<Measurement> measure_with_backups(const Surroundings& surroundings, size_t backups) {
  OBJ_TRY(const Measurement alone, measure_updates(surroundings, 1));
  OBJ_TRY(Measurement figure, measure_updates(surroundings, 1 + backups));
  figure.yardstick = alone.value;
  return figure;
}

}  // namespace

Outcome<Measurement> measure_directory_updates(const Surroundings& surroundings) {
  return measure_updates(surroundings, 1);
}

Outcome<Measurement> measure_directory_updates_1_backup(const Surroundings& surroundings) {
  return measure_with_backups(surroundings, 1);
}

Outcome<Measurement> measure_directory_updates_2_backups(const Surroundings& surroundings) {
  return measure_with_backups(surroundings, 2);
}

Outcome<Measurement> measure_directory_failover(const Surroundings& surroundings) {
  const auto measure = [](DirectoryNode& node,
                          const Directories& directories) -> Outcome<Measurement> {
    OBJ_DO(node.look_up(0, 1, kStride, kObjects));
    const uint64_t started_ns = obj::monotonic_ns();
    ::kill(directories.daemons.front().pids().front(), SIGKILL);
    // One that is asked at once may still be answered by the first.
    uint64_t longest_ns = 0;
    for (uint64_t trip = 0; obj::monotonic_ns() - started_ns < kFailoverNs; trip++) {
      const uint64_t asked_ns = obj::monotonic_ns();
      OBJ_DO(node.look_up(trip * kStride, 1, kStride, kObjects));
      longest_ns = std::max(longest_ns, obj::monotonic_ns() - asked_ns);
    }
    return Measurement{static_cast<double>(longest_ns) / 1e9,
                       {},
                       1,
                       "the longest wait for an answer after kill -9 of the first of two"};
  };
  return on_directories(surroundings, 2, measure);
}

Outcome<Measurement> measure_directory_lookups(const Surroundings& surroundings) {
  const auto measure = [](DirectoryNode& node, const Directories&) -> Outcome<Measurement> {
    std::vector<double> rates;
    for (size_t round = 0; round < kLookupRounds; round++) {
      const uint64_t started_ns = obj::monotonic_ns();
      OBJ_DO(node.look_up(round * kLookupsAtOnce * kStride, kLookupsAtOnce, kStride, kObjects));
      rates.push_back(per_second(kLookupsAtOnce, obj::monotonic_ns() - started_ns));
    }
    return of_rates(rates, kLookupRounds * kLookupsAtOnce);
  };
  return on_directories(surroundings, 1, measure);
}

Outcome<Measurement> measure_directory_round_trip(const Surroundings& surroundings) {
  const auto measure = [](DirectoryNode& node, const Directories&) -> Outcome<Measurement> {
    std::vector<double> trips_us;
    for (size_t trip = 0; trip < kWarmUpTrips + kTrips; trip++) {
      const uint64_t started_ns = obj::monotonic_ns();
      OBJ_DO(node.look_up(trip * kStride, 1, kStride, kObjects));
      const uint64_t elapsed_ns = obj::monotonic_ns() - started_ns;
      if (trip >= kWarmUpTrips) trips_us.push_back(static_cast<double>(elapsed_ns) / 1e3);
    }
    return Measurement{median(trips_us),
                       {},
                       kTrips,
                       fmt::format("p50; p99 {:.1f} us", percentile(trips_us, 0.99))};
  };
  auto outcome = on_directories(surroundings, 1, measure);
  if (!outcome) return outcome;
  OBJ_TRY(const double round_trip_us, message_round_trip_us("tcp"));
  outcome->yardstick = round_trip_us;
  outcome->note += "; twice the latency that " + perftest_version() + " -t ucp_am_lat prints";
  return outcome;
}

}  // namespace objbench
