// SPDX-License-Identifier: Apache-2.0
// Goal: a lease lasts as long as a reader counts on, ends by itself, and there are never too many.
#include "node/base/read_leases.hh"

#include <gtest/gtest.h>

#include <algorithm>

#include "fabric/lease_notices.hh"

namespace obj::read_leases_test {
namespace {

constexpr uint64_t kStartNs = 5'000'000'000'000;
constexpr uint64_t kMs = 1'000'000;
constexpr ObjectRef kCopy{7, 3};

size_t count(const ReadLeases& leases) {
  std::vector<uint64_t> words;
  leases.collect(words);
  return words.size();
}
bool has(const ReadLeases& leases, ObjectRef ref) {
  std::vector<uint64_t> words;
  leases.collect(words);
  return std::ranges::count(words, make_pin(ref.slot, ref.generation)) > 0;
}

TEST(ReadLeases, last_until_they_can_be_renewed_and_then_end) {
  for (uint64_t begun_ms = 0; begun_ms < 2'000; begun_ms += 100) {
    ReadLeases leases;
    leases.step(kStartNs);
    leases.step(kStartNs + begun_ms * kMs);
    leases.add(kCopy);
    uint64_t lasted_ms = 0;
    for (; lasted_ms < 10'000 && has(leases, kCopy); lasted_ms += 10) {
      leases.step(kStartNs + (begun_ms + lasted_ms) * kMs);
    }
    EXPECT_GT(lasted_ms * kMs, LeaseNotices::kRenewNs + 200 * kMs) << begun_ms;
    EXPECT_LE(lasted_ms * kMs, 2 * ReadLeases::kLeaseNs + 20 * kMs) << begun_ms;
  }
}

TEST(ReadLeases, last_as_long_when_the_node_had_slept_before) {
  ReadLeases leases;
  leases.step(kStartNs);
  leases.add(kCopy);
  leases.step(kStartNs + 60'000 * kMs);  // the turn in which the message came
  EXPECT_TRUE(has(leases, kCopy));
  leases.step(kStartNs + 60'900 * kMs);
  EXPECT_TRUE(has(leases, kCopy));
  leases.step(kStartNs + 61'000 * kMs);
  EXPECT_FALSE(has(leases, kCopy));
}

TEST(ReadLeases, are_never_more_than_a_bounded_number) {
  ReadLeases leases;
  for (uint64_t ms = 0; ms < 5'000; ms++) {
    leases.step(kStartNs + ms * kMs);
    for (uint32_t i = 0; i < 10; i++) leases.add({static_cast<uint32_t>(ms) * 10 + i, 1});
    ASSERT_LE(count(leases), 2 * ReadLeases::kLeasesMax);
  }
}

ReadOrder part_of(uint32_t slot) {
  ReadOrder order;
  order.copy.slot = slot;
  order.copy.generation = 3;
  order.is_part = true;
  return order;
}

TEST(LeaseNotices, tell_of_a_copy_at_its_first_read_and_again_while_it_is_read) {
  LeaseNotices notices;
  std::vector<uint64_t> told_ms;
  for (uint64_t ms = 0; ms <= 1'200; ms += 10) {
    notices.on_read(part_of(7), kStartNs + ms * kMs);
    const auto copies = notices.take();
    if (copies.empty()) continue;
    EXPECT_EQ(copies, (std::vector<LeasedCopy>{{7, 3}}));
    told_ms.push_back(ms);
  }
  EXPECT_EQ(told_ms, (std::vector<uint64_t>{0, 500, 1'000}));
}

TEST(LeaseNotices, tell_nothing_of_what_comes_in_one_read) {
  LeaseNotices notices;
  ReadOrder order = part_of(7);
  order.is_part = false;
  notices.on_read(order, kStartNs);
  EXPECT_TRUE(notices.take().empty());
}

TEST(LeaseNotices, tell_of_a_bounded_number) {
  LeaseNotices notices;
  size_t told = 0;
  for (uint32_t slot = 0; slot < 10'000; slot++) {
    notices.on_read(part_of(slot), kStartNs + slot);
    told += notices.take().size();
  }
  EXPECT_EQ(told, LeaseNotices::kCopiesMax);
}

TEST(LeaseNotices, stay_a_bounded_number_while_no_read_goes_out) {
  LeaseNotices notices;
  for (uint32_t slot = 0; slot < 10'000; slot++) {
    notices.on_read(part_of(slot), kStartNs + slot * kMs);
  }
  EXPECT_LE(notices.take().size(), LeaseNotices::kCopiesMax);
}

}  // namespace
}  // namespace obj::read_leases_test
