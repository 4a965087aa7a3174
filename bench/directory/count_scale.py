#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the directory's instructions for each operation in a small and in a large cluster.

Needs valgrind. Prints a Markdown table, and fails if an operation that must be flat takes more than
twice the instructions, messages or bytes in the large cluster.

    bench/directory/count_scale.py build/bench/directory/bench_directory_scale [SMALL LARGE]
"""
import argparse
import dataclasses
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

FLAT = ("a join", "a put with 2 replicas", "a pool move", "a reader of a shared object",
        "the figures for a scrape", "a sample of nodes", "a put and its delete",
        "a put and its delete beside those", "a delete of an unknown id")
RATIO_MAX = 2


@dataclasses.dataclass
class Cost:
    """Of one operation."""
    instructions: float
    messages: float
    sent_bytes: float


def instructions_of(profile: pathlib.Path) -> int:
    found = re.search(r"^totals: (\d+)", profile.read_text(), re.MULTILINE)
    if found is None:
        sys.exit(f"count_scale.py: {profile.name} of Callgrind has no total")
    return int(found[1])


def measure(program: str, nodes: int) -> dict[str, Cost]:
    with tempfile.TemporaryDirectory() as folder:
        table = subprocess.run(
            ["valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={folder}/part",
             "--collect-atstart=no", "--toggle-collect=*::counted_turn(*",
             "--dump-after=*::end_part(*", program, str(nodes)],
            check=True, stdout=subprocess.PIPE, text=True).stdout
        costs = {}
        # A part for the rest precedes that of each row.
        for row, line in enumerate(table.splitlines()[2:], start=1):
            name, _, times, received, sent, sent_bytes, *_ = line.strip("| ").split(" | ")
            instructions = instructions_of(pathlib.Path(folder, f"part.{2 * row}"))
            costs[name] = Cost(instructions / int(times), float(received) + float(sent),
                               float(sent_bytes))
        return costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("small", type=int, nargs="?", default=100)
    parser.add_argument("large", type=int, nargs="?", default=10_000)
    options = parser.parse_args()
    if shutil.which("valgrind") is None:
        sys.exit("count_scale.py: valgrind is missing; apt-get install valgrind")
    small, large = measure(options.program, options.small), measure(options.program, options.large)
    missed = [name for name in FLAT if any(
        not 0 < many <= RATIO_MAX * few
        for few, many in zip(dataclasses.astuple(small[name]), dataclasses.astuple(large[name])))]
    print(f"| operation | instructions at {options.small:,} nodes | at {options.large:,} | flat |")
    print("|---|---|---|---|")
    for name, cost in small.items():
        verdict = "**no**" if name in missed else "yes" if name in FLAT else "-"
        print(f"| {name} | {cost.instructions:,.0f} | {large[name].instructions:,.0f} "
              f"| {verdict} |")
    if missed:
        sys.exit("count_scale.py: these grow with the cluster: " + "; ".join(missed))


if __name__ == "__main__":
    main()
