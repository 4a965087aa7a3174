// SPDX-License-Identifier: Apache-2.0
// A packed log gives a successor exactly the committed entries, in few values of bounded size.
// A map stands for etcd, and another one says what the entries must be.
#include "directory/etcd/packed_log.hh"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "directory/server/decisions.hh"
#include "tests/seed.hh"

namespace obj::packed_log_test {

using directory::Decision;
using directory::decision_key;
using directory::DecisionTable;
using etcd::PackedLog;
using Entries = std::map<std::pair<DecisionTable, ObjectId>, std::vector<std::byte>>;

class PackedValues : public testing::Test {
 protected:
  void commit(const std::vector<Decision>& changes) {
    for (const Decision& each : changes) {
      expected_[{each.table, each.key}] = each.value;
      if (each.value.empty()) expected_.erase({each.table, each.key});
    }
    log_.add(++commits_, changes);
    while (log_.committed() < commits_) ASSERT_TRUE(write_one());
  }
  bool write_one() {
    const PackedLog::Write* const write = log_.next_write();
    if (write == nullptr) return false;
    EXPECT_LE(write->value.size(), PackedLog::kValueBytesMax);
    EXPECT_TRUE(stored_.lower_bound(write->number) == stored_.end());
    stored_.erase(stored_.lower_bound(write->erase_from), stored_.lower_bound(write->erase_to));
    stored_[write->number] = write->value;
    written_bytes_ += write->value.size();
    log_.on_written();
    return true;
  }
  // What a successor finds. It goes on with the log.
  Entries fail_over() {
    log_ = {};
    for (const auto& [number, value] : stored_) EXPECT_TRUE(log_.read(number, value));
    Entries entries;
    for (Decision& each : log_.entries()) {
      EXPECT_TRUE(entries.emplace(std::pair(each.table, each.key), std::move(each.value)).second);
    }
    return entries;
  }
  size_t stored_bytes() const {
    size_t bytes = 0;
    for (const auto& [number, value] : stored_) bytes += value.size();
    return bytes;
  }
  static Decision change(uint64_t key, size_t size_bytes, uint64_t fill = 1) {
    return {key % 2 == 0 ? DecisionTable::kRemovals : DecisionTable::kLosses, decision_key(key / 2),
            std::vector(size_bytes, static_cast<std::byte>(fill))};
  }

  PackedLog log_;
  std::map<uint64_t, std::string> stored_;
  Entries expected_;
  uint64_t commits_ = 0;
  size_t written_bytes_ = 0;
};

TEST_F(PackedValues, give_each_successor_the_committed_entries) {
  std::mt19937_64 random(test_seed());
  for (int round = 0; round < 30; round++) {
    for (int step = 0; step < 100; step++) {
      const bool is_large = random() % 50 == 0;
      std::vector<Decision> changes(is_large ? 150 : 1 + random() % 3);
      for (Decision& each : changes) {
        const size_t size_bytes = 1 + random() % (is_large ? directory::kDecisionBytesMax : 100);
        each = change(random() % 400, random() % 3 == 0 ? 0 : size_bytes, random());
      }
      commit(changes);
    }
    ASSERT_TRUE(fail_over() == expected_) << "in round " << round;
  }
}

TEST_F(PackedValues, stay_few_and_cheap_under_many_small_commits) {
  for (uint64_t key = 0; key < 3000; key++) commit({change(key, 80)});
  EXPECT_LT(stored_.size(), 60U);
  EXPECT_LT(written_bytes_, 6 * stored_bytes());
}

TEST_F(PackedValues, stay_bounded_while_entries_change_and_shrink_when_they_go) {
  constexpr size_t kEntries = 500;
  const auto set_all = [&](size_t size_bytes) {
    std::vector<Decision> changes;
    for (uint64_t key = 0; key < kEntries; key++) changes.push_back(change(key, size_bytes));
    commit(changes);
  };
  for (int round = 0; round < 20; round++) {
    set_all(2000);
    EXPECT_LT(stored_bytes(), 4 * kEntries * 2000);
  }
  set_all(0);
  while (write_one()) {
  }
  EXPECT_LE(stored_bytes(), PackedLog::kSlackBytes);
  EXPECT_TRUE(fail_over().empty());
}

// The bytes are those of version 0.2.0, but for a table and a field that only a later one knows.
TEST_F(PackedValues, keep_what_a_later_version_has_added) {
  using namespace std::string_literals;
  const std::string key(ObjectId::kBytes, '\0');
  const std::string longer = "\x16\0\x01"s + key + "\x02\0abX"s;
  const std::string foreign = "\x14\0\x63"s + key + "\x01\0z"s;
  stored_[7] = "objd1" + longer + foreign;
  EXPECT_EQ(fail_over(),
            (Entries{{{DecisionTable::kRemovals, {}}, {std::byte{'a'}, std::byte{'b'}}}}));
  for (int round = 0; round < 200 && stored_.contains(7); round++) commit({change(9, 10)});
  ASSERT_FALSE(stored_.contains(7));
  std::string all;
  for (const auto& [number, value] : stored_) all += value;
  EXPECT_TRUE(all.contains(longer + foreign));
}

TEST_F(PackedValues, are_refused_if_malformed) {
  commit({change(1, 10)});
  const std::string value = stored_.begin()->second;
  EXPECT_FALSE(PackedLog().read(1, value.substr(0, value.size() - 1)));
  EXPECT_FALSE(PackedLog().read(1, "objd2" + value.substr(5)));
  EXPECT_FALSE(log_.read(1, value));
}

}  // namespace obj::packed_log_test
