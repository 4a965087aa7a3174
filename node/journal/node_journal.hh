// SPDX-License-Identifier: Apache-2.0
// node/journal/node_journal.hh -- a node's journal, which takes over those that earlier starts have
// left elsewhere. See "The place of the state" in docs/internals/decision_stores.md.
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
#include "spill/journal/durable_journal.hh"
#include "spill/journal/journal.hh"
#include "spill/why_away.hh"

namespace obj {

// Writes to one file. It removes another when that file's entries are durable in its own. One that
// lies in a spill directory that is away counts from that directory's return on.
//
// Lifetime: the timer queue and the workers must outlive it.  Threads: the reactor thread.
class NodeJournal : public Journal {
 public:
  // Reads the files; blocks. `places`: see state_places().
  NodeJournal(const std::vector<std::string>& places, TimerQueue& timers, Workers& workers,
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
  void load_at_start(const std::vector<std::string>& places);
  void check_other_journals(uint64_t now_ns);

  const WhyAway why_away_;
  DurableJournal own_;
  std::array<std::vector<JournalEntry>, kJournalTables> unloaded_;
  std::vector<std::string> merged_;  // removed once their entries are durable in own_
  std::vector<std::string> away_;
  std::function<void()> on_returned_;
  uint64_t look_ns_ = 0;
  bool has_looked_ = false;
  Timer timer_;
};

}  // namespace obj
