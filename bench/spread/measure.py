#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Reads from several holders with objd, Redis and memcached, and hands off blocks beside Open MPI.

Prints a Markdown table. All systems run in a network namespace that has only loopback. A peer that
is not installed is skipped. "Several holders" in docs/performance.md has the method.
"""
import argparse
import contextlib
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(1, str(ROOT / "bench/peers"))
import isolation  # noqa: E402
from compare import MPIRUN, ComparisonError, require_optimised  # noqa: E402
from report import machine_text, rounded, time_text  # noqa: E402
from systems import SERVERS, Objd, Peer, Round, System, parse_round, version_of  # noqa: E402

MPI = "Open MPI"
ROUNDS = 5
Rounds = dict[str, list[Round]]  # by system


class Row(NamedTuple):
    label: str
    work: str  # this and the steps are names in work.cc
    keys: int  # in a call
    calls: int  # in a round
    step_before: str = ""
    step_after: str = ""
    fair: str = ""  # the only peer is a Redis that does what objd does: see start_fair_redis()


ROWS = [
    Row("repeated read, one holder", "one-holder", 1, 1000),
    Row("first read", "first", 1, 1600, "put-fresh"),
    Row("repeated read", "uniform", 1, 1000, "read-lasting"),
    Row("repeated read, Zipfian", "zipfian", 1, 1000),
    Row("first read of 128 keys", "first", 128, 20, "put-fresh"),
    Row("repeated read of 128 keys", "uniform", 128, 40, "read-lasting"),
    Row("read of 128 keys, a tenth absent", "some-absent", 128, 40),
    Row("256 shuffled samples, by reads", "first", 256, 8, "put-fresh"),
    Row("first get", "get", 1, 1600, "put-fresh"),
    Row("256 shuffled samples, by gets", "get", 256, 8, "put-fresh"),
    Row("256 gets, beside a local copy", "get", 256, 8, "put-fresh", fair="copy"),
    Row("look up 32 pages of 64 KiB, read 24", "prefix", 32, 10, "put-pages"),
    Row("miss", "miss", 1, 1000),
    Row("lookup of 128 keys, half absent", "lookup", 128, 100),
    Row("replace", "replace", 1, 400, step_after="read-lasting"),
    Row("replace, beside a replica", "replace", 1, 400, "", "read-lasting", "replica"),
    Row("delete of 1,000 keys", "delete", 1000, 3, "put-fresh", "look-up-fresh"),
    Row("1,000 deletes, beside a replica", "delete", 1000, 3, "put-fresh", "look-up-fresh",
        "replica"),
]
# The bytes of a block, the calls in a round, and objd's way in hand_off.cc.
HAND_OFFS = {"hand-off of 4 KiB": (4096, 200, "id"), "hand-off of 1 MiB": (1 << 20, 20, "id"),
             "hand-off of 4 KiB, known writer": (4096, 200, "ticket")}


def measure_row(row: Row, systems: dict[str, System], rounds: int) -> Rounds:
    if row.step_before:
        for system in systems.values():
            system.run(row.step_before, row.keys * row.calls * rounds)
    results: Rounds = {name: [] for name in systems}
    for name in list(systems) * rounds:
        results[name].append(systems[name].run(row.work, row.keys, row.calls))
    if row.step_after:
        for system in systems.values():
            system.run(row.step_after)
    return results


def measure_fairly(row: Row, objd: Objd, arguments: argparse.Namespace, rounds: int) -> Rounds:
    with Peer() as redis:
        redis.start_fair_redis(row.fair, arguments.holders)
        redis.run("put-lasting", arguments.keys)
        results = measure_row(row, {"objd": objd, "Redis": redis}, rounds)
    return results


def measure_hand_off(size: int, calls: int, way: str, systems: dict[str, System],
                     rounds: int) -> Rounds:
    command = [*MPIRUN, "-n", "2", "spread_hand_off", str(size), str(calls)]
    ways = {"objd": [way, *systems["objd"].client_arguments], MPI: ["mpi"]}
    if "Redis" in systems:
        ways["Redis"] = ["Redis", *systems["Redis"].client_arguments]
    results: Rounds = {name: [] for name in ways}
    for name in list(ways) * rounds:
        results[name].append(parse_round(subprocess.check_output(
            [*command, *ways[name]], stdin=subprocess.DEVNULL, text=True)))
    return results


def table_head(peers: list[str]) -> str:
    columns = ["work", "objd", *peers, "direct", "objd's rounds", "objd's mean",
               *(f"CPU, {name}" for name in ("objd", *peers))]
    return f"| {' | '.join(columns)} |\n{'|---' * len(columns)}|"


def table_row(label: str, results: Rounds, peers: list[str]) -> str:
    """The least time is bold. A peer's time is followed by its ratio to objd's."""
    def compared(times: dict[str, float]) -> list[str]:
        texts = {name: f"**{time_text(time)}**" if time == min(times.values()) else time_text(time)
                 for name, time in times.items()}
        return [texts["objd"], *(f"{texts[peer]} ({rounded(times[peer] / times['objd'], 2)}x)"
                                 if peer in times else "-" for peer in peers)]

    medians = {name: [each.median_seconds for each in rounds] for name, rounds in results.items()}
    means = {name: Round(*map(statistics.fmean, zip(*rounds))) for name, rounds in results.items()}
    own = means["objd"]
    cells = [label, *compared({name: statistics.median(each) for name, each in medians.items()}),
             f"{own.direct_ranges / own.ranges:.1%}" if own.ranges else "-",
             f"{time_text(min(medians['objd']))} to {time_text(max(medians['objd']))}",
             time_text(own.mean_seconds),
             *compared({name: mean.cpu_seconds for name, mean in means.items()})]
    return f"| {' | '.join(cells)} |"


def installed_peers(arguments: argparse.Namespace) -> dict[str, str]:
    """Returns the version of each."""
    needs = {name: command[:1] for name, (_, command) in SERVERS.items()}
    versions = {}
    for name, programs in {**needs, MPI: [MPIRUN[0], "spread_hand_off"]}.items():
        lack = f"{name} needs {' and '.join(programs)}; run `ci/setup --with peers`, and build"
        if all(map(shutil.which, programs)):
            versions[name] = version_of(programs[0])
        elif arguments.all_peers:
            raise ComparisonError(lack)
        else:
            print(f"skipped: {lack}", file=sys.stderr)
    return versions


def measure(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    versions = installed_peers(arguments)
    peers, rounds = list(versions), 1 if arguments.quick else ROUNDS
    objd = stack.enter_context(Objd())
    objd.start(arguments.holders, arguments.keys, arguments.flags)
    systems: dict[str, System] = {"objd": objd}
    for name in peers:
        if name in SERVERS:
            systems[name] = peer = stack.enter_context(Peer())
            peer.start(name, arguments.holders)
    for system in systems.values():
        system.run("put-lasting", arguments.keys)
        system.run("read-lasting")  # also opens the connections
    print(machine_text())
    print(f"{arguments.holders} holders, {arguments.keys:,} keys. objd {version_of('objd')}",
          *arguments.flags, *map(" ".join, versions.items()), sep=", ", end=".\n")
    if arguments.quick:
        print("This is a quick run: its times are not measurements.")
    print(f"\n{table_head(peers)}")
    for row in ROWS:
        if arguments.only in row.label and (not row.fair or "Redis" in peers):
            results = (measure_fairly(row, objd, arguments, rounds) if row.fair
                       else measure_row(row, systems, rounds))
            print(table_row(row.label, results, peers), flush=True)
    os.mkfifo("acknowledgements")
    for label, hand_off in HAND_OFFS.items():
        if MPI in peers and arguments.only in label:
            objd.run("put-fresh", 0)  # frees the keys of the last row
            print(table_row(label, measure_hand_off(*hand_off, systems, rounds), peers), flush=True)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build", metavar="FOLDER",
                        help="objd's build folder (default: build)")
    parser.add_argument("--holders", type=int, default=4, help="of each system (default: 4)")
    parser.add_argument("--keys", type=int, default=32768,
                        help="of 4 KiB, for the repeated reads (default: 32768)")
    parser.add_argument("--only", default="", metavar="TEXT", help="the rows that contain it")
    parser.add_argument("--all-peers", action="store_true", help="fail if a peer is missing")
    parser.add_argument("--quick", action="store_true",
                        help="one round, to try the set-up; takes any build")
    parser.add_argument("flags", nargs="*", metavar="FLAG", help="after --: for each objd")
    arguments = parser.parse_args()
    if not 1 <= arguments.holders <= 1000 or arguments.keys < 1:
        parser.error("--holders must be from 1 to 1000, and --keys at least 1")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    build = arguments.build.resolve()
    programs = [build / "bench/spread/spread_work",
                *(build / "tools" / name / name for name in ("objd", "objdir", "objctl"))]
    for program in programs:
        if not program.exists():
            raise ComparisonError(f"{program} is missing; build it, or use --build")
    if not arguments.quick:
        require_optimised(build)
    isolation.enter_namespaces()
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="spread-", dir="/tmp"))
        os.chdir(folder)
        path = [*(str(program.parent) for program in programs), os.environ["PATH"]]
        os.environ.update(PATH=":".join(path), TMPDIR=folder, UCX_TLS="tcp")
        measure(arguments, stack)


if __name__ == "__main__":
    try:
        main()
    except (ComparisonError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"measure.py: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
