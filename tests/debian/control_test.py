#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""debian/ follows the project's version and build dependencies.

The tier "debs" builds on a machine that has all of ci/setup, so it would not notice a missing one.
Usage: control_test.py VERSION
"""
import pathlib
import re
import subprocess
import sys
import unittest

VERSION = sys.argv[1]
ROOT = pathlib.Path(__file__).resolve().parents[2]


class Control(unittest.TestCase):
    def test_changelog_has_the_version(self):
        self.assertEqual((ROOT / "debian/changelog").read_text().split()[1], f"({VERSION})")

    def test_build_depends_has_all_build_packages(self):
        needed = subprocess.check_output([ROOT / "ci/setup", "--build-only", "--list"], text=True)
        source = (ROOT / "debian/control").read_text().split("\n\n")[0]
        named = re.findall(r"^ ([\w.+-]+)", source, re.MULTILINE)
        # build-essential has g++, and only the demo needs NumPy.
        self.assertLessEqual(set(needed.split()) - set(named), {"g++", "python3-numpy"})


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
