#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""--file selects the cases of one source file, and no case of a shared program gets lost.

Usage: file_filter_test.py PROGRAM TEST...    (all tests of that program)
"""
import subprocess
import sys
import unittest

PROGRAM, *TESTS = sys.argv[1:]


def cases(*arguments):
    listed = subprocess.run([PROGRAM, "--gtest_list_tests", *arguments], capture_output=True,
                            text=True, check=True).stdout
    found, suite = [], ""
    for line in listed.splitlines():
        if line.startswith(" "):
            found.append(suite + line.split()[0])
        else:
            suite = line.split()[0]
    return found


class FileFilter(unittest.TestCase):
    def test_each_case_belongs_to_exactly_one_file(self):
        by_file = [case for test in TESTS for case in cases(f"--file={test}")]
        self.assertGreater(len(TESTS), 1)
        self.assertEqual(sorted(by_file), sorted(cases()))

    def test_a_filter_narrows_the_file(self):
        file = f"--file={TESTS[0]}"
        first, *others = cases(file)
        foreign = cases(f"--file={TESTS[1]}")[0]
        self.assertEqual(cases(file, f"--gtest_filter={first}:{foreign}"), [first])
        self.assertEqual(cases(file, f"--gtest_filter=-{first}"), others)

    def test_an_unknown_file_or_argument_is_an_error(self):
        for argument in "--file=base/no_such", "--fiel=base/clock":
            done = subprocess.run([PROGRAM, argument], capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, done.stdout), (2, ""))
            self.assertNotEqual(done.stderr, "")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
