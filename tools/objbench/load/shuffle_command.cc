// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/shuffle_command.cc -- `objbench shuffle`: an all-to-all, every byte checked.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/parse.hh"
#include "tools/objbench/commands.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/machine.hh"
#include "tools/objbench/harness/private_cluster.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/temporary_directory.hh"
#include "tools/objbench/load/shuffle_load.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

Outcome<void> check_shuffle_options(const ShuffleOptions& options) {
  constexpr uint64_t kArenaUnitBytes = 2 << 20;
  constexpr uint64_t kArenaBytesMax = uint64_t{1} << 44;
  const ShuffleSpec& spec = options.spec;
  if (spec.memory_bytes == 0 || spec.memory_bytes % kArenaUnitBytes != 0 ||
      spec.memory_bytes > kArenaBytesMax) {
    return std::unexpected("--memory: an arena is a multiple of 2M, from 2M to 16T");
  }
  if (!std::ranges::all_of(options.ratios, [](double each) { return each > 0 && each <= 1000; })) {
    return std::unexpected("--ratio: each must be above 0 and at most 1000");
  }
  if (spec.workers() > kShuffleWorkersMax) {
    return std::unexpected(fmt::format("--nodes times --clients is {}; the limit is {}",
                                       spec.workers(), kShuffleWorkersMax));
  }
  // objd takes a list of paths with parameters.
  if (options.directory.find_first_of(",?") != std::string::npos) {
    return std::unexpected("--directory: its path must be without ',' and '?'");
  }
  return {};
}

// A build whose times mean nothing still checks the bytes, and reports no times.
Json json_of_shuffle(const ShuffleSpec& spec, const ShuffleTally& tally) {
  const auto timed = [](double value) { return build_refusal() ? Json() : Json(value); };
  const double seconds = tally.map_seconds + tally.reduce_seconds;
  return {{"ratio", spec.ratio},
          {"nodes", spec.nodes},
          {"clients", spec.clients},
          {"memory_bytes", spec.memory_bytes},
          {"objects", tally.objects},
          {"checked_bytes", tally.checked_bytes},
          {"map_seconds", timed(tally.map_seconds)},
          {"reduce_seconds", timed(tally.reduce_seconds)},
          {"bytes_per_second", timed(static_cast<double>(tally.checked_bytes) / seconds)}};
}

constexpr const char* kShuffleRow = "{:>6} {:>10} {:>8} {:>8} {:>9} {:>8}\n";

std::string shuffle_text_of(const Json& report) {
  const auto number = [&](const char* key, double unit) {
    return report[key].is_null() ? "-" : fmt::format("{:.3f}", report[key].get<double>() / unit);
  };
  return fmt::format(kShuffleRow, report["ratio"].get<double>(),
                     obj::size_text(report["checked_bytes"].get<uint64_t>()),
                     report["objects"].get<uint64_t>(), number("map_seconds", 1),
                     number("reduce_seconds", 1), number("bytes_per_second", 1e9));
}

Outcome<std::string> shuffle_report(const ShuffleSpec& spec,
                                    const PrivateCluster::Options& cluster) {
  OBJ_TRY(PrivateCluster nodes, PrivateCluster::start(cluster));
  OBJ_TRY(const ShuffleTally tally, nodes.explain(run_shuffle_load(nodes.sockets(), spec)));
  return json_of_shuffle(spec, tally).dump();
}

// Runs one ratio on a cluster of its own.
Outcome<Json> shuffle_once(const ShuffleSpec& spec, const ShuffleOptions& options,
                           const std::string& objd, Supervisor& supervisor) {
  constexpr uint64_t kSegmentBytes = 64 << 20;
  // The load itself notices a hang, so this only backs it up.
  constexpr uint32_t kDeadlineS = 7 * 86'400;
  OBJ_TRY(const auto directory, TemporaryDirectory::create());
  OBJ_TRY(const auto parent, TemporaryDirectory::create(options.directory));
  OBJ_TRY(const auto storage, TemporaryDirectory::create_storage(
                                  parent.path(), spec.total_bytes() + spec.nodes * kSegmentBytes,
                                  "choose another --directory, or a smaller --memory or --ratio"));
  const PrivateCluster::Options cluster{.binary = objd,
                                        .directory = directory.path(),
                                        .nodes = spec.nodes,
                                        .memory_bytes = spec.memory_bytes,
                                        .transports = options.transports,
                                        .storage = storage.path()};
  OBJ_TRY(const std::string text,
          supervisor.run([&] { return shuffle_report(spec, cluster); }, kDeadlineS));
  return Json::parse(text);
}

Outcome<void> run_ratios(const ShuffleOptions& options, Supervisor& supervisor) {
  OBJ_TRY(const std::string objd, find_daemon_binary(options.objd));
  print_machine(objd, options.as_json);
  if (const auto reason = build_refusal()) fmt::print(stderr, "objbench: no times: {}\n", *reason);
  if (!options.as_json) {
    print(fmt::format(kShuffleRow, "ratio", "checked", "objects", "map s", "reduce s", "GB/s"));
  }
  for (const double ratio : options.ratios) {
    ShuffleSpec spec = options.spec;
    spec.ratio = ratio;
    const auto report = shuffle_once(spec, options, objd, supervisor);
    if (!report) return std::unexpected(fmt::format("ratio {}: {}", ratio, report.error()));
    print(options.as_json ? report->dump() + "\n" : shuffle_text_of(*report));
  }
  return {};
}

}  // namespace

int run_shuffle(const ShuffleOptions& options, Supervisor& supervisor) {
  if (const auto checked = check_shuffle_options(options); !checked) {
    return fail(kUsageError, checked.error());
  }
  const auto done = run_ratios(options, supervisor);
  return done ? 0 : fail(kFailed, done.error());
}

}  // namespace objbench
