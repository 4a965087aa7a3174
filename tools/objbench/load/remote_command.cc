// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/remote_command.cc -- `objbench remote`: a load of the user's choice between
// nodes.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>

#include "tools/objbench/baselines/perftest.hh"
#include "tools/objbench/commands.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/private_cluster.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/temporary_directory.hh"
#include "tools/objbench/load/remote_load.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

std::string field_time_text(const Json& report, const char* field) {
  const auto time_ns = report[field].get<double>();
  if (time_ns < 1e6) return fmt::format("{:.3g} us", time_ns / 1e3);
  return fmt::format("{:.4g} ms", time_ns / 1e6);
}

// "PROGRAM -t TEST", or only the program where that is the test.
std::string name_of(const Json& test) {
  const auto program = test["program"].get<std::string>();
  const auto name = test["test"].get<std::string>();
  return program.starts_with(name) ? program : program + " -t " + name;
}

// What its test of a whole stream has of ours, and its test of one operation.
std::string comparison_line(const Json& report, const Json& test) {
  const auto size_bytes = test["size_bytes"].get<uint64_t>();
  if (!test.contains("bytes_per_second") && !test.contains("p50_us")) {
    return name_of(test) + ": not measured, it printed no finite number\n";
  }
  if (!test.contains("bytes_per_second")) {
    const double theirs_us = test["p50_us"].get<double>();
    const double ours_us = report["p50_ns"].get<double>() / 1e3;
    return fmt::format("{}: {:.3g} us for one of {} B: our p50 is {:.2f} of that\n", name_of(test),
                       theirs_us, size_bytes, theirs_us > 0 ? ours_us / theirs_us : 0);
  }
  const double ours = report["bytes_per_second"].get<double>();
  const double theirs = test["bytes_per_second"].get<double>();
  return fmt::format("{}: {:.3g} GB/s with {} of {} B in flight: we have {:.2f} of that\n",
                     name_of(test), theirs / 1e9, test["in_flight"].get<uint32_t>(), size_bytes,
                     theirs > 0 ? ours / theirs : 0);
}

std::string comparison_text(const Json& report) {
  std::string text = "\n";
  for (const Json& test : report["comparison"]) text += comparison_line(report, test);
  return text;
}

// The load, its rates, and percentiles of the gets in ns.
Json json_of(const RemoteSpec& spec, const RemoteTally& tally) {
  const LatencyHistogram& latencies = tally.latencies;
  return {{"size_bytes", spec.size_bytes},
          {"in_flight", spec.in_flight},
          {"sources", spec.sources},
          {"readers", spec.readers},
          {"rounds", tally.rounds},
          {"seconds", tally.seconds},
          {"objects_per_second", tally.objects_per_second()},
          {"bytes_per_second", tally.objects_per_second() * static_cast<double>(spec.size_bytes)},
          {"gets", latencies.count()},
          {"p50_ns", latencies.percentile_ns(0.5)},
          {"p90_ns", latencies.percentile_ns(0.9)},
          {"p99_ns", latencies.percentile_ns(0.99)},
          {"p999_ns", latencies.percentile_ns(0.999)},
          {"max_ns", latencies.max_ns()}};
}

// The same for people, with the "comparison" of the report if it has one.
std::string remote_text_of(const Json& report) {
  std::string text = fmt::format(
      "{} B objects, {} source(s), {} reader(s), {} in flight each\n"
      "{:.0f} objects/s, {:.3g} GB/s, {} gets in {:.2f} s\n"
      "p50 {}   p90 {}   p99 {}   p99.9 {}   max {}\n",
      report["size_bytes"].get<uint64_t>(), report["sources"].get<uint32_t>(),
      report["readers"].get<uint32_t>(), report["in_flight"].get<uint32_t>(),
      report["objects_per_second"].get<double>(), report["bytes_per_second"].get<double>() / 1e9,
      report["gets"].get<uint64_t>(), report["seconds"].get<double>(),
      field_time_text(report, "p50_ns"), field_time_text(report, "p90_ns"),
      field_time_text(report, "p99_ns"), field_time_text(report, "p999_ns"),
      field_time_text(report, "max_ns"));
  return report.contains("comparison") ? text + comparison_text(report) : text;
}

