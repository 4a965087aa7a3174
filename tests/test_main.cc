// SPDX-License-Identifier: Apache-2.0
// tests/test_main.cc -- main() of the test programs.
#include <gtest/gtest.h>

#include "tests/file_filter.hh"

int main(int argc, char** argv) { return obj::select_test_cases(argc, argv) ? RUN_ALL_TESTS() : 2; }
