// SPDX-License-Identifier: Apache-2.0
#include "directory/host/journal_decision_store.hh"

#include <cstddef>
#include <string>
#include <tuple>
#include <utility>

#include "base/fields.hh"

namespace obj {
namespace {

// A journal that has failed answers at once, so asking without a pause would spin.
constexpr uint64_t kDecisionSyncPauseNs = 200'000'000;

static_assert(directory::kDecisionBytesMax <= Journal::kValueBytesMax);
static_assert(static_cast<size_t>(JournalTable::kDecisions) + directory::kDecisionTables <=
              static_cast<size_t>(JournalTable::kSpillIds));

struct StoredEpoch {
  uint64_t store = 0;
  uint64_t term = 0;
  bool is_valid() const { return store != 0; }
  static auto fields(auto& m) { return std::tie(m.store, m.term); }
};

JournalTable journal_table_of(directory::DecisionTable table) {
  // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): kDecisions begins a range
  return static_cast<JournalTable>(static_cast<uint8_t>(JournalTable::kDecisions) +
                                   static_cast<uint8_t>(table));
}

}  // namespace

JournalDecisionStore::JournalDecisionStore(Journal& journal, uint64_t random,
                                           std::function<void()> wake)
    : journal_(journal), wake_(std::move(wake)), epoch_{.store = random | 1, .term = 1} {
  for (const JournalEntry& entry : journal_.load(JournalTable::kEpoch)) {
    const auto stored = decode_record<StoredEpoch>(entry.value);
    if (!stored) continue;
    epoch_ = {.store = stored->store, .term = stored->term + 1};
    put_epoch();
    start_sync();
  }
}

std::vector<directory::Decision> JournalDecisionStore::load() {
  std::vector<directory::Decision> all;
  for (size_t index = 0; index < directory::kDecisionTables; index++) {
    const auto table = static_cast<directory::DecisionTable>(index);
    for (JournalEntry& entry : journal_.load(journal_table_of(table))) {
      all.push_back({table, entry.key, std::move(entry.value)});
    }
  }
  return all;
}

void JournalDecisionStore::commit(const directory::Epoch& /*epoch*/, uint64_t number,
                                  std::vector<directory::Decision> changes) {
  if (!has_put_epoch_) put_epoch();
  for (const directory::Decision& change : changes) {
    if (change.value.empty()) {
      journal_.erase(journal_table_of(change.table), change.key);
    } else {
      journal_.put(journal_table_of(change.table), change.key, change.value);
    }
  }
  written_ = number;
  if (!sync_) start_sync();
}

void JournalDecisionStore::step(uint64_t now_ns) {
  if (sync_ && sync_->has_ended) {
    const std::shared_ptr<Sync> ended = std::exchange(sync_, nullptr);
    error_ = ended->failure;
    if (error_.empty()) {
      committed_ = ended->number;
      if (written_ > committed_) start_sync();
    } else {
      retry_ns_ = now_ns + kDecisionSyncPauseNs;
    }
  }
  if (now_ns >= retry_ns_) start_sync();
}

uint64_t JournalDecisionStore::next_deadline_ns() const {
  return sync_ && sync_->has_ended ? 0 : retry_ns_;
}

void JournalDecisionStore::put_epoch() {
  const ByteWriter value = encode_record(StoredEpoch{epoch_.store, epoch_.term});
  journal_.put(JournalTable::kEpoch, ObjectId{}, value.bytes());
  has_put_epoch_ = true;
}

void JournalDecisionStore::start_sync() {
  retry_ns_ = kForeverNs;
  sync_ = std::make_shared<Sync>(Sync{.number = written_});
  journal_.sync([sync = sync_, wake = wake_](const Result<void>& result, const std::string& why) {
    sync->has_ended = true;
    if (!result) sync->failure = why.empty() ? "the journal cannot be written" : why;
    if (wake) wake();
  });
}

}  // namespace obj
