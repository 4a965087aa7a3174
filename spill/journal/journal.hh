// SPDX-License-Identifier: Apache-2.0
// spill/journal/journal.hh -- seam: a node's small durable key-value store, for the cluster's state
// that must outlive restarts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/done_callback.hh"
#include "base/object_id.hh"

namespace obj {

// The numbers are stored: append, never renumber.
enum class JournalTable : uint8_t {
  kTombstones = 0,
  kMembers = 1,  // only release 0.1 wrote it
  kScopes = 2,
  kAlone = 3,
  kNode = 4,  // this node's own state
  kClock = 5,
  kMembership = 6,
  kScopeUsers = 7,
  kEpoch = 8,      // of the decision store
  kDecisions = 9,  // the first of those from here on: one for each DecisionTable
  kSpillIds = 31,
};
inline constexpr size_t kJournalTables = 32;

struct JournalEntry {
  ObjectId key;
  std::vector<std::byte> value;
};

// No call blocks. Changes become durable in the order of the calls, soon also without sync().
//
// Threads: the reactor thread.
class Journal {
 public:
  static constexpr size_t kValueBytesMax = 4096;

  virtual ~Journal() = default;

  // The table as it was when the node started. Only the first call for a table returns anything.
  virtual std::vector<JournalEntry> load(JournalTable table) = 0;

  // REQUIRES: at most kValueBytesMax.
  virtual void put(JournalTable table, const ObjectId& key, std::span<const std::byte> value) = 0;
  virtual void erase(JournalTable table, const ObjectId& key) = 0;

  // Calls `done` once, never from inside this call, when all changes so far are durable or cannot
  // be made so. A journal that is destroyed drops its callbacks.
  virtual void sync(DoneCallback done) = 0;
};

}  // namespace obj
