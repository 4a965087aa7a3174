// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/cache_command.cc -- `objbench cache`: the hit rate of a cluster.
#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <new>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>
#include <vector>

#include "base/parse.hh"
#include "tools/objbench/commands.hh"
#include "tools/objbench/harness/command_output.hh"
#include "tools/objbench/harness/private_cluster.hh"
#include "tools/objbench/harness/private_daemon.hh"
#include "tools/objbench/harness/temporary_directory.hh"
#include "tools/objbench/load/cache_nodes.hh"
#include "tools/objbench/load/cache_trace.hh"

namespace objbench {
namespace {

using Json = nlohmann::ordered_json;

uint64_t blocks_a_node(const CacheOptions& options) {
  return options.memory_bytes / options.block_bytes;
}

Outcome<void> check_cache_options(const CacheOptions& options) {
  constexpr uint64_t kArenaUnitBytes = 2 << 20;
  constexpr uint64_t kPageBytes = 4096;
  constexpr uint64_t kBlocksMax = 4'000'000;  // the table gets twice as many slots
  if (options.memory_bytes == 0 || options.memory_bytes % kArenaUnitBytes != 0) {
    return std::unexpected("--memory: an arena is a multiple of 2M");
  }
  if (options.block_bytes == 0 || options.block_bytes % kPageBytes != 0 ||
      options.block_bytes > options.memory_bytes) {
    return std::unexpected("--size: a block is a multiple of 4K, and at most --memory");
  }
  if (blocks_a_node(options) > kBlocksMax) {
    return std::unexpected(
        fmt::format("--memory holds more than {} blocks: choose a larger --size", kBlocksMax));
  }
  if (options.writers > options.nodes) {
    return std::unexpected("--writers: each writer needs a node; raise --nodes");
  }
  return {};
}

Outcome<CacheTrace> load_cache_trace(const CacheOptions& options) {
  if (!options.file) {
    return chat_trace(options.requests != 0 ? options.requests : CacheOptions::kChatRequests,
                      options.seed);
  }
  const std::string& path = *options.file;
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) {
    return std::unexpected(path + ": it is a folder; name a file of requests");
  }
  const std::ifstream file(path, std::ios::binary);
  if (!file) return system_failure(path);
  try {
    auto trace =
        parse_cache_trace(*file.rdbuf(), options.requests != 0 ? options.requests : SIZE_MAX);
    if (!trace) return std::unexpected(path + ": " + trace.error());
    return trace;
  } catch (const std::bad_alloc&) {
    return std::unexpected(path +
                           ": its requests do not fit in memory; take fewer with --requests");
  } catch (const std::ios::failure& failure) {
    return std::unexpected(path + ": " + failure.what());
  }
}

Json hits_json(const CacheOptions& options, const CacheTrace& trace, uint64_t hits) {
  const auto share = [](uint64_t part, uint64_t whole) {
    return whole == 0 ? Json() : Json(static_cast<double>(part) / static_cast<double>(whole));
  };
  uint64_t blocks = 0;
  for (const CacheRequest& request : trace) blocks += request.size();
  const uint64_t ideal = ideal_hits(trace, options.nodes * blocks_a_node(options));
  return {{"nodes", options.nodes},
          {"writers", options.writers},
          {"memory_bytes", options.memory_bytes},
          {"block_bytes", options.block_bytes},
          {"requests", trace.size()},
          {"blocks", blocks},
          {"hits", hits},
          {"ideal_hits", ideal},
          {"hit_rate", share(hits, blocks)},
          {"ideal_hit_rate", share(ideal, blocks)},
          {"ratio", share(hits, ideal)}};
}

Outcome<std::string> replay_on(const PrivateCluster& cluster, const CacheOptions& options,
                               const CacheTrace& trace) {
  OBJ_TRY(std::vector<Client> clients, cluster.clients());
  CacheNodes nodes(std::move(clients), options.block_bytes);
  OBJ_TRY(const uint64_t hits, replay_cache_trace(trace, options.writers, nodes));
  OBJ_TRY(const uint64_t moved_bytes, nodes.received_bytes());
  Json report = hits_json(options, trace, hits);
  report["moved_bytes"] = moved_bytes;
  report["remote_read_bytes"] = nodes.remote_read_bytes();
  return report.dump();
}

std::string cache_text_of(const Json& report) {
  const auto count = [&](const char* key) { return report[key].get<uint64_t>(); };
  const auto share = [&](const char* key) {
    return report[key].is_null() ? "-" : fmt::format("{:.3f}", report[key].get<double>());
  };
  return fmt::format(
      "requests        {}, with {} blocks of {}\n"
      "nodes           {} of {}, {} with a writer\n"
      "hit rate        {} ({} blocks)\n"
      "one ideal LRU   {} ({} blocks)\n"
      "ratio           {}\n"
      "between nodes   {}, of which hits {}\n",
      count("requests"), count("blocks"), obj::size_text(count("block_bytes")), count("nodes"),
      obj::size_text(count("memory_bytes")), count("writers"), share("hit_rate"), count("hits"),
      share("ideal_hit_rate"), count("ideal_hits"), share("ratio"),
      obj::size_text(count("moved_bytes")), obj::size_text(count("remote_read_bytes")));
}

Outcome<void> replay_and_print(const CacheOptions& options, const CacheTrace& trace,
                               Supervisor& supervisor) {
  // Each call has a timeout, so this only backs them up.
  constexpr uint32_t kDeadlineS = 7 * 86'400;
  constexpr uint64_t kSlotsMin = 4096;
  OBJ_TRY(const std::string objd, find_daemon_binary(options.objd));
  print_machine(objd, options.as_json);
  OBJ_TRY(const auto directory, TemporaryDirectory::create());
  const PrivateCluster::Options nodes{
      .binary = objd,
      .directory = directory.path(),
      .nodes = options.nodes,
      .memory_bytes = options.memory_bytes,
      .objects_max = static_cast<uint32_t>(std::max(2 * blocks_a_node(options), kSlotsMin)),
      .transports = options.transports};
  const auto replay = [&]() -> Outcome<std::string> {
    OBJ_TRY(PrivateCluster cluster, PrivateCluster::start(nodes));
    return cluster.explain(replay_on(cluster, options, trace));
  };
  OBJ_TRY(const std::string report, supervisor.run(replay, kDeadlineS));
  print(options.as_json ? report + "\n" : cache_text_of(Json::parse(report)));
  return {};
}

}  // namespace

int run_cache(const CacheOptions& options, Supervisor& supervisor) {
  if (const auto checked = check_cache_options(options); !checked) {
    return fail(kUsageError, checked.error());
  }
  const auto trace = load_cache_trace(options);
  if (!trace) return fail(kUsageError, trace.error());
  const auto done = replay_and_print(options, *trace, supervisor);
  return done ? 0 : fail(kFailed, done.error());
}

}  // namespace objbench
