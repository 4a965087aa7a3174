// SPDX-License-Identifier: Apache-2.0
// main() of tests that need two devices on a wire: without them they are skipped, aloud.
#include <gtest/gtest.h>

#include <cstdio>

#include "tests/file_filter.hh"
#include "tests/verbs/shell.hh"

int main(int argc, char** argv) {
  if (!obj::select_test_cases(argc, argv)) return 2;
  if (obj::shell("rdma link show rxa/1 && rdma link show rxb/1").exit_code != 0) {
    std::printf("skipped: needs ci/rxe/run --two-devices\n");
    return 77;
  }
  return RUN_ALL_TESTS();
}
