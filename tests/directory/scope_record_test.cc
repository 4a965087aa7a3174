// SPDX-License-Identifier: Apache-2.0
// tests/directory/scope_record_test.cc -- scope records merge in any order, and they and their
// messages survive encoding.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/scope_name.hh"
#include "directory/scope_message.hh"
#include "directory/topic.hh"

namespace obj::directory::scope_record_test {
namespace {

TEST(ScopeRecord, changes_give_one_result_in_any_order) {
  ScopeRecord ended{.id = 1, .opened = 10, .lasting = {10, 1}};
  ended.end_at({20, true});
  const std::array<ScopeRecord, 4> changes{
      ScopeRecord{.id = 1, .name = "a", .opened = 10, .lasting = {10, 1}, .quota_bytes = {10, 5}},
      ended, ScopeRecord{.id = 1, .opened = 30, .grace_ms = {30, 7}},
      ScopeRecord{.id = 1, .opened = 40, .default_grace_ms = 99}};
  std::array<size_t, 4> order{0, 1, 2, 3};
  do {
    ScopeRecord record{.id = 1};
    for (const size_t index : order) record.merge(changes.at(index));
    EXPECT_TRUE(record.is_live() && !record.is_lasting());
    EXPECT_EQ(record.name, "a");
    EXPECT_EQ(record.quota(), 0U);
    EXPECT_EQ(record.grace_period_ms(), 7U);
    EXPECT_EQ(record.kept_until, 20 + ScopeRecord::kLastingKeptNs);
    EXPECT_FALSE(record.merge(changes.at(order[0])));
  } while (std::ranges::next_permutation(order).found);
}

TEST(ScopeMessage, a_long_one_is_split_with_its_numbers_last) {
  ScopeMessage sent{.is_from_new_node = true,
                    .uses = {{1, 2, 3, 4, 5, 6, 7}},
                    .dues = {{8, true}},
                    .tickets = {9, 10, 11},
                    .barrier = 12};
  sent.records.assign(500, {.id = 1, .name = std::string(kScopeNameBytesMax, 'x'), .opened = 2});
  ScopeMessage last;
  std::vector<ScopeRecord> records;
  encode_scope_message(sent, [&](std::span<const std::byte> bytes) {
    EXPECT_LE(bytes.size(), kTopicMessageBytesMax);
    EXPECT_EQ(last.barrier, 0U);
    EXPECT_FALSE(decode_scope_message(bytes.first(bytes.size() - 1)));
    last = decode_scope_message(bytes).value();
    records.insert(records.end(), last.records.begin(), last.records.end());
  });
  last.records = records;
  EXPECT_TRUE(last == sent);
}

TEST(ScopeName, an_id_is_no_name) {
  EXPECT_EQ(parse_scope_id(scope_id_text(0xab)), 0xabU);
  EXPECT_FALSE(is_scope_name("id:00000000000000ab"));
  EXPECT_TRUE(is_scope_name("id:00000000000000ag") && is_scope_name("id:7"));
}

}  // namespace
}  // namespace obj::directory::scope_record_test
