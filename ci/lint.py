#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lints the files that were added after the baseline commit, committed or not.

C and C++ files get clang-tidy. Python files get flake8 and, outside tests/, mypy in strict mode.
Files of the baseline commit are exempt, also after a move. If $CI_RESULTS names a file, one line
for each file and check is appended to it (see ci/driver/outcomes.py).
"""
import argparse
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

from linters import lint_clang, new_files

BASELINE = "8ab50a08d6edf3342e558f99be41113c0b12a94f"
REASON_MAX = 300

Result = tuple[str, str, str]  # check, file, findings (empty if the file passes)


def is_python(path: pathlib.Path) -> bool:
    if path.suffix == ".py":
        return True
    with path.open("rb") as file:
        return re.match(rb"#!.*\bpython", file.readline(200)) is not None


def failure_output(command: list[str], root: pathlib.Path) -> str:
    done = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          encoding="utf-8", errors="replace", check=False)
    if done.returncode == 0:
        return ""
    return done.stdout or f"{command[0]}: exit code {done.returncode}"


def flake8(root: pathlib.Path, names: list[str]) -> Iterator[Result]:
    if not names:
        return
    output = failure_output(["flake8", "--config=.flake8", "--", *names], root)
    found = {name: [line for line in output.splitlines() if line.startswith(f"{name}:")]
             for name in names}
    for name, lines in found.items():
        # Output that names no file means that flake8 itself failed.
        yield "flake8", name, "\n".join(lines) if any(found.values()) else output


def mypy(root: pathlib.Path, names: list[str]) -> Iterator[Result]:
    # One run for each file: mypy rejects two modules of one name. Its own cache keeps this fast.
    for name in names:
        yield "mypy", name, failure_output(["mypy", "--config-file=mypy.ini", "--", name], root)


def lint(root: pathlib.Path, baseline: str, chosen: list[str]) -> Iterator[Result]:
    new = new_files.new_files(root, baseline)
    names = chosen or new
    python = [name for name in names if is_python(root / name)]
    yield from flake8(root, python)
    yield from mypy(root, [name for name in python if not name.startswith("tests/")])

    project = new_files.project_files(root)
    exempt = set(project) - set(new) - set(chosen)
    clang = [name for name in names if name.endswith(lint_clang.SOURCES + lint_clang.HEADERS)]
    for name, findings in lint_clang.check(root, clang, project, exempt):
        yield "clang-tidy", name, findings


def report(root: pathlib.Path, check: str, name: str, findings: str) -> None:
    test = check + "/" + re.sub(r"\s", "%20", name)
    line = f"pass {test}"
    if findings:
        print(f"==== {check}: {name}\n{findings.rstrip()}", flush=True)
        reason = findings.strip().splitlines()[0].removeprefix(f"{root}/")
        line = f"fail {test} {reason[:REASON_MAX]}"
    if os.environ.get("CI_RESULTS"):
        with open(os.environ["CI_RESULTS"], "a", encoding="utf-8", errors="replace") as results:
            print(line, file=results)


def main() -> int:
    parser = argparse.ArgumentParser(prog="ci/lint.py", description=__doc__)
    parser.add_argument("files", metavar="FILE", nargs="*", type=pathlib.Path,
                        help="lint only these files, even if they are exempt")
    parser.add_argument("--list", action="store_true", help="print the new files and lint nothing")
    parser.add_argument("--root", type=pathlib.Path, default=pathlib.Path(__file__).parent.parent,
                        help="the checkout (default: the one that holds this script)")
    parser.add_argument("--baseline", metavar="COMMIT", default=BASELINE,
                        help=f"the commit whose files are exempt (default: {BASELINE[:7]})")
    arguments = parser.parse_args()
    root = arguments.root.resolve()
    chosen = []
    for file in arguments.files:
        if not file.is_file() or not file.resolve().is_relative_to(root):
            parser.error(f"{file} is not a file in {root}")
        chosen.append(file.resolve().relative_to(root).as_posix())

    passed = failed = 0
    try:
        if arguments.list:
            for name in new_files.new_files(root, arguments.baseline):
                print(name)
            return 0
        for check, name, findings in lint(root, arguments.baseline, sorted(set(chosen))):
            report(root, check, name, findings)
            failed += bool(findings)
            passed += not findings
    except (new_files.HistoryError, lint_clang.ConfigureError) as error:
        sys.exit(f"ci/lint.py: {error}")
    except FileNotFoundError as error:
        sys.exit(f"ci/lint.py: cannot find {error.filename}; if it is a program, run "
                 "ci/setup --with lint")
    print(f"lint: {passed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
