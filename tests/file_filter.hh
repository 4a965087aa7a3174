// SPDX-License-Identifier: Apache-2.0
// tests/file_filter.hh -- runs the cases of one source file of a test program that has many.
#pragma once

namespace obj {

// Initialises GoogleTest from the command line. With --file=FOLDER/NAME, only the cases of
// tests/FOLDER/NAME_test.cc stay selected, within any --gtest_filter. Prints the cause and returns
// false if an argument is unknown or the program has no case of that file.
[[nodiscard]] bool select_test_cases(int argc, char** argv);

}  // namespace obj
