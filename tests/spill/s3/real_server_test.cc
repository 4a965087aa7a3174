// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/real_server_test.cc -- the tier over a bucket, against a real S3 server.
//
// Method: OpenStack Swift with its S3 API (support/s3_server.py), and an S3Spill over libcurl with
// small packs and parts, so that a test of a few MiB sees both. What is in the bucket is asked of
// the server itself, beside S3.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/loop/worker_pool.hh"
#include "spill/s3/s3_spill.hh"
#include "tests/spill/s3/support/s3_server.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3::real_server_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kPatienceNs = 60'000'000'000;

class Bucket : public testing::Test {
 protected:
  // A server takes seconds to start: one for all tests, each with a prefix of its own.
  static void SetUpTestSuite() { server_ = std::make_unique<S3Server>(); }
  static void TearDownTestSuite() { server_.reset(); }

  void SetUp() override {
    if (!server_->is_running()) GTEST_SKIP() << server_->greeting();
    prefix_ = testing::UnitTest::GetInstance()->current_test_info()->name();
    open();
  }
  void TearDown() override {
    if (spill_ != nullptr) spill_->close(monotonic_ns() + kPatienceNs);
  }

  S3SpillOptions options(uint32_t owner = 42) const {
    S3SpillOptions options;
    options.url = server_->url(prefix_);
    options.owner = owner;
    options.client.retry.tries_max = 3;
    options.writer.part_bytes = 5 * kMiB;
    options.listing_keys_max = page_keys_;
    options.workers = {workers_.get(), workers_.get()};
    return options;
  }
  void open(uint32_t owner = 42) {
    const bool is_closed = spill_ == nullptr || spill_->close(monotonic_ns() + kPatienceNs);
    ASSERT_TRUE(is_closed);
    spill_.reset();
    auto spill = S3Spill::open(options(owner));
    ASSERT_TRUE(spill.has_value()) << spill.error();
    spill_ = std::move(*spill);
    spill_->set_completions(probe_);
  }

  bool run_until(const std::function<bool()>& is_done) {
    const uint64_t deadline_ns = monotonic_ns() + kPatienceNs;
    while (!is_done() && monotonic_ns() < deadline_ns) {
      spill_->step(monotonic_ns());
      for (EventSource* const source : spill_->sources()) source->progress(64);
      workers_->progress(64);
    }
    return is_done();
  }
  // Places of objects 0 to sizes.size() - 1.
  std::vector<SpillPlace> write_all(const std::vector<uint64_t>& sizes) {
    std::vector<WriteOrder> orders;
    for (uint64_t number = 0; number < sizes.size(); number++) {
      orders.push_back(probe_.write_order(number, sizes[number]));
    }
    spill_->write(orders);
    EXPECT_TRUE(run_until([&] { return probe_.under_way() == 0; }));
    std::vector<SpillPlace> places;
    for (const WriteOrder& each : orders) {
      const Result<SpillPlace>* const written = probe_.written(each.cookie);
      EXPECT_TRUE(written != nullptr && written->has_value());
      places.push_back(written != nullptr ? written->value_or(SpillPlace{}) : SpillPlace{});
    }
    return places;
  }
  // The probe compares the bytes.
  void expect_restored(const std::vector<uint64_t>& sizes, const std::vector<SpillPlace>& places) {
    std::vector<RestoreOrder> orders;
    for (uint64_t number = 0; number < sizes.size(); number++) {
      orders.push_back(probe_.restore_order(number, sizes[number], places[number]));
    }
    spill_->restore(orders);
    EXPECT_TRUE(run_until([&] { return probe_.under_way() == 0; }));
    for (const RestoreOrder& each : orders) {
      const Result<void>* const restored = probe_.restored(each.cookie);
      ASSERT_NE(restored, nullptr);
      EXPECT_TRUE(restored->has_value()) << restored->error().where;
    }
  }
  size_t key_count() const {
    const std::vector<std::string> keys = server_->keys();
    return static_cast<size_t>(std::ranges::count_if(
        keys, [&](const std::string& key) { return key.starts_with(prefix_ + "/"); }));
  }

  static inline std::unique_ptr<S3Server> server_;
  std::string prefix_;
  uint32_t page_keys_ = 1000;
  TierProbe probe_;
  const std::unique_ptr<WorkerPool> workers_ = WorkerPool::create(2).value();
  std::unique_ptr<S3Spill> spill_;
};

// Empty, packed, just alone, one part, several parts with a rest.
const std::vector<uint64_t> kSizes{0,         1,    100,      4096,     70'000,
                                   1'000'000, kMiB, kMiB + 1, 3 * kMiB, 11 * kMiB + 7};

