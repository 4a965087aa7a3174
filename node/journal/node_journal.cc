// SPDX-License-Identifier: Apache-2.0
#include "node/journal/node_journal.hh"

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/default_socket.hh"
#include "spill/journal/journal_file.hh"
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

// A directory that returns with records is noticed at once. This is for one without.
constexpr uint64_t kLookForJournalsNs = 10'000'000'000;

// The tables that say which records must not be served. A stale entry there destroys nothing.
bool guards_records(JournalTable table) {
  return table == JournalTable::kTombstones || table == JournalTable::kNode;
}

JournalState take_state(Journal& journal) {
  JournalState state;
  for (uint8_t table = 0; table < kJournalTables; table++) {
    for (JournalEntry& entry : journal.load(JournalTable{table})) {
      state[{table, entry.key}] = std::move(entry.value);
    }
  }
  return state;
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
  paths.lock_timeout_ns = journal_lock_timeout_ns(config, paths.own);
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
uint64_t journal_lock_timeout_ns(const NodeConfig& config, const std::string& path) {
  const bool is_shared = std::ranges::any_of(config.spill.directories, [&](const SpillPath& each) {
    return each.is_shared && path.starts_with(each.path + '/');
  });
  return uint64_t{is_shared ? 60U : 1U} * 1'000'000'000;
}

NodeJournal::NodeJournal(const JournalPaths& paths, TimerQueue& timers, Workers& workers,
                         WhyAway why_away)
    : why_away_(std::move(why_away)),
      own_(paths.own, timers, workers, paths.lock_timeout_ns, why_away_),
      timer_(timers, [this](uint64_t now_ns) { check_other_journals(now_ns); }) {
  if (!why_refused().empty()) return;
  if (!paths.spare.empty()) spare_.emplace(paths.spare, timers, workers);
  load_at_start(paths.others);
  timer_.wake();
}

// Nothing: its directory is away, or the file cannot be read.
std::optional<JournalState> NodeJournal::read(const std::string& path) const {
  std::error_code ignored;
  if (!std::filesystem::is_directory(std::filesystem::path(path).parent_path(), ignored)) {
    return std::nullopt;
  }
  JournalFile file(path, why_away_);
  return file.load() ? std::optional(file.state()) : std::nullopt;
}

// Of two values of one key, the own file's counts, since that file is the newest. Only the owners
// of the guarding tables can merge two values, so they load both.
void NodeJournal::load_at_start(const std::vector<std::string>& others) {
  JournalState state = take_state(own_);
  const auto adopt = [&](const JournalState& other) {
    for (const auto& [key, value] : other) {
      if (key.first >= kJournalTables) continue;
      const auto [known, is_new] = state.try_emplace(key, value);
      if (is_new) own_.put(JournalTable{key.first}, key.second, value);
      if (known->second != value && guards_records(JournalTable{key.first})) {
        unloaded_.at(key.first).push_back({key.second, value});
      }
    }
  };
  const JournalState spared = spare_ ? take_state(*spare_) : JournalState{};
  adopt(spared);
  for (const std::string& path : others) {
    const auto other = read(path);
    if (!other) away_.push_back(path);
    if (!other || other->empty()) continue;
    adopt(*other);
    merged_.push_back(path);
  }
  for (auto& [key, value] : state) {
    const JournalTable table{key.first};
    if (spare_ && guards_records(table) && !spared.contains(key)) {
      spare_->put(table, key.second, value);
    }
    unloaded_.at(key.first).push_back({key.second, std::move(value)});
  }
}

// The file stays, so that the next start merges its other tables too.
void NodeJournal::look_for_returned() {
  if (away_.empty() || std::exchange(has_looked_, true)) return;
  timer_.wake();
  const size_t returned = std::erase_if(away_, [this](const std::string& path) {
    const auto state = read(path);
    if (!state) return false;
    for (const auto& [key, value] : *state) {
      if (!guards_records(JournalTable{key.first})) continue;
      unloaded_.at(key.first).push_back({key.second, value});
    }
    return true;
  });
  if (returned > 0 && on_returned_) on_returned_();
}

std::vector<JournalEntry> NodeJournal::load(JournalTable table) {
  return std::exchange(unloaded_.at(static_cast<size_t>(table)), {});
}

void NodeJournal::put(JournalTable table, const ObjectId& key, std::span<const std::byte> value) {
  own_.put(table, key, value);
  if (spare_ && guards_records(table)) spare_->put(table, key, value);
}

void NodeJournal::erase(JournalTable table, const ObjectId& key) {
  own_.erase(table, key);
  if (spare_ && guards_records(table)) spare_->erase(table, key);
}

// A failure of the spare file is logged, and fails nothing.
void NodeJournal::sync(DoneCallback done) {
  if (!spare_) return own_.sync(std::move(done));
  own_.sync([this, done = std::move(done)](const Result<void>& result, const std::string& why) {
    spare_->sync(
        [done, result, why](const Result<void>&, const std::string&) { done(result, why); });
  });
}

// By the first run of the timers, the owners of the tables have written what they merged.
void NodeJournal::check_other_journals(uint64_t now_ns) {
  for (std::string& path : std::exchange(merged_, {})) {
    own_.sync([path = std::move(path)](const Result<void>& result, const std::string&) {
      std::error_code ignored;
      if (result && std::filesystem::remove(path, ignored)) {
        log::info("journal_merged", {{"file", path}});
      }
    });
  }
  if (now_ns >= look_ns_) {
    look_ns_ = now_ns + kLookForJournalsNs;
    look_for_returned();
  }
  has_looked_ = false;
  if (!away_.empty()) timer_.fire_by(look_ns_);
}

}  // namespace obj
