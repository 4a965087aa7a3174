// SPDX-License-Identifier: Apache-2.0

#include <gtest/gtest.h>

#include "fabric/verbs/device/locked_memory.hh"
#include "node/network/data_plane.hh"

namespace obj {
namespace {

// As a container has it: 8 MiB may be locked, and the arena has 4 GiB.
std::string too_little_locked_memory() {
  const auto why = verbs::locked_memory_shortage({.limit_bytes = 8 << 20}, uint64_t{4} << 30, 1);
  return why.value_or("");
}

TEST(WithoutVerbs, auto_falls_back_loudly_if_memory_cannot_be_locked) {
  EXPECT_EQ(without_verbs(Transport::kAuto, true, too_little_locked_memory()), log::Level::kWarn);
}

TEST(WithoutVerbs, auto_is_quiet_where_there_was_no_device_to_lose) {
  EXPECT_EQ(without_verbs(Transport::kAuto, false, "no RDMA device"), log::Level::kInfo);
}

TEST(WithoutVerbs, verbs_refuses_with_the_line_that_mends_it) {
  const auto refused = without_verbs(Transport::kVerbs, true, too_little_locked_memory());
  ASSERT_FALSE(refused.has_value());
  for (const char* part : {"transport = verbs", "LimitMEMLOCK=infinity", "transport = auto"}) {
    EXPECT_NE(refused.error().find(part), std::string::npos) << refused.error();
  }
}

}  // namespace
}  // namespace obj
