// SPDX-License-Identifier: Apache-2.0
#include "node/journal/journal_path.hh"

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <tuple>

#include "base/os/default_socket.hh"
#include "spill/segment_name.hh"

namespace obj {
namespace {

constexpr std::string_view kJournalSuffix = ".journal";

// Each node has a file of its own in a shared spill directory.
std::string journal_in(const SpillPath& directory, const NodeConfig& config) {
  const std::string lock = lock_name(config.cluster.node_id);
  const std::string stem = directory.is_shared ? lock.substr(0, lock.find('.')) : "objd";
  return directory.path + '/' + stem + std::string(kJournalSuffix);
}

std::string decisions_beside(const std::string& journal) {
  return journal.substr(0, journal.size() - kJournalSuffix.size()) + ".decisions";
}

}  // namespace

std::string journal_path(const NodeConfig& config, const char* service_folder,
                         const WhyAway& why_away) {
  if (!config.state_directory.empty()) return journal_outside_storage(config, service_folder);
  // A spill directory may have been away, and another one have got a newer journal meanwhile.
  std::string best;
  std::tuple<bool, std::filesystem::file_time_type, bool, bool> best_rank;
  for (const SpillPath& each : config.spill.directories) {
    if (each.is_bucket()) continue;
    const std::string path = journal_in(each, config);
    std::error_code ignored;  // the time of a missing file is the least
    const std::tuple rank{why_away(each.path).empty(),
                          std::filesystem::last_write_time(path, ignored),
                          std::filesystem::is_directory(each.path, ignored), !each.is_shared};
    if (!best.empty() && rank <= best_rank) continue;
    best = path;
    best_rank = rank;
  }
  return best.empty() ? journal_outside_storage(config, service_folder) : best;
}

std::string journal_outside_storage(const NodeConfig& config, const char* service_folder) {
  const std::string name = "/objd.journal";
  if (!config.state_directory.empty()) return config.state_directory + name;
  // The socket's folder does not outlast a reboot.
  if (service_folder != nullptr && config.socket_path == kMachineSocketPath) {
    const std::string folders = service_folder;
    return folders.substr(0, folders.find(':')) + name;
  }
  return config.socket_path + ".journal";
}

JournalPaths journal_paths(const NodeConfig& config, const char* service_folder,
                           const WhyAway& why_away) {
  JournalPaths paths{.own = journal_path(config, service_folder, why_away)};
  paths.lock_patience_ns = journal_lock_patience_ns(config, paths.own);
  if (!config.state_directory.empty()) return paths;
  for (const SpillPath& each : config.spill.directories) {
    if (each.is_bucket()) continue;
    const std::string path = journal_in(each, config);
    if (path != paths.own) paths.others.push_back(path);
  }
  const std::string outside = journal_outside_storage(config, service_folder);
  const bool is_apart = outside != paths.own && std::ranges::count(paths.others, outside) == 0;
  if (!paths.others.empty() && is_apart) paths.spare = outside;
  return paths;
}

std::vector<std::string> decision_paths(const NodeConfig& config, const char* service_folder,
                                        const WhyAway& why_away) {
  const JournalPaths journals = journal_paths(config, service_folder, why_away);
  std::vector<std::string> paths{decisions_beside(journals.own)};
  for (const std::string& other : journals.others) paths.push_back(decisions_beside(other));
  return paths;
}

// A file server keeps the locks of a machine that has crashed until their lease ends.
uint64_t journal_lock_patience_ns(const NodeConfig& config, const std::string& path) {
  const bool is_shared = std::ranges::any_of(config.spill.directories, [&](const SpillPath& each) {
    return each.is_shared && path.starts_with(each.path + '/');
  });
  return uint64_t{is_shared ? 60U : 1U} * 1'000'000'000;
}

}  // namespace obj
