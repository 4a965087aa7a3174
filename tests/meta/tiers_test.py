#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Which tiers ci/test runs, with which seeds and packages: the real driver over planted tiers."""
import json
import os
import re
import shutil
import subprocess
import unittest
from unittest import mock

from planted_tree import CI, PlantedTree

TIER = """#!/bin/sh
# {name} -- a planted tier
{marks}
echo "{name} ${{OBJ_SEED:-fixed}}" >> ran
"""


class PlantedTiers(PlantedTree):
    def setUp(self):
        super().setUp()
        self.plant("ci/expected_skips.txt", "")
        shutil.copy(CI / "test", self.root / "ci")
        shutil.copytree(CI / "driver", self.root / "ci/driver")
        self.script("ci/setup", '#!/bin/sh\necho "setup $*" >> ran\n')
        self.script("ci/tiers/1-quick", TIER.format(name="quick", marks=""))
        self.script("ci/tiers/2-slow", TIER.format(name="slow", marks="# long\n# packages: uml"))

    def script(self, name, text):
        self.plant(name, text)
        (self.root / name).chmod(0o755)


class Driver(PlantedTiers):
    def run_test(self, *arguments, **variables):
        """The lines that ci/test printed, and those that the planted scripts left."""
        environment = {name: value for name, value in os.environ.items() if name != "OBJ_SEED"}
        self.plant("ran", "")
        done = subprocess.run([self.root / "ci/test", *arguments], capture_output=True, text=True,
                              env={**environment, **variables}, check=False)
        ran = [line.strip() for line in (self.root / "ran").read_text().splitlines()]
        return done.stdout.splitlines(), ran

    def test_leaves_out_long_tiers_and_their_packages(self):
        printed, ran = self.run_test()
        self.assertEqual(ran, ["setup", "quick fixed"])
        self.assertEqual(printed[-1], "1 passed, 0 failed, 0 skipped")

    def test_long_runs_all_tiers_with_fresh_seeds(self):
        printed, ran = self.run_test("--long")
        self.assertEqual(ran, ["setup --with uml", "quick random", "slow random"])
        self.assertEqual(printed[-1], "2 passed, 0 failed, 0 skipped")

    def test_quick_runs_only_the_tier_release_and_tells_it_so(self):
        self.script("ci/tiers/3-release", TIER.format(name="release$CI_QUICK", marks=""))
        self.assertEqual(self.run_test("--quick")[1], ["setup", "release1 fixed"])
        self.assertEqual(self.run_test(CI_QUICK="1")[1][1:], ["quick fixed", "release fixed"])
        self.assertEqual(self.run_test("--quick", "--long")[1], [])

    def test_long_keeps_a_given_seed(self):
        self.assertEqual(self.run_test("--long", OBJ_SEED="7")[1][1:], ["quick 7", "slow 7"])

    def test_a_long_tier_runs_by_its_name(self):
        self.assertEqual(self.run_test("--tier", "slow")[1], ["setup --with uml", "slow fixed"])

    def test_only_a_plain_run_tests_the_quick_build(self):
        for name, marks in ("1-quick", ""), ("2-slow", "# long"):
            self.script(f"ci/tiers/{name}", TIER.format(name="$CI_BUILD", marks=marks))
        self.assertEqual(self.run_test()[1][1:], ["quick fixed"])
        self.assertEqual(self.run_test("--tier", "slow")[1][1:], ["release fixed"])
        self.assertEqual(self.run_test("--long", "--tier", "quick")[1][1:], ["release random"])

    def test_a_skip_fails_on_debian_and_elsewhere_only_gives_its_reason(self):
        self.script("ci/tiers/1-quick", TIER.format(name="quick", marks="echo no guest; exit 77"))
        for system, sums in ("debian", "1 failed, 0 skipped"), ("ubuntu", "0 failed, 1 skipped"):
            self.plant(f"{system}/sitecustomize.py", f"""import platform
platform.freedesktop_os_release = lambda: dict(ID="{system}", VERSION_ID="13")
platform.machine = lambda: "x86_64"
""")
            printed, _ = self.run_test(PYTHONPATH=str(self.root / system))
            self.assertEqual(printed[-1], f"0 passed, {sums}")
        self.assertIn("    SKIPPED no guest", printed)

    def test_list_marks_long_tiers_and_installs_nothing(self):
        printed, ran = self.run_test("--list")
        self.assertEqual([line.split()[:2] for line in printed], [["quick", "a"], ["slow", "long"]])
        self.assertEqual(ran, [])

    def plant_parts(self, tier="", first="", marks=""):
        """The long tier gets two parts. The keywords end the tier and the first part."""
        self.script("ci/tiers/2-slow",
                    TIER.format(name="slow", marks="# long\n# parts: first second") + tier)
        self.script("ci/parts/first", TIER.format(name="first", marks=marks) + first)
        self.script("ci/parts/second", TIER.format(name="second", marks="# packages: uml"))

    def test_parts_run_with_their_tier_or_by_name_and_bring_their_packages(self):
        self.plant_parts()
        self.assertEqual(self.run_test()[1], ["setup", "quick fixed"])
        self.assertEqual(self.run_test("--tier", "slow")[1],
                         ["setup --with uml", "slow fixed", "first fixed", "second fixed"])
        self.assertEqual(self.run_test("--tier", "first")[1], ["setup", "first fixed"])
        self.assertRegex(self.run_test("--list")[0][-1], "^slow .*parts: first, second$")

    def test_a_part_that_fails_or_overruns_hides_no_other(self):
        self.plant_parts(tier="exit 1", first="sleep 600", marks="# time limit: 1 s")
        printed, _ = self.run_test("--tier", "slow")
        self.assertEqual(printed[-1], "1 passed, 2 failed, 0 skipped")
        self.assertIn("FAILED first  exit code -1", printed)

    def test_a_part_that_skips_hides_no_other_and_has_a_rule_of_its_own(self):
        self.plant("ci/expected_skips.txt",
                   "always slow tier -- planted\nalways slow first -- too\n")
        self.plant_parts(tier="exit 77", first="exit 77")
        self.assertEqual(self.run_test("--long")[0][-1], "2 passed, 0 failed, 2 skipped")

    def test_a_failed_setup_is_a_failure(self):
        self.script("ci/setup", "#!/bin/sh\nexit 1\n")
        printed, ran = self.run_test()
        self.assertEqual((printed[-1], ran), ("0 passed, 1 failed, 0 skipped", []))


