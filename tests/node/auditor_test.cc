// SPDX-License-Identifier: Apache-2.0
// Goal: audits are true, and cannot keep the reactor busy. Method: a clock by which each takes a
// millisecond.
#include "node/status/auditor.hh"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "tests/store/test_store.hh"

namespace obj::auditor_test {
namespace {

constexpr uint64_t kMs = 1'000'000;

TEST(Auditor, recounts_again_after_a_hundred_times_as_long_and_answers_meanwhile) {
  TestStore test(64, 4096);
  uint64_t now_ns = 0;
  uint64_t looks = 0;
  TimerQueue timers;
  Auditor auditor(test.store, timers, [&] {
    looks++;
    return now_ns += kMs;
  });
  const auto audit = [&] {
    std::optional<Auditor::Finding> found;
    auditor.audit([&](const Auditor::Finding& finding) { found = finding; });
    return found.value();
  };

  EXPECT_EQ(audit().recount.sealed.objects, 0u);
  EXPECT_TRUE(audit().agrees);
  test.put(1, 100);
  now_ns += 90 * kMs;
  looks = 0;
  EXPECT_EQ(audit().recount.sealed.objects, 0u);
  EXPECT_EQ(looks, 1u);
  now_ns += 10 * kMs;
  const Auditor::Finding fresh = audit();
  EXPECT_EQ(fresh.recount.sealed.objects, 1u);
  EXPECT_TRUE(fresh.agrees);
  EXPECT_EQ(fresh.at_ns, now_ns - kMs);
}

TEST(Auditor, answers_all_who_asked_during_a_long_recount_with_the_store_as_it_is_then) {
  constexpr uint32_t kObjects = 40'000;
  TestStore test(kObjects, uint64_t{kObjects} * 64);
  for (uint32_t number = 0; number < kObjects; number++) test.put(number, 64);
  TimerQueue timers;
  Auditor auditor(test.store, timers);
  std::vector<Auditor::Finding> found;
  const auto note = [&](const Auditor::Finding& finding) { found.push_back(finding); };
  auditor.audit(note);
  auditor.audit(note);
  EXPECT_TRUE(found.empty());
  test.store.remove(numbered_id(0));
  timers.run(1);
  ASSERT_EQ(found.size(), 2u);
  EXPECT_TRUE(found[1].agrees);
  EXPECT_EQ(found[1].recount.sealed.objects, kObjects - 1);
  EXPECT_EQ(timers.next_ns(), kForeverNs);
}

}  // namespace
}  // namespace obj::auditor_test
