// SPDX-License-Identifier: Apache-2.0
#include "tests/file_filter.hh"

#include <gtest/gtest.h>

#include <cstdio>
#include <string>
#include <string_view>

namespace obj {
namespace {

// A filter cannot ask for two patterns at once, so the cases of other files are excluded by name.
bool exclude_other_files(std::string_view test) {
  const std::string file = "/tests/" + std::string(test) + "_test.cc";
  std::string filter = GTEST_FLAG_GET(filter);
  if (!filter.contains('-')) filter += '-';
  bool found = false;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int s = 0; s < all.total_test_suite_count(); s++) {
    const testing::TestSuite& suite = *all.GetTestSuite(s);
    for (int c = 0; c < suite.total_test_count(); c++) {
      const testing::TestInfo& info = *suite.GetTestInfo(c);
      if (std::string_view(info.file()).ends_with(file)) {
        found = true;
      } else {
        filter.append(":").append(suite.name()).append(".").append(info.name());
      }
    }
  }
  GTEST_FLAG_SET(filter, filter);
  if (!found) std::fprintf(stderr, "this program has no test case from %s\n", file.c_str() + 1);
  return found;
}

}  // namespace

bool select_test_cases(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  if (argc == 1) return true;
  constexpr std::string_view kFlag = "--file=";
  const std::string_view argument = argv[1];
  if (argc > 2 || !argument.starts_with(kFlag)) {
    std::fprintf(stderr, "usage: %s [--file=FOLDER/NAME] [--gtest_...]\n", argv[0]);
    return false;
  }
  return exclude_other_files(argument.substr(kFlag.size()));
}

}  // namespace obj
