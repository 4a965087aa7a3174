// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/locked_memory.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <fstream>

#include "tests/temp_dir.hh"

namespace obj::verbs::locked_memory_test {
namespace {

using testing::HasSubstr;
constexpr uint64_t kMiB = 1 << 20;

TEST(LockedMemory, is_enough_without_a_limit_or_with_the_capability) {
  EXPECT_EQ(locked_memory_shortage({}, UINT64_MAX, 4), std::nullopt);
  EXPECT_EQ(locked_memory_shortage({.limit_bytes = 8 * kMiB, .is_unlimited = true}, 9 * kMiB, 1),
            std::nullopt);
}

TEST(LockedMemory, is_counted_for_each_port_and_on_top_of_what_is_pinned) {
  EXPECT_EQ(locked_memory_shortage({.limit_bytes = 8 * kMiB}, 8 * kMiB, 1), std::nullopt);
  EXPECT_NE(locked_memory_shortage({.limit_bytes = 8 * kMiB}, 8 * kMiB, 2), std::nullopt);
  EXPECT_NE(locked_memory_shortage({.limit_bytes = 8 * kMiB, .pinned_bytes = kMiB}, 8 * kMiB, 1),
            std::nullopt);
  EXPECT_NE(locked_memory_shortage({.limit_bytes = kMiB, .pinned_bytes = 9 * kMiB}, 1, 1),
            std::nullopt);
  EXPECT_NE(locked_memory_shortage({.limit_bytes = kMiB}, UINT64_MAX, 4), std::nullopt);
}

TEST(LockedMemory, that_lacks_is_told_in_numbers_with_what_mends_it) {
  const auto text = locked_memory_shortage({.limit_bytes = 8 * kMiB}, 4096 * kMiB, 2);
  ASSERT_TRUE(text.has_value());
  for (const char* part : {"4096 MiB", "each of 2 ports", "limit of 8 MiB", "LimitMEMLOCK=infinity",
                           "ulimit -l unlimited", "memlock=-1"}) {
    EXPECT_THAT(*text, HasSubstr(part));
  }
}

TEST(LockedMemory, is_limited_for_the_root_of_a_user_namespace) {
  const TempDir process;
  std::ofstream(process.file("status")) << "CapEff:\t000001ffffffffff\n";
  std::ofstream(process.file("uid_map")) << "         0          0 4294967295\n";
  EXPECT_TRUE(LockedMemory::read(process.path()).is_unlimited);
  std::ofstream(process.file("uid_map")) << "         0       1000          1\n";
  EXPECT_FALSE(LockedMemory::read(process.path()).is_unlimited);
}

TEST(LockedMemory, has_its_soft_limit_raised_to_the_hard_one) {
  rlimit limit{};
  ASSERT_EQ(::getrlimit(RLIMIT_MEMLOCK, &limit), 0);
  limit.rlim_cur = 1;
  ASSERT_EQ(::setrlimit(RLIMIT_MEMLOCK, &limit), 0);
  raise_locked_memory_limit();
  EXPECT_EQ(LockedMemory::read().limit_bytes, limit.rlim_max);
}

TEST(LockedMemory, is_read_of_this_process) {
  const LockedMemory now = LockedMemory::read();
  EXPECT_GT(now.limit_bytes, 0u);
}

}  // namespace
}  // namespace obj::verbs::locked_memory_test