constexpr uint32_t kRemoteGraceS =
    300;  // for starting nodes, for what is between rounds, for comparing
constexpr uint64_t kDefaultChunkBytes = 1 << 20;
constexpr uint64_t kComparedBytes = uint64_t{1} << 30;
constexpr uint64_t kComparedMax = 100'000;  // iterations, where messages are small
constexpr uint64_t kReadsMax = 5'000;       // of perftest, whose device may be a slow one

uint32_t nodes_needed(const RemoteOptions& options) {
  return options.load.sources + options.load.readers;
}

// Whether there are as many nodes as the load needs.
Outcome<void> check_node_count(const RemoteOptions& options) {
  const size_t nodes = options.sockets.empty() ? options.spawn : options.sockets.size();
  const bool is_chosen = !options.sockets.empty() || options.spawn > 0;
  if (!is_chosen || nodes >= nodes_needed(options)) return {};
  return std::unexpected(fmt::format("{} sources and {} readers need {} nodes, not {}",
                                     options.load.sources, options.load.readers,
                                     nodes_needed(options), nodes));
}

bool is_over_verbs(const RemoteOptions& options) { return options.transport == "verbs"; }

// Has the private nodes read over this device and nothing else.
Outcome<void> put_on_rdma_device(PrivateCluster::Options& cluster, const std::string& wanted) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(wanted));
  cluster.arguments.insert(cluster.arguments.end(), {"--rdma-device", device.text()});
  if (!device.address.empty()) cluster.address = device.address;
  return {};
}

Outcome<PrivateCluster::Options> cluster_options(const RemoteOptions& options,
                                                 const std::string& objd,
                                                 const std::string& directory) {
  PrivateCluster::Options cluster{.binary = objd,
                                  .directory = directory,
                                  .nodes = std::max(options.spawn, nodes_needed(options)),
                                  .memory_bytes = options.memory_bytes > 0
                                                      ? options.memory_bytes
                                                      : arena_bytes_for(options.load),
                                  .transports = options.transports};
  if (options.chunk_bytes > 0) {
    cluster.arguments = {"--object-chunk-size", std::to_string(options.chunk_bytes)};
  }
  if (!options.transport.empty()) {
    cluster.arguments.insert(cluster.arguments.end(), {"--transport", options.transport});
  }
  if (is_over_verbs(options)) OBJ_DO(put_on_rdma_device(cluster, options.rdma_device));
  return cluster;
}

Outcome<std::string> load_report(const RemoteOptions& options,
                                 const std::vector<std::string>& sockets) {
  OBJ_TRY(const RemoteTally tally, run_remote_load(sockets, options.load));
  return json_of(options.load, tally).dump();
}

Outcome<std::string> private_load_report(const RemoteOptions& options, const std::string& objd,
                                         const std::string& directory) {
  OBJ_TRY(const auto cluster, cluster_options(options, objd, directory));
  OBJ_TRY(PrivateCluster nodes, PrivateCluster::start(cluster));
  return nodes.explain(load_report(options, nodes.sockets()));
}

// Messages of a comparison: as large as our reads, and as many in flight.
struct Reads {
  uint64_t size_bytes;
  uint32_t in_flight;
};

Reads reads_of(const RemoteOptions& options) {
  const uint64_t chunk_bytes = options.chunk_bytes > 0 ? options.chunk_bytes : kDefaultChunkBytes;
  const uint64_t chunks = (options.load.size_bytes + chunk_bytes - 1) / chunk_bytes;
  return {std::clamp<uint64_t>(options.load.size_bytes, 1, chunk_bytes),
          static_cast<uint32_t>(std::clamp<uint64_t>(chunks * options.load.in_flight, 1, 64))};
}

