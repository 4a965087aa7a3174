// SPDX-License-Identifier: Apache-2.0
// A directory is silent when its disk has had work for ten seconds and ended none of it: not when
// it has none, is slow, or nobody was there to listen. Method: a disk in memory and a clock that
// the test moves.
#include "spill/answer_watch.hh"

#include <gtest/gtest.h>

#include <algorithm>

#include "spill/io/disk_work.hh"
#include "tests/spill/fake_disk.hh"

namespace obj::answer_watch_test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;

class Answers : public testing::Test, public DiskTask {
 protected:
  Answers() { watch_.look(now_ns_); }
  void on_work_done(uint64_t, const Result<void>&) override {}

  void ask() {
    EXPECT_FALSE(watch_.look(now_ns_));
    work_.post({.kind = DiskOrder::Kind::kCheckName, .file = directory_}, *this, 0);
    work_.submit();
  }
  void answer() { disk_.progress(1); }
  // Looks when it is due, and not before. How often it fell silent.
  int let_pass(uint64_t seconds) {
    int silences = 0;
    const uint64_t until_ns = now_ns_ + seconds * kSecondNs;
    while (watch_.due_ns() <= until_ns) {
      now_ns_ = std::max(now_ns_, watch_.due_ns());
      silences += watch_.look(now_ns_) ? 1 : 0;
    }
    now_ns_ = until_ns;
    return silences;
  }

  FakeStorage storage_;
  FakeDisk disk_{storage_, 1};
  const DiskFile directory_ = disk_.open_directory("/spill").value();
  DiskWork work_{disk_};
  AnswerWatch watch_{work_};
  uint64_t now_ns_ = kSecondNs;
};

TEST_F(Answers, that_do_not_come_for_ten_seconds_are_silence_until_the_first) {
  ask();
  ask();
  EXPECT_EQ(let_pass(9), 0);
  EXPECT_FALSE(watch_.is_silent());
  EXPECT_EQ(let_pass(100), 1) << "told once";
  EXPECT_TRUE(watch_.is_silent());
  answer();
  EXPECT_FALSE(watch_.is_silent());
  EXPECT_EQ(let_pass(100), 1) << "the other one is still missing";
  answer();
  EXPECT_EQ(let_pass(100), 0);
}

TEST_F(Answers, that_come_slowly_or_are_not_asked_for_are_no_silence) {
  EXPECT_EQ(let_pass(100), 0);
  ask();
  for (int i = 0; i < 10; i++) {
    ask();
    EXPECT_EQ(let_pass(9), 0);
    answer();
  }
  EXPECT_FALSE(watch_.is_silent());
  answer();
}

TEST_F(Answers, that_nobody_could_hear_are_no_silence) {
  ask();
  now_ns_ += 3600 * kSecondNs;  // as if the process had been stopped
  EXPECT_FALSE(watch_.look(now_ns_));
  EXPECT_FALSE(watch_.is_silent());
  answer();
}

}  // namespace
}  // namespace obj::answer_watch_test
