// SPDX-License-Identifier: Apache-2.0
// tests/base/id_table_test.cc -- IdTable against std::map, through growth, erases and replacements.
#include "base/containers/id_table.hh"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <random>
#include <vector>

#include "tests/seed.hh"

namespace obj::id_table_test {
namespace {

struct Record {
  ObjectId id;
  IdLink<Record> link{};
};

TEST(IdTable, agrees_with_a_map) {
  std::mt19937_64 random(test_seed());
  IdTable<Record> table{SeededIdHash{random()}};
  std::map<ObjectId, std::unique_ptr<Record>> model;
  for (int step = 0; step < 30'000; step++) {
    ObjectId id;
    id.bytes[0] = static_cast<uint8_t>(random());
    id.bytes[15] = static_cast<uint8_t>(random() % 4);
    const auto known = model.find(id);
    ASSERT_EQ(table.find(id), known == model.end() ? nullptr : known->second.get());
    auto fresh = std::make_unique<Record>(Record{id});
    Record& found = table.find_or_insert(id, [&]() -> Record& { return *fresh; });
    ASSERT_EQ(&found == fresh.get(), known == model.end());
    if (known == model.end()) {
      model.emplace(id, std::move(fresh));
    } else if (random() % 2 == 0) {
      table.replace(found, *fresh);
      ASSERT_FALSE(table.contains(found));
      known->second = std::move(fresh);
    } else {
      table.erase(found);
      model.erase(known);
    }
    ASSERT_EQ(table.size(), model.size());
  }
  table.for_each([&](const Record& record) { EXPECT_EQ(model.erase(ObjectId{record.id}), 1U); });
  EXPECT_TRUE(model.empty());
}

// Counts its comparisons.
struct CountedId {
  size_t value;
  size_t* comparisons;

  bool operator==(const CountedId& other) const {
    ++*comparisons;
    return value == other.value;
  }
};

struct CountedRecord {
  CountedId id;
  IdLink<CountedRecord> link{};
};

TEST(IdTable, grows_so_that_its_chains_stay_short) {
  constexpr size_t kRecords = 1000;
  const auto hash = [](const CountedId& id) { return id.value; };
  IdTable<CountedRecord, CountedId, decltype(hash)> table(hash);
  size_t comparisons = 0;
  std::vector<CountedRecord> records;
  for (size_t i = 0; i < kRecords; i++) records.push_back({{i, &comparisons}});
  for (CountedRecord& record : records) {
    table.find_or_insert(record.id, [&]() -> CountedRecord& { return record; });
  }
  EXPECT_LE(comparisons, kRecords);
}

}  // namespace
}  // namespace obj::id_table_test