// ucx_perftest between two processes.
Outcome<Json> ucx_comparison(const RemoteOptions& options) {
  const auto [size_bytes, in_flight] = reads_of(options);
  Json tests = Json::array();
  for (const char* test : {"ucp_get", "ucp_am_bw"}) {
    OBJ_TRY(const PerftestResult result,
            run_perftest({.test = test,
                          .size_bytes = size_bytes,
                          .outstanding = in_flight,
                          .iterations = std::min(kComparedBytes / size_bytes, kComparedMax),
                          .transports = options.transports}));
    tests.push_back({{"program", perftest_version()},
                     {"test", test},
                     {"size_bytes", size_bytes},
                     {"in_flight", in_flight},
                     {"bytes_per_second", result.bytes_per_second},
                     {"operations_per_second", result.operations_per_second},
                     {"p50_us", result.latency_us}});
  }
  return tests;
}

// perftest between two processes, on the same device.
Outcome<Json> verbs_comparison(const RemoteOptions& options) {
  OBJ_TRY(const RdmaDevice device, find_rdma_device(options.rdma_device));
  const auto [size_bytes, in_flight] = reads_of(options);
  const IbReadSpec spec{.device = device,
                        .size_bytes = size_bytes,
                        .depth = in_flight,
                        .iterations = std::min(kComparedBytes / size_bytes, kReadsMax)};
  OBJ_TRY(const auto reads, run_ib_read_bw(spec));
  Json tests = Json::array({{{"program", ib_perftest_version("ib_read_bw")},
                             {"test", "ib_read_bw"},
                             {"size_bytes", size_bytes},
                             {"in_flight", in_flight}}});
  if (reads) {
    tests.back()["bytes_per_second"] = reads->bytes_per_second;
    tests.back()["operations_per_second"] = reads->reads_per_second;
  }
  // One read at a time tells something of an object that is one read.
  if (size_bytes < options.load.size_bytes) return tests;
  OBJ_TRY(const auto read_us, run_ib_read_lat(spec));
  tests.push_back({{"program", ib_perftest_version("ib_read_lat")},
                   {"test", "ib_read_lat"},
                   {"size_bytes", size_bytes},
                   {"in_flight", 1}});
  if (read_us) tests.back()["p50_us"] = *read_us;
  return tests;
}

Outcome<std::string> comparison(const RemoteOptions& options) {
  OBJ_TRY(const Json tests,
          is_over_verbs(options) ? verbs_comparison(options) : ucx_comparison(options));
  return tests.dump();
}

Outcome<std::string> supervised_load_report(const RemoteOptions& options, Supervisor& supervisor) {
  const uint32_t deadline_s = options.load.seconds + kRemoteGraceS;
  if (!options.sockets.empty()) {
    print_machine(options.sockets.front(), options.as_json);
    return supervisor.run([&] { return load_report(options, options.sockets); }, deadline_s);
  }
  OBJ_TRY(const std::string objd, find_daemon_binary(options.objd));
  OBJ_TRY(const auto directory, TemporaryDirectory::create());
  print_machine(objd, options.as_json);
  return supervisor.run([&] { return private_load_report(options, objd, directory.path()); },
                        deadline_s);
}

Outcome<Json> remote_report(const RemoteOptions& options, Supervisor& supervisor) {
  OBJ_TRY(const std::string text, supervised_load_report(options, supervisor));
  Json report = Json::parse(text);
  if (options.chunk_bytes > 0) report["object_chunk_size"] = options.chunk_bytes;
  if (!options.transport.empty()) report["transport"] = options.transport;
  if (options.compare) {
    // When the nodes are gone, and leave it the cores.
    OBJ_TRY(const std::string tests,
            supervisor.run([&] { return comparison(options); }, kRemoteGraceS));
    report["comparison"] = Json::parse(tests);
  }
  return report;
}

}  // namespace

int run_remote(const RemoteOptions& options, Supervisor& supervisor) {
  if (const auto reason = build_refusal()) return fail(kUsageError, *reason);
  if (const auto checked = check_node_count(options); !checked)
    return fail(kUsageError, checked.error());
  const auto report = remote_report(options, supervisor);
  if (!report) return fail(kFailed, report.error());
  fmt::print("{}", options.as_json ? report->dump() + "\n" : remote_text_of(*report));
  return 0;
}

}  // namespace objbench
