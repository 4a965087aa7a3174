// SPDX-License-Identifier: Apache-2.0
#include "node/journal/node_journal.hh"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "spill/journal/journal_file.hh"

namespace obj {
namespace {

// For an objd that is ending.
constexpr uint64_t kJournalLockNs = 1'000'000'000;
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

NodeJournal::NodeJournal(const std::vector<std::string>& places, TimerQueue& timers,
                         Workers& workers, WhyAway why_away)
    : why_away_(std::move(why_away)),
      own_(places.front(), timers, workers, kJournalLockNs, why_away_),
      timer_(timers, [this](uint64_t now_ns) { check_other_journals(now_ns); }) {
  if (!why_refused().empty()) return;
  load_at_start(places);
  timer_.wake();
}

// Nothing: its directory is away, or the file cannot be read.
std::optional<JournalState> NodeJournal::read(const std::string& path) const {
  std::error_code ignored;
  const std::filesystem::path folder = std::filesystem::absolute(path, ignored).parent_path();
  if (!std::filesystem::is_directory(folder, ignored)) return std::nullopt;
  JournalFile file(path, why_away_);
  return file.load() ? std::optional(file.state()) : std::nullopt;
}

// Of two values of one key, that of the newer file counts. Only the owners of the guarding tables
// can merge two values, so they load both.
void NodeJournal::load_at_start(const std::vector<std::string>& places) {
  std::vector<std::pair<std::filesystem::file_time_type, std::string>> files;
  std::error_code ignored;  // the time of a missing file is the least
  for (const std::string& path : places) {
    files.emplace_back(std::filesystem::last_write_time(path, ignored), path);
  }
  std::ranges::stable_sort(files, std::greater(), [](const auto& file) { return file.first; });
  JournalState state;
  for (const auto& [time, path] : files) {
    const bool is_own = path == places.front();
    const auto entries = is_own ? take_state(own_) : read(path);
    if (!entries) {
      away_.push_back(path);
      continue;
    }
    if (!is_own && time != std::filesystem::file_time_type::min()) merged_.push_back(path);
    for (const auto& [key, value] : *entries) {
      if (key.first >= kJournalTables) continue;
      const auto [known, is_new] = state.try_emplace(key, value);
      if (is_new && !is_own) own_.put(JournalTable{key.first}, key.second, value);
      if (known->second != value && guards_records(JournalTable{key.first})) {
        unloaded_.at(key.first).push_back({key.second, value});
      }
    }
  }
  for (auto& [key, value] : state) {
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
}

void NodeJournal::erase(JournalTable table, const ObjectId& key) { own_.erase(table, key); }

void NodeJournal::sync(DoneCallback done) { own_.sync(std::move(done)); }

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