class CiRun(PlantedTiers):
    def run_ci(self, *arguments, test="", lint=""):
        """Returns the exit status, the last line, and what ran. The keywords end the two tiers."""
        self.script(".ci/run", (CI.parent / ".ci/run").read_text())
        self.script("ci/tiers/1-quick", TIER.format(name="quick", marks="") + test)
        self.script("ci/tiers/3-lint",
                    TIER.format(name="lint", marks="# long\n# packages: lint") + lint)
        self.plant("ran", "")
        done = subprocess.run([self.root / ".ci/run", *arguments], capture_output=True, text=True,
                              env={**os.environ, "OBJ_SEED": "7"}, check=False)
        ran = [line.strip() for line in (self.root / "ran").read_text().splitlines()]
        return done.returncode, done.stdout.splitlines()[-1], ran

    def test_runs_the_tests_and_then_the_linters_and_sums_up_both(self):
        self.plant("ci/expected_skips.txt", "always quick b -- planted\n")
        self.assertEqual(self.run_ci(test='printf "pass a\\nskip b\\n" > "$CI_RESULTS"'),
                         (0, "2 passed, 0 failed, 1 skipped",
                          ["setup", "quick 7", "setup --with lint", "lint 7"]))

    def test_fails_if_either_part_fails_or_dies(self):
        for part in "test", "lint":
            for end in "exit 1", "kill -KILL $PPID":
                with self.subTest(part=part, end=end):
                    self.assertEqual(self.run_ci(**{part: end})[:2],
                                     (1, "1 passed, 1 failed, 0 skipped"))

    def test_only_here_are_warnings_errors(self):
        report = f'''bash -c '. "{CI}/tier_steps.sh"; echo "$werror"' >> ran'''
        with mock.patch.dict(os.environ, OBJ_WERROR=""):
            self.assertIn("-Dwerror=true", self.run_ci(test=report)[2])
            subprocess.run([self.root / "ci/test"], capture_output=True, check=True)
        self.assertEqual((self.root / "ran").read_text().split()[-1], "-Dwerror=false")

    def test_a_long_run_lints_once(self):
        self.assertEqual(self.run_ci("--long")[2][1:], ["quick 7", "slow 7", "lint 7"])


class RealTiers(unittest.TestCase):
    def test_lint_is_a_long_tier(self):
        listed = subprocess.check_output([CI / "test", "--list"], text=True)
        self.assertRegex(listed, r"(?m)^lint +long ")

    def test_each_part_belongs_to_one_tier(self):
        listed = subprocess.check_output([CI / "test", "--list"], text=True)
        named = ", ".join(re.findall(r"; parts: (.*)", listed)).split(", ")
        self.assertCountEqual(named, os.listdir(CI / "parts"))


class ParseSources(PlantedTree):
    def test_a_source_fails_that_needs_the_include_of_another(self):
        self.plant("whole.cc", "#include <cstddef>\nstd::size_t one;\n")
        self.plant("needy.cc", "std::size_t other;\n")
        self.plant("build/compile_commands.json", json.dumps([
            {"file": name, "command": f"c++ -MD -MQ no/a.o -MF no/a.d -o no/a.o -c {name}"}
            for name in ("../whole.cc", "../needy.cc", "generated.cc")]))
        done = subprocess.run([CI / "steps/parse_sources.py", "build", "1"], cwd=self.root,
                              capture_output=True, text=True, check=True)
        self.assertEqual(done.stdout, "pass whole.cc\nfail needy.cc\n")


def packages(*arguments):
    return subprocess.run([CI / "setup", "--list", *arguments], capture_output=True, text=True,
                          check=True).stdout.split()


class Packages(unittest.TestCase):
    def test_no_group_installs_a_kernel(self):
        everything = packages("--with", "guest", "--with", "uml", "--with", "sanitizers")
        self.assertIn("qemu-system-x86", everything)
        self.assertEqual([name for name in everything if name.startswith("linux-image")], [])

    def test_packages_of_long_tiers_come_only_on_request(self):
        for group, package in [("uml", "linux-source-6.1"), ("sanitizers", "libclang-rt-19-dev"),
                               ("sanitizers", "clang-19"), ("clang", "clang-19"),
                               ("lint", "clang-tidy-19"), ("lint", "flake8"), ("lint", "mypy")]:
            self.assertNotIn(package, packages())
            self.assertIn(package, packages("--with", group))


if __name__ == "__main__":
    unittest.main()
