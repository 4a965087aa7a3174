#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the tiers in ci/tiers/ one after the other and adds up what they report.

A tier is an executable file. It writes one line per test case to the file $CI_RESULTS (see
ci/driver/outcomes.py); its output goes to build/ci-logs/NAME.log. Its second comment line says what it is
for. Further lines may say "# time limit: N s", "# long" (only --long or --tier runs it), and
"# packages: GROUP" (a group of ci/setup, installed only when the tier runs). $CI_BUILD says
which optimised build it tests (see ci/tier_steps.sh), and $CI_QUICK is 1 under --quick.

"# parts: NAME..." names scripts in ci/parts/ that run after the tier's own, whatever became of that.
Each has its own header and log, and is long if its tier is. Its cases count as the tier's.
Called by ci/test, which explains the arguments.
"""
import argparse
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time

import expected_skips
import outcomes

ROOT = pathlib.Path(__file__).resolve().parents[2]
LOGS = ROOT / "build" / "ci-logs"
LIMIT_SECONDS = 900
TAIL_LINES = 60
SKIPPED = 77  # exit code, as in Meson


class Tier:
    """The script of a tier, or with `whole` that of one of its parts."""

    def __init__(self, path, whole=None):
        text = path.read_text()
        limit = re.search(r"^# time limit: (\d+) s$", text, re.MULTILINE)
        self.path = path
        self.name = path.name if whole else path.name.split("-", 1)[1]
        self.tier_name = whole.name if whole else self.name
        self.case = self.name if whole else "tier"  # stands for the whole script
        self.purpose = re.search(r"^# \S+ -- (.*)$", text, re.MULTILINE)[1]
        self.limit_seconds = int(limit[1]) if limit else LIMIT_SECONDS
        self.is_long = whole.is_long if whole else "# long" in text.splitlines()
        self.package_groups = re.findall(r"^# packages: (\S+)$", text, re.MULTILINE)
        self.log = LOGS / f"{self.name}.log"
        parts = " ".join(re.findall(r"^# parts: (.*)$", text, re.MULTILINE)).split()
        self.parts = [Tier(ROOT / "ci" / "parts" / name, self) for name in parts]


def all_tiers():
    return [Tier(path) for path in sorted((ROOT / "ci" / "tiers").iterdir())]


def end(process):
    """Ends the process group of `process`. `meson test` gives each test a session of its own, which
    only Meson can end: it gets the time for that."""
    for kind, patience_seconds in (signal.SIGTERM, 15), (signal.SIGKILL, 0):
        deadline = time.monotonic() + patience_seconds
        try:
            os.killpg(process.pid, kind)
            while time.monotonic() < deadline:
                process.poll()  # else its leader stays, as a zombie
                os.killpg(process.pid, 0)
                time.sleep(0.05)
        except ProcessLookupError:
            break
    process.wait()


def execute(tier, results_path, is_long_run):
    """The tier's exit code; -1 if it took too long. Whatever it started is gone afterwards."""
    environment = {**os.environ, "CI_RESULTS": results_path, "CI_TIER": tier.tier_name,
                   "CI_BUILD": "release" if is_long_run or tier.is_long else "quick"}
    with tier.log.open("wb") as log:
        # A background job ignores SIGINT, and so would the programs that tests interrupt.
        process = subprocess.Popen([tier.path], cwd=ROOT, env=environment, stdin=subprocess.DEVNULL,
                                   stdout=log, stderr=subprocess.STDOUT, start_new_session=True,
                                   preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        try:
            return process.wait(tier.limit_seconds)
        except subprocess.TimeoutExpired:
            log.write(f"\ntier took longer than {tier.limit_seconds} s\n".encode())
            return -1
        finally:
            end(process)


def run(tier, is_long_run):
    """The tier's outcomes, at least one."""
    with tempfile.NamedTemporaryFile(mode="r") as results:
        code = execute(tier, results.name, is_long_run)
        found = outcomes.parse(results.read())
    return outcomes.of_tier(found, code, SKIPPED, tier.case)


def report(tier, found, seconds):
    print(f"{outcomes.summary(found)} ({seconds:.0f} s)", flush=True)
    if any(outcome.kind == "skip" and outcome.test == tier.case for outcome in found):
        last_line = tier.log.read_text(errors="replace").rstrip().rpartition("\n")[2]
        print(f"    SKIPPED {last_line}", flush=True)
    for line in re.findall(r"^slowest: .*", tier.log.read_text(errors="replace"), re.MULTILINE):
        print(f"    {line}", flush=True)
    failures = [outcome for outcome in found if outcome.kind == "fail"]
    for outcome in failures:
        print(f"    FAILED {outcome.test}  {outcome.reason}")
    if failures:
        print(f"    ---- end of {tier.log.relative_to(ROOT)}")
        for line in tier.log.read_text(errors="replace").splitlines()[-TAIL_LINES:]:
            print(f"    {line}")
        print("    ----", flush=True)


def choose(names, with_long):
    """The scripts to run: tiers, each followed by its parts."""
    tiers = [each for tier in all_tiers() for each in (tier, *tier.parts)]
    unknown = set(names) - {tier.name for tier in tiers}
    if unknown:
        sys.exit(f"ci/test: no tier {', '.join(sorted(unknown))}; see ci/test --list")
    if names:
        return [tier for tier in tiers if tier.name in names or tier.tier_name in names]
    return [tier for tier in tiers if with_long or not tier.is_long]


def install_packages(tiers):
    """Before the first tier, since sudo may ask for a password. Whether all are there."""
    groups = sorted({group for tier in tiers for group in tier.package_groups})
    options = [word for group in groups for word in ("--with", group)]
    return subprocess.run([ROOT / "ci" / "setup", *options], check=False).returncode == 0


def main():
    parser = argparse.ArgumentParser(prog="ci/test")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--long", action="store_true")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--tier", action="append", default=[])
    arguments = parser.parse_args()
    os.environ["CI_QUICK"] = "1" if arguments.quick else ""
    if arguments.quick:
        if arguments.long or arguments.tier:
            parser.error("--quick chooses its own tests, so leave out --long and --tier")
        arguments.tier = ["release"]
    tiers = choose(arguments.tier, arguments.long or arguments.list)
    if arguments.list:
        for tier in (each for each in tiers if each.name == each.tier_name or arguments.tier):
            parts = f"; parts: {', '.join(part.name for part in tier.parts)}" if tier.parts else ""
            print(f"{tier.name:9} {'long' if tier.is_long else '':5} {tier.purpose}{parts}")
        return 0
    if not install_packages(tiers):
        print("setup failed, so nothing was tested\n0 passed, 1 failed, 0 skipped")
        return 1
    if arguments.long:
        os.environ.setdefault("OBJ_SEED", "random")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # with all `finally`
    LOGS.mkdir(parents=True, exist_ok=True)
    rules = expected_skips.load(ROOT / "ci" / "expected_skips.txt")
    is_strict = expected_skips.is_tested_system()
    found_by_tier = {}
    started = time.monotonic()
    for number, tier in enumerate(tiers, 1):
        print(f"[{number:2}/{len(tiers)}] {tier.name:12} ", end="", flush=True)
        tier_started = time.monotonic()
        found = run(tier, arguments.long)
        if is_strict:
            found = expected_skips.judge(rules, tier.tier_name, found)
        report(tier, found, time.monotonic() - tier_started)
        found_by_tier.setdefault(tier.tier_name, []).extend(found)
    everything = [outcome for found in found_by_tier.values() for outcome in found]
    if is_strict and not arguments.tier:
        names = [tier.name for tier in all_tiers()]
        everything += expected_skips.unused(rules, found_by_tier, names)
    # Once more, for those who see only the end of the output.
    for outcome in everything:
        if outcome.kind == "fail":
            print(f"FAILED {outcome.test}  {outcome.reason}")
    print(f"{len(found_by_tier)} tiers in {time.monotonic() - started:.0f} s; logs in "
          f"{LOGS.relative_to(ROOT)}/")
    print(outcomes.summary(everything))
    return int(any(outcome.kind == "fail" for outcome in everything))


if __name__ == "__main__":
    sys.exit(main())
