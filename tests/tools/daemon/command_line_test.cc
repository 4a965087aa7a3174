// SPDX-License-Identifier: Apache-2.0
// tests/tools/daemon/command_line_test.cc -- which configuration file counts, which may be missing,
// and what an error hides. What stands in it is tested with the daemon
// (tests/loopback/daemon_test.cc).
#include "tools/daemon/command_line.hh"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace obj {
namespace {

CommandLine with_default_file(const std::string& path) {
  const Program program{.name = "test", .version = "1", .purpose = "", .default_config_file = path};
  std::string name = "test";
  char* arguments[] = {name.data(), nullptr};
  return read_command_line(program, {}, 1, arguments);
}

TEST(CommandLine, the_default_file_may_be_missing_but_not_unreadable) {
  EXPECT_EQ(with_default_file("/nowhere/objd.conf").what, CommandLine::What::kRun);
  // Root may read everything; this fails for him as well.
  const CommandLine refused = with_default_file("/dev/null/objd.conf");
  EXPECT_EQ(refused.what, CommandLine::What::kExit);
  EXPECT_EQ(refused.exit_code, 2);
}

TEST(CommandLine, an_error_repeats_no_password_of_a_url) {
  const std::string url = "s3://key:hunter2/@" + std::string(300, 'x') + "@bucket";
  const std::string path = testing::TempDir() + "command_line." + std::to_string(::getpid());
  const Program program{.name = "test", .version = "1", .purpose = "", .default_config_file = path};
  const Setting settings[] = {
      {"place", "", "", [](const std::string&) -> Problem { return "is wrong"; }}};
  const std::pair<std::string, std::string> files_and_flags[] = {{"", "--place=" + url},
                                                                 {"", "--plaice=" + url},
                                                                 {"place = " + url, ""},
                                                                 {"place " + url, ""},
                                                                 {"place = \"" + url, ""}};
  for (auto [file, flag] : files_and_flags) {
    std::ofstream(path) << file;
    std::string name = "test";
    char* arguments[] = {name.data(), flag.data(), nullptr};
    testing::internal::CaptureStderr();
    const CommandLine line = read_command_line(program, settings, flag.empty() ? 1 : 2, arguments);
    const std::string said = testing::internal::GetCapturedStderr() + line.problem;
    EXPECT_EQ(line.exit_code, 2);
    EXPECT_TRUE(said.contains("s3://...@bucket")) << said;
    EXPECT_FALSE(said.contains("hunter2")) << said;
  }
  std::filesystem::remove(path);
}

}  // namespace
}  // namespace obj
