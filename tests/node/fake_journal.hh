// SPDX-License-Identifier: Apache-2.0
// tests/node/fake_journal.hh -- a Journal in memory. Changes become durable in the next step(), so
// destroying it before that loses them, as a crash would.
//
// Faults: `is_stalled` delays the changes, and `is_failing` fails every sync().
#pragma once

#include <array>
#include <map>
#include <utility>
#include <vector>

#include "spill/journal/journal.hh"

namespace obj {

// What outlives a node.
using FakeJournalDisk = std::array<std::map<ObjectId, std::vector<std::byte>>, kJournalTables>;

class FakeJournal : public Journal {
 public:
  // Without a disk, nothing outlives it.
  explicit FakeJournal(FakeJournalDisk* disk = nullptr)
      : disk_(disk != nullptr ? *disk : own_disk_), at_start_(disk_) {}

  std::vector<JournalEntry> load(JournalTable table) override {
    std::vector<JournalEntry> entries;
    for (auto& [key, value] : std::exchange(at_start_.at(static_cast<size_t>(table)), {})) {
      entries.push_back({key, std::move(value)});
    }
    return entries;
  }
  void put(JournalTable table, const ObjectId& key, std::span<const std::byte> value) override {
    changes_.push_back({table, {key, {value.begin(), value.end()}}, false});
  }
  void erase(JournalTable table, const ObjectId& key) override {
    changes_.push_back({table, {key, {}}, true});
  }
  void sync(DoneCallback done) override { waiting_.push_back(std::move(done)); }

  void step() {
    if (is_stalled) return;
    if (!is_failing) write_changes();
    const Result<void> failure = std::unexpected(Error{ErrorCode::kSystem, 0, "journal"});
    for (const DoneCallback& done : std::exchange(waiting_, {})) {
      done(is_failing ? failure : Result<void>{}, is_failing ? "the journal fails" : "");
    }
  }
  bool has_work() const {
    return !is_stalled && (!waiting_.empty() || (!changes_.empty() && !is_failing));
  }

  bool is_stalled = false;
  bool is_failing = false;

 private:
  struct Change {
    JournalTable table;
    JournalEntry entry;
    bool is_erase;
  };

  void write_changes() {
    for (Change& change : std::exchange(changes_, {})) {
      auto& table = disk_.at(static_cast<size_t>(change.table));
      if (change.is_erase) {
        table.erase(change.entry.key);
      } else {
        table[change.entry.key] = std::move(change.entry.value);
      }
    }
  }

  FakeJournalDisk own_disk_;
  FakeJournalDisk& disk_;
  FakeJournalDisk at_start_;
  std::vector<Change> changes_;
  std::vector<DoneCallback> waiting_;
};

}  // namespace obj
