// SPDX-License-Identifier: Apache-2.0
// A directory whose server does not answer costs only itself: what others have is read, and what
// they have room for is written. After ten seconds nobody counts on it any more, until it answers.
// Method: nothing completes in one of the directories of a disk in memory, while large and small
// records are on their way there.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "tests/spill/fake_tier.hh"

namespace obj::hung_directory_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kLarge = 48 * kMiB;  // more than may be on its way to one directory at once
constexpr uint64_t kSmall = 8000;
constexpr uint16_t kHung = 0;
constexpr uint16_t kHealthy = 1;

LocalSpillOptions two_directories() {
  LocalSpillOptions options = FakeTier::options({"/hung", "/healthy"});
  for (SpillDirectoryOptions& each : options.directories) each.segment_bytes = 64 * kMiB;
  return options;
}

class HungDirectory {
 public:
  explicit HungDirectory(const LocalSpillOptions& options = two_directories())
      : tier_(storage_, options) {
    // Each has a segment from now on, and need not make one first.
    for (uint64_t number = 1; number <= 2; number++) write_to_end(kSmall);
  }

  FakeTier& tier() { return tier_; }
  void hang() { tier_.disk().hung = {"/hung"}; }
  void answer() { tier_.disk().hung.clear(); }

  std::vector<SpillCookie> write(uint64_t count, uint64_t payload_bytes) {
    std::vector<WriteOrder> orders;
    std::vector<SpillCookie> cookies;
    for (uint64_t i = 0; i < count; i++) {
      orders.push_back(tier_.probe().write_order(next_number_++, payload_bytes));
      cookies.push_back(orders.back().cookie);
    }
    tier_->write(orders);
    return cookies;
  }
  // Until it is found out that it does not answer.
  void wait_in_vain() {
    for (int second = 0; second < 12; second++) {
      go_on(10);
      tier_.let_pass(1'000'000'000);
    }
    go_on();
  }
  // As many turns as more than enough, if nothing keeps it from its work.
  void go_on(int turns = 2000) {
    for (int turn = 0; turn < turns; turn++) {
      tier_.step();
      tier_.disk().progress(1);
    }
  }
  std::optional<SpillPlace> place_of(SpillCookie cookie) {
    const auto* const written = tier_.probe().written(cookie);
    return written != nullptr && *written ? std::optional(**written) : std::nullopt;
  }
  size_t count_written(const std::vector<SpillCookie>& cookies) {
    return static_cast<size_t>(std::ranges::count_if(
        cookies, [this](SpillCookie cookie) { return place_of(cookie).has_value(); }));
  }
  std::optional<SpillPlace> write_to_end(uint64_t payload_bytes) {
    const SpillCookie cookie = write(1, payload_bytes)[0];
    go_on(200);
    return place_of(cookie);
  }
  uint64_t last_number() const { return next_number_ - 1; }

 private:
  FakeStorage storage_;
  FakeTier tier_;
  uint64_t next_number_ = 1;
};

TEST(HungDirectory, writes_go_on_elsewhere_while_large_records_are_stuck) {
  HungDirectory directory;
  directory.hang();
  const std::vector<SpillCookie> large = directory.write(2, kLarge);
  directory.go_on();
  EXPECT_TRUE(directory.place_of(large[0]) || directory.place_of(large[1]));
  EXPECT_FALSE(directory.place_of(large[0]) && directory.place_of(large[1])) << "none is stuck";
  for (const uint64_t payload_bytes : {kSmall, 10 * kMiB, kSmall, 300'000UL}) {
    const auto place = directory.write_to_end(payload_bytes);
    ASSERT_TRUE(place.has_value()) << payload_bytes;
    EXPECT_EQ(place->store, kHealthy);
  }
}

TEST(HungDirectory, writes_go_on_elsewhere_while_small_records_are_stuck) {
  HungDirectory directory;
  directory.hang();
  directory.write(4000, kSmall);
  directory.go_on();
  EXPECT_GT(directory.tier()->status().directories[kHung].queued_bytes, 2 * kMiB);
  for (int i = 0; i < 10; i++) EXPECT_TRUE(directory.write_to_end(kSmall).has_value()) << i;
}

TEST(HungDirectory, reads_go_on_elsewhere) {
  struct Record {
    uint64_t number;
    uint64_t payload_bytes;
    SpillPlace place;
  };
  HungDirectory directory;
  std::vector<Record> records[2];
  for (const uint64_t payload_bytes : {kLarge, kLarge, kSmall, kSmall, 300'000UL, 300'000UL}) {
    const auto place = directory.write_to_end(payload_bytes);
    ASSERT_TRUE(place.has_value());
    records[place->store].push_back({directory.last_number(), payload_bytes, *place});
  }
  ASSERT_EQ(records[kHung].size(), 3U);

  directory.hang();
  std::vector<SpillCookie> cookies[2];
  for (const uint16_t store : {kHung, kHealthy}) {
    for (const Record& each : records[store]) {
      const RestoreOrder order =
          directory.tier().probe().restore_order(each.number, each.payload_bytes, each.place);
      directory.tier()->restore({&order, 1});
      cookies[store].push_back(order.cookie);
    }
  }
  directory.go_on();
  const auto is_there = [&](SpillCookie cookie) {
    const auto* const restored = directory.tier().probe().restored(cookie);
    return restored != nullptr && restored->has_value();
  };
  EXPECT_TRUE(std::ranges::all_of(cookies[kHealthy], is_there));
  EXPECT_TRUE(std::ranges::none_of(cookies[kHung], is_there));
  directory.answer();
  directory.go_on();
  EXPECT_TRUE(std::ranges::all_of(cookies[kHung], is_there));
}

// Their memory may be of use until it answers.
TEST(HungDirectory, reads_that_it_has_not_begun_end_after_ten_seconds) {
  constexpr uint64_t kRecords = 200;
  LocalSpillOptions options = two_directories();
  options.directories.pop_back();
  HungDirectory directory(options);
  const std::vector<SpillCookie> written = directory.write(kRecords, 100'000);
  directory.go_on();
  directory.hang();
  std::vector<RestoreOrder> orders;
  for (const SpillCookie each : written) {
    const uint64_t number = directory.last_number() - kRecords + 1 + orders.size();
    const SpillPlace place = directory.place_of(each).value();
    orders.push_back(directory.tier().probe().restore_order(number, 100'000, place));
  }
  directory.tier()->restore(orders);
  directory.go_on();
  EXPECT_EQ(directory.tier().probe().under_way(), kRecords);
  EXPECT_TRUE(directory.tier()->is_answering(orders[0].place));
  directory.wait_in_vain();
  const size_t begun = directory.tier().probe().under_way();
  EXPECT_GT(begun, 0U);
  EXPECT_LT(begun, kRecords / 2);
  EXPECT_FALSE(directory.tier()->is_answering(orders[0].place));
  directory.answer();
  directory.go_on();
  EXPECT_TRUE(directory.tier()->is_answering(orders[0].place));
  for (const RestoreOrder& each : orders) {
    const Result<void> result = *directory.tier().probe().restored(each.cookie);
    EXPECT_TRUE(result || result.error().code == ErrorCode::kTimeout);
  }
}

// All second ones want to go to the other directory, which is the one that hangs.
TEST(HungDirectory, second_copies_that_wait_for_it_keep_no_first_ones_waiting) {
  LocalSpillOptions options = two_directories();
  options.writer.copies = 2;
  HungDirectory directory(options);
  directory.hang();
  constexpr uint64_t kRecords = 60;
  const std::vector<SpillCookie> cookies = directory.write(kRecords, kMiB);
  directory.go_on();
  EXPECT_GE(directory.tier()->status().directories[kHealthy].ledger.records, kRecords);
  EXPECT_EQ(directory.count_written(cookies), 0U) << "they are to have two copies";

  directory.wait_in_vain();
  const auto delayed = directory.tier().probe().delayed;
  EXPECT_LE(delayed.size(), 40U) << "what the disk has of them";
  EXPECT_EQ(directory.count_written(cookies), kRecords - delayed.size());
}

TEST(HungDirectory, who_waits_is_told_after_ten_seconds_what_may_never_end) {
  HungDirectory directory;
  directory.hang();
  const std::vector<SpillCookie> cookies = directory.write(60, kMiB);
  directory.go_on();
  EXPECT_TRUE(directory.tier().probe().delayed.empty());
  directory.wait_in_vain();
  const std::set<SpillCookie> delayed = directory.tier().probe().delayed;
  EXPECT_GT(delayed.size(), 0U);
  for (const SpillCookie each : cookies) {
    EXPECT_NE(directory.place_of(each).has_value(), delayed.contains(each));
  }
  EXPECT_FALSE(directory.tier()->status().directories[kHung].is_working);
  // What is in flight elsewhere at the same time does not make it the less busy one.
  const std::vector<SpillCookie> many = directory.write(100, kMiB);
  directory.go_on();
  EXPECT_EQ(directory.count_written(many), many.size());

  directory.answer();
  directory.go_on();
  EXPECT_EQ(directory.count_written(cookies), cookies.size());
  EXPECT_TRUE(directory.tier()->status().directories[kHung].is_working);
}

TEST(HungDirectory, what_is_removed_there_keeps_nobody_awake_until_it_answers) {
  HungDirectory directory;
  std::optional<SpillPlace> place;
  while (!place || place->store != kHung) place = directory.write_to_end(kSmall);
  directory.go_on();  // or a commit would be under way there
  directory.hang();
  const RestoreOrder order =
      directory.tier().probe().restore_order(directory.last_number(), kSmall, *place);
  directory.tier()->restore({&order, 1});
  directory.wait_in_vain();
  directory.tier()->remove(*place);
  directory.go_on();
  EXPECT_EQ(directory.tier()->due_ns(), kForeverNs);
  directory.answer();
  directory.go_on();
  EXPECT_EQ(directory.tier()->status().directories[kHung].counts.records_removed, 1U);
  EXPECT_EQ(directory.tier()->due_ns(), kForeverNs) << "the removal is durable";
}

// A bucket may take what no directory does.
TEST(HungDirectory, if_it_is_the_only_one_what_is_not_begun_fails_until_it_answers) {
  LocalSpillOptions options = two_directories();
  options.directories.pop_back();
  HungDirectory directory(options);
  directory.hang();
  const std::vector<SpillCookie> cookies = directory.write(60, kMiB);
  directory.wait_in_vain();
  const size_t delayed = directory.tier().probe().delayed.size();
  EXPECT_GT(delayed, 0U);
  EXPECT_EQ(directory.tier().probe().under_way(), delayed);
  EXPECT_EQ(directory.tier()->room_bytes(), 0U);
  const SpillCookie late = directory.write(1, kSmall)[0];
  directory.go_on(10);
  ASSERT_NE(directory.tier().probe().written(late), nullptr);
  EXPECT_EQ(directory.tier().probe().written(late)->error().code, ErrorCode::kTimeout);

  directory.answer();
  directory.go_on();
  EXPECT_EQ(directory.count_written(cookies), delayed);
  EXPECT_TRUE(directory.write_to_end(kSmall).has_value());
}

}  // namespace
}  // namespace obj::hung_directory_test
