// SPDX-License-Identifier: Apache-2.0
// Goal: audits are true, and cannot keep the reactor busy. Method: a clock by which each takes a
// millisecond.
#include "node/status/auditor.hh"

#include <gtest/gtest.h>

#include "tests/store/test_store.hh"

namespace obj::auditor_test {
namespace {

constexpr uint64_t kMs = 1'000'000;

TEST(Auditor, recounts_again_after_a_hundred_times_as_long_and_answers_meanwhile) {
  TestStore test(64, 4096);
  uint64_t now_ns = 0;
  uint64_t looks = 0;
  Auditor auditor([&] {
    looks++;
    return now_ns += kMs;
  });

  EXPECT_EQ(auditor.audit(test.store).recount.sealed.objects, 0u);
  EXPECT_TRUE(auditor.audit(test.store).agrees);
  test.put(1, 100);
  now_ns += 90 * kMs;
  looks = 0;
  EXPECT_EQ(auditor.audit(test.store).recount.sealed.objects, 0u);
  EXPECT_EQ(looks, 1u);
  now_ns += 10 * kMs;
  const Auditor::Finding& fresh = auditor.audit(test.store);
  EXPECT_EQ(fresh.recount.sealed.objects, 1u);
  EXPECT_TRUE(fresh.agrees);
  EXPECT_EQ(fresh.at_ns, now_ns - kMs);
}

}  // namespace
}  // namespace obj::auditor_test
