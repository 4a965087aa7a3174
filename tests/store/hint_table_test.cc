// SPDX-License-Identifier: Apache-2.0
// The node's table of hints, as the daemon writes it and a client reads it.
#include "store/shared/hint_table.hh"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "tests/store/test_segment.hh"

namespace obj::hint_table_test {

struct alignas(64) Line {
  std::array<uint64_t, 8> words;
};

struct Shared {
  explicit Shared(uint32_t entries)
      : memory(HintTable::bytes_for(entries) / sizeof(Line)),
        daemon(HintTable::create(bytes(), entries)),
        client(bytes()) {}
  std::span<std::byte> bytes() { return std::as_writable_bytes(std::span(memory)); }

  std::vector<Line> memory;
  HintTable daemon;
  const HintTable client;
};

HintKey key(uint64_t number) { return HintKey(numbered_id(number)); }

uint32_t hints_kept(uint32_t entries, uint32_t ids) {
  Shared table(entries);
  uint32_t kept = 0;
  for (uint32_t id = 1; id <= ids; id++) table.daemon.set_holder(key(id), id);
  for (uint32_t id = 1; id <= ids; id++) kept += table.client.holder_of(key(id)) == id ? 1U : 0U;
  return kept;
}

TEST(HintTable, keeps_nearly_all_hints_at_half_its_size_and_stays_full_beyond_it) {
  EXPECT_GT(hints_kept(20'000, 10'000), 9'850U);
  EXPECT_EQ(hints_kept(1'000, 10'000), 1'000U);
  EXPECT_EQ(hints_kept(0, 10), 0U);
}

TEST(HintTable, changes_or_clears_one_hint_of_a_bucket) {
  Shared table(8);
  for (uint32_t id = 1; id <= 8; id++) EXPECT_TRUE(table.daemon.set_holder(key(id), 5));
  EXPECT_FALSE(table.daemon.set_holder(key(3), 5));
  EXPECT_TRUE(table.daemon.set_holder(key(1), 0));
  EXPECT_TRUE(table.daemon.set_holder(key(2), UINT32_MAX));
  EXPECT_EQ(table.client.holder_of(key(1)), 0U);
  EXPECT_EQ(table.client.holder_of(key(2)), UINT32_MAX);
  EXPECT_EQ(table.client.holder_of(key(8)), 5U);
}

// Clients read these bytes: if they change, raise kProtocol (base/protocol.hh).
TEST(HintTable, has_its_golden_layout) {
  Shared table(4096);
  table.daemon.set_holder(HintKey(ObjectId{}), 7);
  EXPECT_EQ(table.memory[0].words, (Line{{4096}}.words));
  EXPECT_EQ(table.memory[1 + 81].words[0], 0x7'd2b6a28aU);
  EXPECT_FALSE(HintTable(table.bytes().first(table.bytes().size() - 1)).exists());
}

}  // namespace obj::hint_table_test
