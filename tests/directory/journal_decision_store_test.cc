// SPDX-License-Identifier: Apache-2.0
// The decision store over a fake journal: epochs, restarts, and a disk that stalls or fails.
#include "directory/host/journal_decision_store.hh"

#include <gtest/gtest.h>

#include "directory/server/decisions.hh"
#include "tests/node/fake_journal.hh"

namespace obj::journal_decision_store_test {

using directory::Decision;
using directory::decision_key;
using directory::DecisionTable;
using directory::Epoch;

struct Started {
  Started(FakeJournalDisk& disk, uint64_t random) : journal(&disk), store(journal, random) {}

  void commit(uint64_t number, std::vector<Decision> changes) {
    store.commit(store.lease()->epoch, number, std::move(changes));
  }
  void run() {
    for (int i = 0; i < 3; i++, now_ns += 1'000'000'000) {
      journal.step();
      store.step(now_ns);
    }
  }

  FakeJournal journal;
  JournalDecisionStore store;
  uint64_t now_ns = 1;
};

Decision entry(DecisionTable table, uint64_t key, uint8_t value) {
  return {table, decision_key(key), {std::byte{value}}};
}

TEST(JournalDecisionStore, keeps_its_identity_and_entries_and_raises_the_term) {
  FakeJournalDisk disk;
  {
    Started first(disk, 41);
    EXPECT_EQ(first.store.lease()->epoch, (Epoch{41, 1}));
    first.commit(1, {entry(DecisionTable::kMembers, 1, 7), entry(DecisionTable::kLosses, 1, 8)});
    first.commit(3, {{DecisionTable::kMembers, decision_key(1), {}}});
    first.run();
    EXPECT_EQ(first.store.committed(), 3U);
  }
  Started(disk, 43).run();
  Started third(disk, 45);
  EXPECT_EQ(third.store.lease()->epoch, (Epoch{41, 3}));
  const std::vector<Decision> loaded = third.store.load();
  ASSERT_EQ(loaded.size(), 1U);
  EXPECT_EQ(loaded[0].table, DecisionTable::kLosses);
  EXPECT_EQ(loaded[0].value, std::vector{std::byte{8}});
}

TEST(JournalDecisionStore, writes_nothing_before_the_first_decision) {
  FakeJournalDisk disk;
  Started(disk, 41).run();
  EXPECT_EQ(disk, FakeJournalDisk{});
}

TEST(JournalDecisionStore, reports_trouble_and_no_commit_until_the_journal_works_again) {
  FakeJournalDisk disk;
  Started started(disk, 41);
  started.journal.is_failing = true;
  started.commit(1, {entry(DecisionTable::kScopes, 1, 7)});
  started.run();
  EXPECT_EQ(started.store.committed(), 0U);
  EXPECT_EQ(started.store.error(), "the journal fails");
  started.journal.is_failing = false;
  started.run();
  EXPECT_EQ(started.store.committed(), 1U);
  EXPECT_EQ(started.store.error(), "");
}

}  // namespace obj::journal_decision_store_test
