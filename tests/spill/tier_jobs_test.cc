// SPDX-License-Identifier: Apache-2.0
// A spill directory's work on bytes, and its reopening, are done by jobs.
//
// Method: a disk in memory with workers that a test stalls or reorders; then files and threads.
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/loop/worker_pool.hh"
#include "base/os/unique_fd.hh"
#include "spill/io/open_disk.hh"
#include "tests/base/fake_workers.hh"
#include "tests/seed.hh"
#include "tests/spill/fake_tier.hh"
#include "tests/temp_dir.hh"

namespace obj::tier_jobs_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

class Outcomes : public SpillCompletions {
 public:
  void on_written(SpillCookie cookie, const Result<SpillPlace>& place) override {
    places.emplace(cookie, place.value());
  }
  void on_restored(SpillCookie cookie, const Result<void>& result) override {
    EXPECT_TRUE(reads.emplace(cookie, result).second);
  }
  void on_moved(const ObjectId&, const SpillPlace&, const SpillPlace&) override {}

  std::map<SpillCookie, SpillPlace> places;
  std::map<SpillCookie, Result<void>> reads;
};

class TierWithJobs : public testing::TestWithParam<SpillCodec> {
 protected:
  TierWithJobs() { tier_->set_completions(outcomes_); }

  LocalSpillOptions options() {
    LocalSpillOptions options = FakeTier::options({"/a", "/b"});
    options.writer = {.codec = GetParam(), .copies = 2};
    options.workers.workers = &workers_;
    return options;
  }
  // Those with an even number can be compressed.
  void write(uint64_t size_bytes) {
    const uint64_t number = payloads_.size();
    const auto bytes = payloads_.emplace_back(size_bytes).bytes();
    fill_payload(number, bytes);
    if (number % 2 == 0) std::ranges::fill(bytes.first(size_bytes / 2), std::byte{7});
    const WriteOrder order{number, copy_of(number, size_bytes), bytes};
    tier_->write({&order, 1});
  }
  RestoreOrder order_for(uint64_t number) {
    const uint64_t size_bytes = payloads_[number].bytes().size();
    const auto to = copies_.insert_or_assign(number, AlignedBuffer(size_bytes)).first;
    return {number, outcomes_.places.at(number), copy_of(number, size_bytes), to->second.bytes()};
  }
  bool is_back(uint64_t number) const {
    return outcomes_.reads.at(number) &&
           std::ranges::equal(payloads_[number].bytes(), copies_.at(number).bytes());
  }
  void run() {
    for (int turn = 0; turn < 3000; turn++) {
      tier_.step();
      tier_.disk().progress(1);
      workers_.step();
    }
  }

  std::vector<AlignedBuffer> payloads_;
  std::map<uint64_t, AlignedBuffer> copies_;
  Outcomes outcomes_;
  FakeStorage storage_;
  FakeWorkers workers_{test_seed(), 4};
  FakeTier tier_{storage_, options()};
};

