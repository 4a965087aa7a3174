// SPDX-License-Identifier: Apache-2.0
// Ages of versions stay right over months of load and of jumps.
#include "base/version_ages.hh"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "base/version_clock.hh"

namespace obj::version_ages_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kSecond = 1000 * kMs;
constexpr uint64_t kHour = 3600 * kSecond;

class Ages : public testing::Test {
 protected:
  Ages() { pass(kSecond); }

  void pass(uint64_t time_ns) {
    clock.advance(clock.now_ns() + time_ns);
    ages.read(clock.now(), clock.now_ns());
  }
  void observe_ahead(uint64_t lead_ns) {
    clock.observe(clock.now() + lead_ns);
    ages.read(clock.now(), clock.now_ns());
  }
  void jump(uint64_t length_ns) {
    observe_ahead(length_ns);
    pass(1);
    pass(1);
  }
  void mark() { marks.emplace_back(clock.now(), clock.now_ns()); }
  // `share_min`: of each mark's true age.
  void expect_ages(double share_min) const {
    for (const auto& [version, at_ns] : marks) {
      const uint64_t true_ns = clock.now_ns() - at_ns;
      ASSERT_LE(ages.age_ns(version), true_ns + 20 * kMs);
      ASSERT_GE(static_cast<double>(ages.age_ns(version)),
                share_min * static_cast<double>(true_ns));
    }
  }

  VersionClock clock{1000 * kHour, 0};
  VersionAges ages;
  std::vector<std::pair<Version, uint64_t>> marks;
};

TEST_F(Ages, a_message_in_a_long_turn_is_no_jump) {
  for (int turn = 0; turn < 10'000; turn++) {
    mark();
    observe_ahead(50 * kMs);
    pass(100 * kMs);
  }
  expect_ages(1);
}

TEST_F(Ages, long_turns_do_not_wear_a_jump_down) {
  mark();
  jump(kHour);
  for (int turn = 0; turn < 10'000; turn++) {
    observe_ahead((turn % 2 == 0 ? 5 : 50) * kMs);
    pass(100 * kMs);
  }
  expect_ages(1);
}

TEST_F(Ages, a_daemon_that_has_not_heard_of_a_jump_stamps_young_versions) {
  VersionClock unaware = clock;
  jump(kHour);
  pass(5 * kSecond);
  unaware.advance(clock.now_ns());
  marks.emplace_back(unaware.now(), clock.now_ns());
  pass(kSecond);
  expect_ages(0.98);
}

TEST_F(Ages, many_jumps_cost_young_and_old_versions_a_small_share) {
  for (int hour = 0; hour < 24 * 180; hour++) {
    mark();
    jump(hour % 500 == 0 ? 60 * kSecond : 200 * kMs);
    pass(kHour);
  }
  for (int second = 0; second < 600; second++) {
    mark();
    jump(20 * kMs);
    pass(kSecond);
  }
  expect_ages(0.98);
}

}  // namespace
}  // namespace obj::version_ages_test
