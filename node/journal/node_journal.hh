// SPDX-License-Identifier: Apache-2.0
// node/journal/node_journal.hh -- where an objd keeps its journals, and the journal of a node whose
// spill directories may be away. See "Several spill directories" in
// docs/internals/decision_stores.md.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "node/base/config.hh"
#include "spill/journal/durable_journal.hh"
#include "spill/journal/journal.hh"
#include "spill/why_away.hh"

namespace obj {

// The node's own journal. Blocks. `service_folder`: systemd's $STATE_DIRECTORY, or null.
// REQUIRES: the node's id is set.
std::string journal_path(const NodeConfig& config, const char* service_folder,
                         const WhyAway& why_away = never_away);
// The same on a node without spill directories.
std::string journal_outside_storage(const NodeConfig& config, const char* service_folder);

struct JournalPaths {
  std::string own{};
  uint64_t lock_timeout_ns = 0;
  // Where a start may have written while the directory of `own` was away.
  std::vector<std::string> others{};
  std::string spare{};  // outside storage; empty if there are no others
};
JournalPaths journal_paths(const NodeConfig& config, const char* service_folder,
                           const WhyAway& why_away = never_away);
// Where the decisions of its directory may be, beginning with the place beside that journal.
std::vector<std::string> decision_paths(const NodeConfig& config, const char* service_folder,
                                        const WhyAway& why_away = never_away);
// How long to wait for the lock of the journal at `path`.
uint64_t journal_lock_timeout_ns(const NodeConfig& config, const std::string& path);

// Writes to one file. It takes over the entries of the files that earlier starts have written
// elsewhere, and copies the tables that keep deleted objects away to a spare file.
//
// Lifetime: the timer queue and the workers must outlive it.  Threads: the reactor thread.
class NodeJournal : public Journal {
 public:
  // Reads the files; blocks.
  NodeJournal(const JournalPaths& paths, TimerQueue& timers, Workers& workers,
              WhyAway why_away = never_away);

  // See DurableJournal.
  const std::string& why_refused() const { return own_.why_refused(); }

  // Reads the journals of the directories that have returned; blocks. It looks at most once
  // between two runs of the timers, and its own timer calls it now and then.
  void look_for_returned();
  // Called after such a journal was read: load() then returns its tombstones and doubts.
  void set_on_returned(std::function<void()> on_returned) { on_returned_ = std::move(on_returned); }

  std::vector<JournalEntry> load(JournalTable table) override;
  void put(JournalTable table, const ObjectId& key, std::span<const std::byte> value) override;
  void erase(JournalTable table, const ObjectId& key) override;
  void sync(DoneCallback done) override;

 private:
  std::optional<JournalState> read(const std::string& path) const;
  void load_at_start(const std::vector<std::string>& others);
  void check_other_journals(uint64_t now_ns);

  const WhyAway why_away_;
  DurableJournal own_;
  std::optional<DurableJournal> spare_;
  std::array<std::vector<JournalEntry>, kJournalTables> unloaded_;
  std::vector<std::string> merged_;  // removed once their entries are durable in own_
  std::vector<std::string> away_;
  std::function<void()> on_returned_;
  uint64_t look_ns_ = 0;
  bool has_looked_ = false;
  Timer timer_;
};

}  // namespace obj
