#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The suite counts runs exactly the tests that leave assertions to it.

Usage: counts_test.py BUILD
"""
import json
import os
import pathlib
import re
import sys
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
BUILD = pathlib.Path(sys.argv.pop(1))
USE = re.compile(r'^#include "tests/counts\.hh"|^from support\.counts import', re.MULTILINE)
# A command names its test by a script, by a program of its own, or by --file.
NAME = re.compile(r"(?:.*/)?tests/(.+/.+)_test(?:\.py)?|--file=(.+)")


def users():
    """A helper that uses the header appears too, because the tests that it serves are unknown."""
    return {str(path.relative_to(TESTS).with_suffix("")).removesuffix("_test")
            for suffix in ("cc", "hh", "py") for path in TESTS.rglob(f"*.{suffix}")
            if USE.search(path.read_text())}


def run_by(suite):
    tests = json.loads((BUILD / "meson-info/intro-tests.json").read_text())
    return {match[1] or match[2] for test in tests if suite(test["suite"])
            for word in test["cmd"] if (match := NAME.fullmatch(os.path.normpath(word)))}


class Counts(unittest.TestCase):
    def test_each_user_is_in_the_suite_and_no_other_test(self):
        counted = run_by(lambda suites: "objd:counts" in suites)
        expected = users()
        if not run_by(lambda suites: "objd:python" in suites):  # a build without the package
            expected &= run_by(lambda _: True)
        self.assertTrue(expected)
        self.assertEqual(expected, counted, "mend the suite counts: see tests/meson.build")


if __name__ == "__main__":
    unittest.main()
