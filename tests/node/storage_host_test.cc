// SPDX-License-Identifier: Apache-2.0
// A clean end on real directories, some of which do not work any more: all that memory holds goes
// to the others, in the fallback file or not.
#include "node/storage/storage_host.hh"

#include <gtest/gtest.h>

#include <filesystem>

#include "base/clock.hh"
#include "base/loop/worker_pool.hh"
#include "spill/io/aligned_buffer.hh"
#include "tests/node/storage_parts.hh"
#include "tests/store/test_store.hh"
#include "tests/temp_dir.hh"

namespace obj::storage_host_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kObjectBytes = 40'000;
constexpr uint64_t kSecond = 1'000'000'000;

class NoNews : public RestoreListener {
 public:
  void on_restored(const Placement&) override {}
  void on_restore_failed(const ObjectId&, const Error&, const std::string&) override {}
  void on_record_dropped(const ObjectId&) override {}
  void on_record_found(const ObjectId&) override {}
};

class StorageHostTest : public ::testing::Test {
 protected:
  void SetUp() override { start({{one.path(), false}, {other.path(), false}}); }
  void start(const std::vector<SpillPath>& directories) {
    host.reset();
    SpillConfig config;
    config.directories = directories;
    config.s3_credentials_file = one.file("missing");
    auto started = StorageHost::start(config, 1, parts, reactor, *workers);
    ASSERT_TRUE(started.has_value()) << started.error();
    host = std::move(*started);
  }
  void put(uint64_t first, uint64_t end) {
    for (uint64_t number = first; number < end; number++) memory.put(number, kObjectBytes);
  }
  uint64_t drain(uint64_t patience_ns = 60 * kSecond) {
    return host->drain(patience_ns, [] { return true; });
  }

  TempDir one;
  TempDir other;
  AlignedBuffer arena{16 * kMiB};
  TempDir file_folder;
  FallbackFile fallback = FallbackFile::create(file_folder.path(), 2 * kMiB).value();
  TestStore memory{1024, 16 * kMiB};
  Admission admission{memory.store};
  NoNews news;
  TimerQueue timers;
  std::unique_ptr<WorkerPool> workers = WorkerPool::create(2).value();
  StorageParts parts{memory.store,
                     admission,
                     arena.bytes(),
                     timers,
                     *workers,
                     news,
                     [](const Placement&) { return 1U; },
                     &fallback};
  Reactor reactor = std::move(*Reactor::create());
  std::unique_ptr<StorageHost> host;
};

TEST_F(StorageHostTest, a_clean_end_loses_nothing_while_one_directory_works) {
  put(0, 60);
  ASSERT_EQ(drain(), 0U);
  put(60, 120);
  std::filesystem::remove_all(one.path());
  EXPECT_EQ(drain(), 0U);
  EXPECT_EQ(host->storage().spilled().totals().objects, 120U);
  EXPECT_GT(host->storage().spiller().counters().failed_writes, 0U) << "the case is not met";
}

TEST_F(StorageHostTest, a_clean_end_writes_what_jobs_sum_and_what_they_copy_from_the_file) {
  memory.store.file().set_capacity(2 * kMiB);
  memory.put(0, 5 * kMiB);
  const auto in_file = memory.store.create_in_file({numbered_id(1), kMiB, 0, 1});
  ASSERT_TRUE(in_file && memory.store.seal(in_file->ref, 1));
  EXPECT_EQ(drain(), 0U);
  EXPECT_EQ(host->storage().spilled().totals().objects, 2U);
}

TEST_F(StorageHostTest, a_bucket_whose_keys_are_missing_counts_as_away) {
  EXPECT_TRUE(host->storage().are_all_open());
  start({{one.path(), false}, {"s3://bucket?endpoint=http://127.0.0.1:1", true}});
  ASSERT_NE(host, nullptr);
  EXPECT_FALSE(host->storage().are_all_open());
}

TEST_F(StorageHostTest, a_clean_end_without_any_says_how_many_are_lost) {
  memory.store.file().set_capacity(2 * kMiB);
  put(0, 10);
  const auto in_file = memory.store.create_in_file({numbered_id(10), kObjectBytes, 0, 1});
  ASSERT_TRUE(in_file && memory.store.seal(in_file->ref, 1));
  std::filesystem::remove_all(one.path());
  std::filesystem::remove_all(other.path());
  EXPECT_EQ(drain(kSecond), 11U);
}

TEST_F(StorageHostTest, a_clean_end_is_over_when_nobody_waits_for_it_any_more) {
  put(0, 10);
  std::filesystem::remove_all(one.path());
  std::filesystem::remove_all(other.path());
  const uint64_t began_ns = monotonic_ns();
  int asked = 0;
  EXPECT_EQ(host->drain(60 * kSecond, [&] { return ++asked < 3; }), 10U);
  EXPECT_EQ(asked, 3);
  EXPECT_LT(monotonic_ns() - began_ns, 30 * kSecond);
}

}  // namespace
}  // namespace obj::storage_host_test
