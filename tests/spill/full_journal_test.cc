// SPDX-License-Identifier: Apache-2.0
// Goal: a journal's callers do not notice a file system that is full for a moment, and hear of one
// that stays full.
// Method: a small tmpfs in a mount namespace of the test's own, and a clock that the test moves.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <optional>
#include <string>

#include "base/loop/worker_pool.hh"
#include "spill/journal/durable_journal.hh"
#include "tests/temp_dir.hh"

namespace obj::full_journal_test {
namespace {

class FullJournal : public testing::Test {
 protected:
  void SetUp() override {
    if (::unshare(CLONE_NEWNS) != 0) GTEST_SKIP() << "needs CAP_SYS_ADMIN, to mount";
    ASSERT_EQ(::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr), 0);
    ASSERT_EQ(::mount("objd-test", folder.path().c_str(), "tmpfs", 0, "size=64k"), 0);
    std::ofstream(folder.file("filler")) << std::string(size_t{1} << 20, 'x');
  }
  void TearDown() override { ::umount2(folder.path().c_str(), MNT_DETACH); }

  // Syncs one change, and calls `after_write` each time that a write has ended without an answer.
  // Returns the error's message, which is empty after a success.
  std::string sync(const std::function<void()>& after_write) {
    constexpr uint64_t kStepNs = 100'000'000;
    const auto workers = WorkerPool::create(0).value();
    TimerQueue timers;
    DurableJournal journal(folder.file("objd.journal"), timers, *workers);
    std::optional<std::string> answer;
    journal.put(JournalTable::kScopes, ObjectId{}, {});
    journal.sync([&](const Result<void>&, const std::string& why) { answer = why; });
    const uint64_t deadline_ns = monotonic_ns() + 600 * kStepNs;
    for (uint64_t now_ns = 1; !answer && monotonic_ns() < deadline_ns; now_ns += kStepNs) {
      timers.run(now_ns);
      while (workers->progress(1) == 0 && monotonic_ns() < deadline_ns) ::sched_yield();
      timers.run(now_ns);
      if (!answer) after_write();
    }
    return answer.value_or("no answer");
  }

  TempDir folder;
};

TEST_F(FullJournal, confirms_a_change_if_space_returns_soon) {
  EXPECT_EQ(sync([this] { std::filesystem::remove(folder.file("filler")); }), "");
  JournalFile file(folder.file("objd.journal"));
  ASSERT_TRUE(file.load().has_value());
  EXPECT_EQ(file.state().size(), 1U);
}

TEST_F(FullJournal, fails_with_the_cause_if_none_does) {
  EXPECT_THAT(sync([] {}), testing::HasSubstr("No space left"));
}

}  // namespace
}  // namespace obj::full_journal_test
