// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/local_command.cc -- `objbench local`: a load of the user's choice on one
// node.
#include <fmt/format.h>

#include <cstdio>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "tools/objbench/commands.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/temporary_directory.hh"
#include "tools/objbench/load/load_run.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

constexpr const char* kOpNames[] = {"get", "put", "delete", "mixed"};  // by LoadOp
constexpr const char* kTimedNames[] = {"get", "put", "delete"};        // by TimedOp
constexpr const char* kPatternNames[] = {"sequential", "random", "zipf"};

Json latency_json(const char* name, const LatencyHistogram& latencies) {
  return {{"op", name},
          {"count", latencies.count()},
          {"p50_ns", latencies.percentile_ns(0.5)},
          {"p90_ns", latencies.percentile_ns(0.9)},
          {"p99_ns", latencies.percentile_ns(0.99)},
          {"p999_ns", latencies.percentile_ns(0.999)},
          {"max_ns", latencies.max_ns()}};
}

// "85 ns", "12.3 us", "4.56 ms".
std::string time_text(uint64_t time_ns) {
  const auto value = static_cast<double>(time_ns);
  if (time_ns < 1000) return fmt::format("{} ns", time_ns);
  if (time_ns < 1'000'000) return fmt::format("{:.3g} us", value / 1e3);
  if (time_ns < 1'000'000'000) return fmt::format("{:.3g} ms", value / 1e6);
  return fmt::format("{:.3g} s", value / 1e9);
}

std::string line_of(const Json& op) {
  const auto time = [&op](const char* field) { return time_text(op[field].get<uint64_t>()); };
  return fmt::format("{:<8} {:>12} {:>10} {:>10} {:>10} {:>10} {:>10}\n",
                     op["op"].get<std::string>(), op["count"].get<uint64_t>(), time("p50_ns"),
                     time("p90_ns"), time("p99_ns"), time("p999_ns"), time("max_ns"));
}

// The spec, the rate, and per operation its count and latencies in ns.
Json json_of(const LoadSpec& spec, const LoadTally& tally, const std::string& pages) {
  Json latencies = Json::array();
  for (size_t op = 0; op < kTimedOps; op++) {
    if (tally.latencies[op].count() == 0) continue;
    latencies.push_back(latency_json(kTimedNames[op], tally.latencies[op]));
  }
  const double bytes = static_cast<double>(spec.size_bytes + spec.metadata_bytes);
  return {{"op", kOpNames[static_cast<size_t>(spec.op)]},
          {"size_bytes", spec.size_bytes},
          {"metadata_bytes", spec.metadata_bytes},
          {"objects", spec.objects},
          {"processes", spec.processes},
          {"threads", spec.threads},
          {"in_flight", spec.in_flight},
          {"order", kPatternNames[static_cast<size_t>(spec.pattern)]},
          {"pages", pages},
          {"operations_per_second", tally.operations_per_second},
          {"bytes_per_second", tally.operations_per_second * bytes},
          {"latencies", latencies}};
}

// The same report for people.
std::string text_of(const Json& report) {
  std::string text = fmt::format(
      "{} of {} B + {} B metadata, {} objects, {} process(es) x {} thread(s), {} in flight, {} "
      "order, arena {}\n",
      report["op"].get<std::string>(), report["size_bytes"].get<uint64_t>(),
      report["metadata_bytes"].get<uint64_t>(), report["objects"].get<uint64_t>(),
      report["processes"].get<uint32_t>(), report["threads"].get<uint32_t>(),
      report["in_flight"].get<uint32_t>(), report["order"].get<std::string>(),
      report["pages"].get<std::string>());
  text += fmt::format("{:.0f} operations/s, {:.3g} GB/s\n\n",
                      report["operations_per_second"].get<double>(),
                      report["bytes_per_second"].get<double>() / 1e9);
  text += fmt::format("{:<8} {:>12} {:>10} {:>10} {:>10} {:>10} {:>10}\n", "", "count", "p50",
                      "p90", "p99", "p99.9", "max");
  for (const Json& op : report["latencies"]) text += line_of(op);
  return text;
}

constexpr uint32_t kLocalGraceS = 300;  // for putting objects before the load, and deleting them

Outcome<std::string> local_load_report(const std::string& socket, const LoadSpec& load,
                                       const std::vector<obj_id>& ids) {
  OBJ_TRY(const Client client, Client::open(socket));
  OBJ_TRY(const std::string pages, client.pages());
  OBJ_TRY(const LoadTally tally, run_load(socket, load, ids));
  return json_of(load, tally, pages).dump();
}

Outcome<std::string> private_local_report(const LocalOptions& options, const std::string& directory,
                                          const std::string& objd, const std::vector<obj_id>& ids) {
  const uint64_t memory_bytes =
      options.memory_bytes > 0 ? options.memory_bytes : arena_bytes_for(options.load);
  const auto objects_max = static_cast<uint32_t>(std::max<size_t>(ids.size() * 2, 1 << 16));
  OBJ_TRY(PrivateDaemon daemon, PrivateDaemon::start({.binary = objd,
                                                      .directory = directory,
                                                      .memory_bytes = memory_bytes,
                                                      .objects_max = objects_max}));
  return daemon.explain(local_load_report(daemon.socket(), options.load, ids));
}

// A load on a running daemon leaves nothing there, even if it failed or was interrupted.
void delete_all(const std::string& socket, const std::vector<obj_id>& ids) {
  const auto client = Client::open(socket);
  if (!client) return;  // the daemon is gone, and the objects with it
  for (const obj_id& id : ids) {
    if (!remove(*client, id)) return;
  }
}

Outcome<std::string> local_report(const LocalOptions& options, Supervisor& supervisor) {
  const std::vector<obj_id> ids = random_ids(LoadObjects::of(options.load).count(options.load));
  const uint32_t deadline_s = options.load.seconds + kLocalGraceS;
  if (!options.socket.empty()) {
    print_machine(options.socket, options.as_json);
    auto report = supervisor.run(
        [&] { return local_load_report(options.socket, options.load, ids); }, deadline_s);
    delete_all(options.socket, ids);
    return report;
  }
  OBJ_TRY(const std::string objd, find_daemon_binary(options.objd));
  OBJ_TRY(const auto directory, TemporaryDirectory::create());
  print_machine(objd, options.as_json);
  return supervisor.run([&] { return private_local_report(options, directory.path(), objd, ids); },
                        deadline_s);
}

}  // namespace

int run_local(const LocalOptions& options, Supervisor& supervisor) {
  if (const auto reason = build_refusal()) return fail(kUsageError, *reason);
  const auto report = local_report(options, supervisor);
  if (!report) return fail(kFailed, report.error());
  if (options.as_json) {
    fmt::print("{}\n", *report);
  } else {
    fmt::print("{}", text_of(nlohmann::ordered_json::parse(*report)));
  }
  return 0;
}

}  // namespace objbench
