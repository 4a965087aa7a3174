// SPDX-License-Identifier: Apache-2.0
// Whatever a client calls itself, an event stays one line and its fields stay apart. The log
// neither floods nor blocks: the limit runs on a made-up clock, and a named pipe stands for a
// stalled reader.
#include "base/log.hh"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "base/log_limit.hh"

namespace obj {
namespace {

class Log : public testing::Test {
 protected:
  Log() {
    const int fd = ::mkstemp(path_.data());
    EXPECT_GE(fd, 0);
    ::close(fd);
    EXPECT_TRUE(log::open(log::Level::kInfo, path_));
  }
  ~Log() override { ::unlink(path_.c_str()); }

  std::vector<std::string> lines() const {
    log::flush();
    std::ifstream file(path_);
    std::vector<std::string> all;
    for (std::string line; std::getline(file, line);) all.push_back(line);
    return all;
  }
  // The only line, without time and level.
  std::string line() const {
    EXPECT_EQ(lines().size(), 1u);
    const std::string first = lines().at(0);
    return first.substr(first.find("event="));
  }

  std::string path_ = testing::TempDir() + "objd_log_test.XXXXXX";
};

TEST_F(Log, writes_one_line_of_fields) {
  log::info("session_open", {{"session", 7}, {"read_only", true}, {"name", "train.py"}});
  EXPECT_EQ(line(), "event=session_open session=7 read_only=true name=train.py");
}

TEST_F(Log, value_cannot_forge_a_line_or_a_field) {
  log::warn("session_open",
            {{"name", "x\n2026 info event=fake"}, {"other", "a b=\"c\\"}, {"third", "a=b"}});
  EXPECT_EQ(line(),
            R"(event=session_open name="x\x0a2026 info event=fake" other="a b=\"c\\" third="a=b")");
}

TEST_F(Log, control_characters_and_empty_values_are_visible) {
  log::info("e", {{"escape", "\x1b[2J"}, {"nul", std::string("\0", 1)}, {"empty", ""}});
  EXPECT_EQ(line(), R"(event=e escape="\x1b[2J" nul="\x00" empty="")");
}

TEST_F(Log, shows_no_byte_that_steers_a_terminal_and_cuts_long_values) {
  log::info("e",
            {{"c1", "\xc2\x9b"}, {"bidi", "\xe2\x80\x8f"}, {"bad", "\xff"}, {"ok", "\xc3\xa4"}});
  log::info("e", {{"long", std::string(1 << 20, 'x')}});
  EXPECT_TRUE(lines().at(0).ends_with(R"(c1="\xc2\x9b" bidi="\xe2\x80\x8f" bad="\xff" ok=)"
                                      "\xc3\xa4"));
  EXPECT_LT(lines().at(1).size(), 4200U);
}

TEST_F(Log, of_a_flood_has_the_first_lines_and_the_number_of_the_others) {
  for (int i = 0; i < 1000; i++) log::warn("flood");
  log::warn("other");
  const std::vector<std::string> all = lines();
  ASSERT_EQ(all.size(), log::LineLimit::kBurstLines + 2);
  EXPECT_TRUE(all[all.size() - 2].ends_with(" warning event=other"));
  EXPECT_TRUE(all.back().ends_with("event=lines_left_out of=flood lines=980")) << all.back();
}

TEST(LineLimit, refills_and_lets_no_subject_silence_another) {
  using log::LineLimit;
  LineLimit limit;
  for (uint64_t i = 0; i < LineLimit::kBurstLines; i++)
    EXPECT_EQ(limit.admit("e", "a", false, 0), 0U);
  EXPECT_FALSE(limit.admit("e", "a", false, LineLimit::kLineNs - 1));
  EXPECT_EQ(limit.admit("e", "b", false, 0), 0U);
  EXPECT_EQ(limit.admit("e", "a", false, LineLimit::kLineNs), 1U);
  EXPECT_FALSE(limit.admit("e", "a", false, LineLimit::kLineNs));
}

TEST(LineLimit, reminds_of_each_cause_once_a_minute_and_bounds_their_number) {
  constexpr uint64_t kMinuteNs = 60'000'000'000;
  log::LineLimit limit;
  EXPECT_EQ(limit.admit("e", "", true, 0), 0U);
  EXPECT_FALSE(limit.admit("e", "", true, kMinuteNs - 1));
  EXPECT_EQ(limit.admit("e", "", true, kMinuteNs), 1U);
  uint64_t lines = 0;
  for (int cause = 0; cause < 10'000; cause++) {
    if (limit.admit("many", std::to_string(cause), true, 0)) lines++;
  }
  EXPECT_EQ(lines, log::LineLimit::kBurstLines);
  EXPECT_EQ(limit.settle(2 * kMinuteNs).at("many"), 10'000 - lines);
  EXPECT_TRUE(limit.is_settled());
}

TEST_F(Log, braces_are_no_format) {
  log::info("e", {{"name", "{}{0}%s"}});
  EXPECT_EQ(line(), "event=e name={}{0}%s");
}

TEST_F(Log, error_field_names_code_errno_and_call) {
  log::error("e", {{"why", Error{ErrorCode::kSystem, 12, "mmap"}}});
  EXPECT_EQ(line(),
            R"(event=e why="system call failed, errno 12 (Cannot allocate memory) in mmap")");
}

TEST_F(Log, events_below_the_level_are_left_out) {
  log::debug("quiet");
  EXPECT_TRUE(lines().empty());
}

TEST_F(Log, goes_on_in_a_new_file_after_the_old_one_was_renamed) {
  log::info("first");
  const std::string renamed = path_ + ".1";
  ASSERT_EQ(::rename(path_.c_str(), renamed.c_str()), 0);
  ASSERT_TRUE(log::open(log::Level::kInfo, path_));
  log::info("second");
  EXPECT_EQ(line(), "event=second");
  ::unlink(renamed.c_str());
}

TEST_F(Log, stays_where_it_is_when_another_file_cannot_be_opened) {
  ASSERT_FALSE(log::open(log::Level::kInfo, "/dev/null/objd.log"));
  log::info("still_here");
  EXPECT_EQ(line(), "event=still_here");
}

TEST_F(Log, loses_no_line_of_another_thread_while_files_are_opened) {
  constexpr int kLines = 2000;
  std::thread writer([] {
    for (int i = 0; i < kLines; i++) log::write(log::Level::kInfo, "line", {}, std::to_string(i));
  });
  for (int i = 0; i < 100; i++) EXPECT_TRUE(log::open(log::Level::kInfo, path_));
  writer.join();
  EXPECT_EQ(lines().size(), size_t{kLines});
}

TEST_F(Log, file_that_cannot_be_opened_is_reported) {
  EXPECT_FALSE(log::open(log::Level::kInfo, "/dev/null/objd.log"));
}

// Last, since the log has its thread from here on.
TEST_F(Log, drops_and_counts_lines_while_its_reader_stalls_but_keeps_an_error) {
  constexpr int kLines = 2000;
  ::unlink(path_.c_str());
  ASSERT_EQ(::mkfifo(path_.c_str(), 0600), 0);
  ASSERT_TRUE(log::open(log::Level::kDebug, path_));
  log::write_in_background();
  for (int i = 0; i < kLines; i++) log::debug("filler", {{"text", std::string(1000, 'x')}});
  log::error("fatal");
  log::flush();

  std::ifstream pipe(path_);
  int fillers = 0;
  std::string line;
  while (std::getline(pipe, line) && line.contains("event=filler")) fillers++;
  ASSERT_TRUE(line.ends_with(" error event=fatal")) << line;
  std::getline(pipe, line);
  EXPECT_TRUE(line.contains("event=lines_dropped lines=" + std::to_string(kLines - fillers) + ' '));
}

}  // namespace
}  // namespace obj
