// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/daemon_plan.hh"

#include <algorithm>
#include <cstdlib>

#include "base/parse.hh"
#include "base/size_text.hh"

namespace objrun {
namespace {

constexpr uint64_t kDefaultPercent = 30;  // as objd's own
// objd fills its arena at the start. Without a limit the host may be a laptop, or shared.
constexpr uint64_t kUnlimitedBytesPerRank = uint64_t{1} << 30;
constexpr uint64_t kArenaBytesMin = 2 << 20;
// The table takes up to 128 bytes for each object, so this keeps it within 1/16 of the limit.
constexpr uint64_t kLimitBytesPerObject = 2048;
constexpr uint64_t kDefaultObjectsMax = 1 << 20;

uint64_t default_arena_bytes(const MemoryFacts& memory, uint32_t local_ranks) {
  uint64_t bytes = std::min(memory.limit_bytes / 100 * kDefaultPercent, memory.available_bytes / 2);
  if (memory.limit_bytes >= memory.machine_bytes) {
    bytes = std::min(bytes, kUnlimitedBytesPerRank * local_ranks);
  }
  return std::max(bytes, kArenaBytesMin);
}

Outcome<uint64_t> arena_bytes(const DaemonPlan& plan) {
  const auto given = plan.settings.find("object_store_memory");
  if (given == plan.settings.end()) return default_arena_bytes(plan.memory, plan.local_ranks);
  const std::string text(obj::trimmed(given->second));
  const uint64_t limit_bytes = plan.memory.limit_bytes;
  // objd would take the share of the machine where Slurm's limit is not a cgroup's.
  if (text.ends_with('%')) {
    char* end = nullptr;
    const double percent = std::strtod(text.c_str(), &end);
    if (!(percent >= 1 && percent <= 95) || obj::trimmed(end) != "%") {
      return std::unexpected("--memory " + text + " must be 1% to 95%, or a size");
    }
    return static_cast<uint64_t>(static_cast<double>(limit_bytes) * percent / 100);
  }
  const auto bytes = obj::parse_size(text);
  if (!bytes) return std::unexpected("--memory " + text + " " + bytes.error());
  if (*bytes >= limit_bytes) {
    return std::unexpected("--memory " + text + " does not fit into the " +
                           obj::size_text(limit_bytes) +
                           " that the job may use on this host; choose less, and --spill the rest");
  }
  return *bytes;
}

}  // namespace

Outcome<std::vector<std::string>> daemon_arguments(const DaemonPlan& plan) {
  OBJ_TRY(const uint64_t bytes, arena_bytes(plan));
  auto settings = plan.settings;
  settings["object_store_memory"] = std::to_string(bytes);
  settings["socket"] = plan.socket;
  settings["node_id"] = std::to_string(plan.node_id);
  settings.emplace("socket_mode", "0600");
  const uint64_t objects = plan.memory.limit_bytes / kLimitBytesPerObject;
  if (objects < kDefaultObjectsMax) settings.emplace("objects_max", std::to_string(objects));
  for (const std::string& folder : plan.spill_folders) {
    if (folder.find_first_of(",?") == folder.npos) continue;
    return std::unexpected("objd cannot spill to " + folder +
                           "; give --spill a folder without ',' or '?' in its full path");
  }
  if (!plan.spill_folders.empty()) {
    std::string& list = settings["spill_directory"];
    list = obj::join_list(plan.spill_folders) + (list.empty() ? "" : "," + list);
  }
  // A job's objects end with it.
  if (settings.contains("spill_directory")) settings.emplace("drain_to_disk", "false");
  if (!plan.address.empty()) {
    const std::string any_port =
        (plan.address.contains(':') ? "[" + plan.address + "]" : plan.address) + ":0";
    settings["listen"] = any_port;
    settings.emplace("stop_timeout_s", "0");
    if (plan.is_visitor && (!settings.contains("pool") || settings["pool"] == "on")) {
      settings["pool"] = "give";
    }
    settings["secret_file"] = plan.secret_file;
    if (plan.directory.empty()) {
      settings["directory_listen"] = any_port;
    } else {
      settings["directory"] = plan.directory;
    }
  }
  // /etc/objd/objd.conf belongs to the machine's own daemon.
  std::vector<std::string> arguments{"--config", "/dev/null"};
  for (const auto& [key, value] : settings) {
    arguments.push_back("--" + key);
    std::ranges::replace(arguments.back(), '_', '-');
    arguments.push_back(value);
  }
  return arguments;
}

}  // namespace objrun
