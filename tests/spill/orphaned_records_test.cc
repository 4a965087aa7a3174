// SPDX-License-Identifier: Apache-2.0
// What is told of deletes in the name of a dead node: only what the next start will not find.
//
// Method: the directory is in memory, and each order about it gets a disk of its own, which fails.
#include "spill/disk/orphaned_records.hh"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <thread>
#include <vector>

#include "base/loop/worker_pool.hh"
#include "tests/spill/fake_tier.hh"

namespace obj {
namespace {

class Orphans : public testing::Test {
 protected:
  // Node 1 has written a record, and is dead.
  Orphans() {
    FakeTier one(storage_, FakeTier::shared_options(1));
    const auto place = one.write(1, 3000);
    left_ = {copy_of(1, 3000), *one->shared_place(*place)};
  }

  std::vector<LeftRecord> remove(decltype(FakeDisk::fault) fault) {
    const auto pool = WorkerPool::create(0).value();
    OrphanedRecords orphans(
        [&]() -> Result<std::unique_ptr<DiskIo>> {
          auto disk = std::make_unique<FakeDisk>(storage_, 1);
          disk->fault = fault;
          return disk;
        },
        pool.get());
    orphans.remove(FakeTier::shared_options(2).directories[0], left_);
    std::vector<LeftRecord> removed;
    const uint64_t deadline_ns = monotonic_ns() + 20'000'000'000;
    while (orphans.is_busy() && monotonic_ns() < deadline_ns) {
      pool->progress(1);
      std::ranges::copy(orphans.step().removed, std::back_inserter(removed));
      std::this_thread::yield();
    }
    EXPECT_FALSE(orphans.is_busy());
    storage_.daemon_died();
    return removed;
  }
  size_t count_left() {
    FakeTier one(storage_, FakeTier::shared_options(1));
    return one->findings().records.size();
  }

  FakeStorage storage_;
  LeftRecord left_;
};

TEST_F(Orphans, that_are_removed_are_told) {
  EXPECT_EQ(remove(nullptr), std::vector{left_});
  EXPECT_EQ(count_left(), 0U);
  EXPECT_EQ(remove(nullptr), std::vector{left_}) << "gone before";
}

TEST_F(Orphans, whose_removal_does_not_become_durable_are_not_told) {
  const auto fail = [](DiskOrder::Kind kind) {
    return [=](const DiskOrder& order, const std::string&) {
      return FakeDisk::Fate{order.kind == kind ? EIO : 0, {}};
    };
  };
  EXPECT_TRUE(remove(fail(DiskOrder::Kind::kWrite)).empty());
  EXPECT_EQ(count_left(), 1U);
  EXPECT_TRUE(remove(fail(DiskOrder::Kind::kSync)).empty());
}

TEST_F(Orphans, that_may_be_in_an_index_that_cannot_be_read_are_not_told) {
  const auto fault = [](const DiskOrder& order, const std::string&) {
    return FakeDisk::Fate{order.kind == DiskOrder::Kind::kRead ? EIO : 0, {}};
  };
  EXPECT_TRUE(remove(fault).empty());
  EXPECT_EQ(count_left(), 1U);
}

}  // namespace
}  // namespace obj