TEST_P(TierWithJobs, completes_nothing_before_its_jobs_have_ended) {
  workers_.is_stalled = true;
  write(900'000);
  write(3 * kMiB + 5);
  for (int i = 0; i < 10; i++) write(50'000);
  run();
  EXPECT_TRUE(outcomes_.places.empty());
  workers_.is_stalled = false;
  run();
  ASSERT_EQ(outcomes_.places.size(), payloads_.size());

  workers_.is_stalled = true;
  const std::vector<RestoreOrder> orders{order_for(0), order_for(1)};
  tier_->restore(orders);
  run();
  EXPECT_TRUE(outcomes_.reads.empty());
  EXPECT_FALSE(tier_->is_idle());
  workers_.is_stalled = false;
  run();
  EXPECT_TRUE(is_back(0));
  EXPECT_TRUE(is_back(1));
}

TEST_P(TierWithJobs, brings_all_sizes_back_in_whatever_order_the_jobs_end) {
  for (int round = 0; round < 2; round++) {
    for (const uint64_t size : {1U, 300U, 4096U, 60'000U, 70'000U, 400'001U, 1'000'000U})
      write(size);
    for (int i = 0; i < 41; i++) write(30'000);
    write(5 * kMiB + 100);
  }
  run();
  ASSERT_EQ(outcomes_.places.size(), payloads_.size());
  std::vector<RestoreOrder> orders;
  for (uint64_t number = 0; number < payloads_.size(); number++)
    orders.push_back(order_for(number));
  tier_->restore(orders);
  run();
  for (uint64_t number = 0; number < payloads_.size(); number++)
    EXPECT_TRUE(is_back(number)) << number;
  tier_->check_invariants();
}

TEST_P(TierWithJobs, counts_no_damage_if_the_owner_of_an_exposed_destination_writes_it) {
  write(2 * kMiB + 100);
  run();
  for (const bool writes : {false, true}) {
    RangeSums sums;
    RangeOrder order = RangeOrder::whole(order_for(0));
    order.sums = &sums;
    order.is_exposed = true;
    outcomes_.reads.clear();
    workers_.is_stalled = true;
    tier_->read_ranges({&order, 1});
    run();
    if (writes) order.destination[kMiB] ^= std::byte{1};
    workers_.is_stalled = false;
    run();
    EXPECT_TRUE(outcomes_.reads.at(0).has_value());
    EXPECT_EQ(is_back(0), !writes);
    EXPECT_EQ(sums.blocks, writes ? RangeSums::Blocks::kDiffer : RangeSums::Blocks::kIntact);
  }
  for (const auto& each : tier_->status().directories) EXPECT_EQ(each.counts.damaged_records, 0U);
}

INSTANTIATE_TEST_SUITE_P(Codecs, TierWithJobs,
                         testing::Values(SpillCodec::kNone, SpillCodec::kLz4, SpillCodec::kZstd));

TEST(TierOnFiles, goes_on_while_a_job_reopens_a_directory) {
  const TempDir near;
  const TempDir far;
  const auto pool = WorkerPool::create(2).value();
  const auto open = [&](const std::vector<std::string>& paths, const WhyAway& why_away) {
    LocalSpillOptions options = FakeTier::options(paths);
    options.why_away = why_away;
    options.workers = {pool.get(), pool.get()};
    return LocalSpill::open(options, open_disk(DiskDriver::kAuto).value()).value();
  };
  const auto run_until = [&](LiveTier& tier, const std::function<bool()>& is_done) {
    return tier.run_until([&] {
      pool->progress(64);
      return is_done();
    });
  };
  const auto write = [&](LiveTier& tier, uint64_t number) {
    const WriteOrder order = tier.probe().write_order(number, kMiB);
    tier->write({&order, 1});
    return run_until(tier, [&] { return tier.probe().under_way() == 0; }) &&
           tier.probe().written(order.cookie)->has_value();
  };
  {
    LiveTier tier(open({far.path()}, never_away));
    ASSERT_TRUE(write(tier, 1));
  }
  std::atomic<int> looks = 0;
  std::atomic<bool> answers = false;
  LiveTier tier(open({near.path(), far.path()}, [&](const std::string& path) -> std::string {
    if (path == near.path()) return "";
    if (looks++ == 0) return "not mounted";
    const uint64_t until_ns = monotonic_ns() + 30'000'000'000;
    while (!answers && monotonic_ns() < until_ns) std::this_thread::yield();
    return "";
  }));
  ASSERT_TRUE(run_until(tier, [&] { return looks == 2; }));
  EXPECT_TRUE(write(tier, 2));
  EXPECT_FALSE(tier->are_all_open());
  answers = true;
  ASSERT_TRUE(run_until(tier, [&] { return tier->are_all_open(); }));
  ASSERT_EQ(tier.probe().found.size(), 1U);
  const RestoreOrder order = tier.probe().restore_order(1, kMiB, tier.probe().found[0].place);
  tier->restore({&order, 1});
  ASSERT_TRUE(run_until(tier, [&] { return tier.probe().under_way() == 0; }));
  EXPECT_TRUE(tier.probe().restored(order.cookie)->has_value());
  for (uint64_t number = 3; number < 7; number++) EXPECT_TRUE(write(tier, number));
  EXPECT_GT(tier->status().directories[1].counts.records_written, 0U);
}

TEST(TierOnFiles, hears_from_a_job_how_much_room_is_left) {
  const TempDir folder;
  const auto disk = open_disk(DiskDriver::kAuto).value();
  const DiskFile directory = disk->open_directory(folder.path()).value();
  const uint64_t first = disk->room(directory)->available_bytes;
  const DiskFile file = disk->open_file(directory, "file", DiskIo::Open::kCreate).value();
  ASSERT_TRUE(
      disk->run_now({.kind = DiskOrder::Kind::kAllocate, .file = file, .size_bytes = kMiB}));
  EXPECT_EQ(disk->room(directory)->available_bytes, first) << "it does not wait for an answer";
  const uint64_t deadline_ns = monotonic_ns() + 20'000'000'000;
  while (disk->room(directory)->available_bytes == first && monotonic_ns() < deadline_ns) {
    disk->progress(1);
  }
  EXPECT_NE(disk->room(directory)->available_bytes, first);
}

// fstatfs() hangs in this thread and in those that it starts, until the result is closed. The
// result is readable once a call hangs.
UniqueFd hang_queries_for_room() {
  std::array<sock_filter, 4> program{{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_fstatfs, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  }};
  const sock_fprog filter{program.size(), program.data()};
  EXPECT_EQ(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
  return UniqueFd(static_cast<int>(
      ::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter)));
}

TEST(TierOnFiles, tells_the_last_room_and_ends_while_the_server_does_not_answer) {
  const TempDir folder;
  auto disk = open_disk(DiskDriver::kAuto).value();
  // The first answer comes through the companion, so that `disk` has started no thread yet.
  const auto companion = disk->open_companion();
  const DiskFile opened = companion->open_directory(folder.path()).value();
  const uint64_t first = companion->room(opened)->available_bytes;
  const DiskFile directory = disk->adopt(*companion, opened);
  std::thread([&] {
    const UniqueFd server = hang_queries_for_room();
    ASSERT_GE(server.get(), 0);
    EXPECT_EQ(disk->room(directory)->available_bytes, first);
    pollfd asked{server.get(), POLLIN, 0};
    EXPECT_EQ(::poll(&asked, 1, 20'000), 1);
    disk->progress(1);
    EXPECT_EQ(disk->room(directory)->available_bytes, first);
    disk.reset();
  }).join();
}

}  // namespace
}  // namespace obj::tier_jobs_test
