#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs each compiler command of a build with -fsyntax-only, and prints an outcome for each source.

Usage: parse_sources.py BUILD JOBS
"""
import concurrent.futures
import json
import os
import pathlib
import shlex
import subprocess
import sys


def parse_command(command: str) -> list[str]:
    """Returns the command without ccache, and without the options that write files."""
    kept = []
    words = iter(shlex.split(command))
    for word in words:
        if word in ("-o", "-MF", "-MQ"):
            next(words)
        elif word != "-MD" and os.path.basename(word) != "ccache":
            kept.append(word)
    return [*kept, "-fsyntax-only"]


def commands_of(build: pathlib.Path) -> dict[pathlib.Path, list[str]]:
    """Returns one command for each source that is not generated."""
    entries = json.loads((build / "compile_commands.json").read_text())
    commands = {(build / entry["file"]).resolve(): entry["command"] for entry in entries}
    return {source: parse_command(command) for source, command in commands.items()
            if source.suffix in (".c", ".cc") and not source.is_relative_to(build)}


def main() -> None:
    build = pathlib.Path(sys.argv[1]).resolve()
    commands = commands_of(build)
    if not commands:
        sys.exit(f"{build} has no sources of its own: configure it with -Dunity=off")

    def parses(command: list[str]) -> bool:
        return subprocess.run(command, cwd=build, stdout=sys.stderr, check=False).returncode == 0

    with concurrent.futures.ThreadPoolExecutor(int(sys.argv[2])) as pool:
        for source, is_good in zip(commands, pool.map(parses, commands.values())):
            print("pass" if is_good else "fail", os.path.relpath(source), flush=True)


if __name__ == "__main__":
    main()
