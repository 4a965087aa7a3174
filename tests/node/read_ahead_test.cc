// SPDX-License-Identifier: Apache-2.0
// Goal: what was prefetched is kept for its reader as long as he may come.
#include "node/get/prefetcher.hh"

#include <gtest/gtest.h>

#include <vector>

#include "tests/store/test_store.hh"

namespace obj {
namespace {

constexpr uint64_t kLong = ReadAhead::kUnreadTimeoutNs;

class ReadAheadTest : public testing::Test {
 protected:
  void bring(uint64_t number, uint64_t now_ns) {
    refs_.push_back(test_.put(number, 1024, CopyRole::kSecondary));
    ahead_.add(refs_.back(), now_ns);
  }
  void read(size_t i) { test_.readers.touches.push_back(refs_[i].slot); }
  uint64_t unread_bytes() const { return test_.store.uses().unread_bytes(); }

  TestStore test_{64, 64 * 1024};
  ReadAhead ahead_{test_.store};
  std::vector<ObjectRef> refs_;
};

TEST_F(ReadAheadTest, keeps_it_while_some_of_it_is_read) {
  for (uint64_t number = 0; number < 10; number++) bring(number, kLong);
  EXPECT_EQ(unread_bytes(), 10'240u);
  ahead_.look(2 * kLong - 1);
  EXPECT_EQ(unread_bytes(), 10'240u);
  read(3);
  ahead_.look(2 * kLong + 10'000'000);
  ahead_.look(3 * kLong);
  EXPECT_EQ(unread_bytes(), 9'216u);
}

TEST_F(ReadAheadTest, gives_it_up_when_nobody_reads_and_the_store_may_evict_it_as_any_other) {
  for (uint64_t number = 0; number < 10; number++) bring(number, 0);
  ahead_.look(kLong);
  EXPECT_EQ(unread_bytes(), 0u);
  EXPECT_EQ(ahead_.next_deadline_ns(), kForeverNs);
  bring(10, kLong + 1);
  ahead_.look(2 * kLong);
  EXPECT_EQ(unread_bytes(), 1024u) << "what comes later has its own time";
}

// He had it before it was brought, or left it out.
TEST_F(ReadAheadTest, gives_up_what_its_reader_has_passed_by) {
  for (uint64_t number = 0; number < 40; number++) bring(number, 0);
  for (size_t i = 1; i < 32; i++) read(i);
  ahead_.look(10'000'000);
  EXPECT_TRUE(test_.store.uses().is_unread(refs_[0])) << "he may come back for it";
  for (size_t i = 32; i < 34; i++) read(i);
  ahead_.look(20'000'000);
  EXPECT_FALSE(test_.store.uses().is_unread(refs_[0]));
  EXPECT_EQ(unread_bytes(), 6 * 1024u);
}

}  // namespace
}  // namespace obj
