// SPDX-License-Identifier: Apache-2.0
// tests/test_main.cc -- main() of the test programs.
#include <gtest/gtest.h>

#include <cstdlib>

#include "tests/file_filter.hh"
#include "tests/temp_dir.hh"

int main(int argc, char** argv) {
  if (!obj::select_test_cases(argc, argv)) return 2;
  // For the default secret and state of the daemons that the tests start.
  const obj::TempDir home;
  ::setenv("XDG_CONFIG_HOME", home.path().c_str(), 1);
  ::setenv("XDG_STATE_HOME", home.file("state").c_str(), 1);
  ::unsetenv("STATE_DIRECTORY");
  return RUN_ALL_TESTS();
}