TEST_F(Bucket, objects_of_all_sizes_come_back_byte_exact) {
  const auto places = write_all(kSizes);
  expect_restored(kSizes, places);
  EXPECT_EQ(key_count(), 1 + 4);
  EXPECT_EQ(spill_->status().directories[0].ledger.records, kSizes.size());
}

TEST_F(Bucket, the_bytes_of_a_write_are_progress_and_reads_are_none) {
  const auto places = write_all({3 * kMiB});
  const uint64_t progress = spill_->write_progress();
  EXPECT_GT(progress, 3 * kMiB);
  expect_restored({3 * kMiB}, places);
  EXPECT_EQ(spill_->write_progress(), progress);
}

TEST_F(Bucket, records_are_found_again_by_a_new_daemon) {
  const int64_t begin_s = std::time(nullptr);
  const auto places = write_all(kSizes);
  open();
  std::vector<FoundRecord> found = spill_->take_found();
  ASSERT_EQ(found.size(), kSizes.size());
  const auto newest_s = static_cast<int64_t>(found.front().sequence / 1'000'000'000);
  EXPECT_GE(newest_s, begin_s);
  EXPECT_LE(newest_s, std::time(nullptr) + 2) << "whole seconds, cut off and rounded up";
  for (const FoundRecord& each : found) {
    const uint64_t number = number_of(each.copy.id);
    EXPECT_EQ(each.copy, copy_of(number, kSizes[number]));
    EXPECT_EQ(each.place, places[number]);
  }
  expect_restored(kSizes, places);
  // New keys do not touch the old ones.
  write_all({10, 2 * kMiB});
  expect_restored(kSizes, places);
}

TEST_F(Bucket, what_was_removed_stays_so_after_a_restart) {
  const auto places = write_all(kSizes);
  spill_->remove(places[1]);
  spill_->remove(places[3]);
  spill_->remove(places[7]);
  open();
  std::vector<uint64_t> numbers;
  for (const FoundRecord& each : spill_->take_found()) numbers.push_back(number_of(each.copy.id));
  EXPECT_THAT(numbers, testing::UnorderedElementsAre(0, 2, 4, 5, 6, 8, 9));
}

TEST_F(Bucket, nothing_is_left_when_all_is_removed) {
  const auto places = write_all(kSizes);
  EXPECT_GT(key_count(), 0U);
  for (const SpillPlace& each : places) spill_->remove(each);
  EXPECT_TRUE(run_until([&] { return spill_->is_idle(); }));
  EXPECT_EQ(key_count(), 0U);
  EXPECT_EQ(spill_->status().directories[0].ledger.dead_bytes, 0U);
}

TEST_F(Bucket, another_node_reads_and_does_not_claim) {
  const auto places = write_all(kSizes);
  std::vector<SharedPlace> shared;
  for (const SpillPlace& each : places) shared.push_back(*spill_->shared_place(each));
  open(43);
  EXPECT_TRUE(spill_->take_found().empty());
  std::vector<SpillPlace> theirs;
  for (const SharedPlace& each : shared) theirs.push_back(*spill_->place(each));
  expect_restored(kSizes, theirs);
}

TEST_F(Bucket, urls_name_keys_and_lead_back) {
  const auto places = write_all(kSizes);
  const std::vector<std::string> keys = server_->keys();
  for (const SpillPlace& each : places) {
    const std::string url = spill_->url(each);
    const std::string key = url.substr(12, url.find('?') - 12);  // behind s3://bucket/
    EXPECT_THAT(keys, testing::Contains(key)) << url;
    EXPECT_EQ(*spill_->place(url), each);
  }
}

TEST_F(Bucket, a_listing_of_several_pages_is_read_to_its_end) {
  const std::vector<uint64_t> sizes(5, kMiB);
  write_all(sizes);
  page_keys_ = 2;
  open();
  EXPECT_EQ(spill_->take_found().size(), sizes.size());
}

TEST_F(Bucket, causes_are_told_apart) {
  S3SpillOptions wrong = options();
  wrong.url = server_->url("", "nobody");
  EXPECT_THAT(S3Spill::open(wrong).error(), testing::HasSubstr("no such bucket"));
  ::setenv("AWS_SECRET_ACCESS_KEY", "a-secret-that-is-wrong", 1);
  const auto refused = S3Spill::open(options());
  ::setenv("AWS_SECRET_ACCESS_KEY", S3Server::kSecretKey, 1);
  ASSERT_FALSE(refused.has_value());
  EXPECT_THAT(refused.error(), testing::HasSubstr("credentials are refused"));
  EXPECT_THAT(refused.error(), testing::Not(testing::HasSubstr("a-secret")));
}

}  // namespace
}  // namespace obj::s3::real_server_test
