// SPDX-License-Identifier: Apache-2.0
// What UCX writes ends up in our log, once. Runs without UCX_LOG_LEVEL.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <fstream>

#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "tests/fabric/ucx/test_node.hh"

namespace obj {
namespace {

TEST(UcxLog, a_complaint_is_a_line_and_its_repetitions_are_none) {
  const std::string path = testing::TempDir() + "ucx_log_test." + std::to_string(::getpid());
  ASSERT_TRUE(log::open(log::Level::kInfo, path));
  std::ifstream log(path);
  ::unlink(path.c_str());
  TestNode node;

  // Without a descriptor left it complains at each dial.
  rlimit files{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
  const rlimit none{static_cast<rlim_t>(UniqueFd(::dup(STDERR_FILENO)).get()), files.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  constexpr size_t kDials = 5;
  for (size_t i = 0; i < kDials; i++) node.dial("127.0.0.1:9");
  EXPECT_TRUE(run_until({&node}, [&] { return node.handler.down.size() == kDials; }));
  ::setrlimit(RLIMIT_NOFILE, &files);

  std::vector<std::string> said;
  for (std::string line; std::getline(log, line);) {
    if (line.find("event=ucx_says") != std::string::npos) said.push_back(line);
  }
  EXPECT_THAT(said, testing::ElementsAre(testing::HasSubstr("socket create failed")));
}

}  // namespace
}  // namespace obj
