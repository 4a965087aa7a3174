#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Would the tests find the bugs that they are for? Plants each of mutants.toml, and runs its test.

A mutant costs one compilation and one link: its object file comes first, and the linker keeps the
first definition of each function. BUILD must not be optimised, or callers have inlined the
original. Prints "pass NAME" or "fail NAME REASON" for each mutant, and the details to standard
error. --check only verifies that each mutant still fits its source and its test.

Usage: run.py BUILD [NAME...] | run.py --check
"""
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import time
import tomllib

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
WORK = ROOT / "build" / "mutants"
RUN_LIMIT_S = 600


@dataclasses.dataclass
class Mutant:
    name: str
    source: str
    before: str
    after: str
    test: str
    cases: str
    says: str = ""

    @property
    def file(self):
        """Its test as --file names it."""
        return self.test if "/" in self.test else f"sim/{self.test}"

    @property
    def program(self):
        folder = self.file.rpartition("/")[0]
        name = "sim_whole" if folder == "sim" else folder.replace("/", "_")
        return f"tests/{name}_test"

    def misfit(self):
        """Why it does not fit today's sources, or None."""
        source, test = ROOT / self.source, ROOT / "tests" / f"{self.file}_test.cc"
        if not source.exists():
            return f"there is no {self.source}"
        if (count := source.read_text().count(self.before)) != 1:
            return f"{self.source} has this {count} times, not once: {self.before!r}"
        if not test.exists():
            return f"there is no {test.relative_to(ROOT)}"
        missing = [word for word in re.findall(r"\w+", self.cases) if word not in test.read_text()]
        return f"{test.name} has no case with {missing[0]}" if missing else None

    def arguments(self):
        return [f"--file={self.file}", f"--gtest_filter={self.cases}", "--gtest_fail_fast"]


def with_output(command, output):
    words = shlex.split(command)
    words[words.index("-o") + 1] = str(output)
    return words


class Build:
    """The commands by which a build directory compiles and links."""

    def __init__(self, folder, programs):
        self.folder = pathlib.Path(folder).resolve()
        subprocess.run(["ninja", "-C", self.folder, f"-j{os.cpu_count()}", *programs],
                       stdout=sys.stderr, check=True)
        self.links = {program: subprocess.check_output(
            ["ninja", "-C", self.folder, "-t", "commands", "-s", program], text=True)
            for program in programs}
        self.compilations = json.loads((self.folder / "compile_commands.json").read_text())

    def compilation_of(self, source):
        for entry in self.compilations:
            file = (self.folder / entry["file"]).resolve()
            is_in_group = "-unity" in file.name and f"/{source}>" in file.read_text()
            if is_in_group or file == ROOT / source:
                return entry["command"]
        raise LookupError(f"{self.folder} does not compile {source}")

    def plant(self, mutant):
        """Returns the program that has the mutant."""
        source, compiled, program = (WORK / f"{mutant.name}{end}" for end in (".cc", ".o", ""))
        source.write_text((ROOT / mutant.source).read_text().replace(mutant.before, mutant.after))
        command = with_output(self.compilation_of(mutant.source), compiled)
        command[command.index("-MF") + 1] = f"{compiled}.d"
        # What is broken may well leave something unused.
        command[-2:] = ["-w", "-c", os.path.relpath(source, self.folder)]
        link = with_output(self.links[mutant.program], program)
        at = link.index("-o")
        link[at:at] = [compiled, "-Wl,--allow-multiple-definition"]
        for step in command, link:
            subprocess.run(step, cwd=self.folder, stdout=sys.stderr, check=True)
        return program


def escape(build, mutant):
    """How the mutant got away, or None if it was caught."""
    if misfit := mutant.misfit():
        return misfit
    try:
        program = build.plant(mutant)
    except subprocess.CalledProcessError:
        return "it does not compile or link"
    # Only the usual seeds are known to catch it.
    environment = {name: value for name, value in os.environ.items() if name != "OBJ_SEED"}
    # The program lies outside the build, so its own search path does not find the mock cards.
    environment["LD_LIBRARY_PATH"] = str(build.folder / "tests/cards")
    began = time.monotonic()
    try:
        ran = subprocess.run([program, *mutant.arguments()], env=environment, timeout=RUN_LIMIT_S,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             errors="replace", check=False)
    except subprocess.TimeoutExpired:
        return f"its test took more than {RUN_LIMIT_S} s"
    finally:
        program.unlink()
    log = program.with_suffix(".log")
    log.write_text(ran.stdout)
    print(f"{mutant.name}: {time.monotonic() - began:.1f} s, see {log}", file=sys.stderr)
    if ran.returncode != 1:
        return f"its test ended with status {ran.returncode}, not with a failure"
    expected = mutant.says or "[  FAILED  ]"
    return None if expected in ran.stdout else f"its test failed without saying {expected!r}"


def report(mutants, reasons):
    failures = 0
    for mutant, reason in zip(mutants, reasons):
        print(f"fail {mutant.name} {reason}" if reason else f"pass {mutant.name}", flush=True)
        failures += bool(reason)
    return int(failures > 0)


def main(folder, *names):
    table = tomllib.loads((HERE / "mutants.toml").read_text())
    if unknown := set(names) - set(table):
        sys.exit(f"mutants.toml has no mutant {', '.join(sorted(unknown))}")
    mutants = [Mutant(name, **table[name]) for name in names or table]
    if folder == "--check":
        return report(mutants, map(Mutant.misfit, mutants))
    WORK.mkdir(parents=True, exist_ok=True)
    build = Build(folder, sorted({mutant.program for mutant in mutants}))
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return report(mutants, pool.map(lambda mutant: escape(build, mutant), mutants))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
