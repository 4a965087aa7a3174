#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Sends steps between two nodes by a stream and by get_newer, beside a socket, Open MPI and SST.

Prints a Markdown table. All systems run in a network namespace that has only loopback. "Streams" in
docs/performance.md has the method.
"""
import argparse
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path[1:1] = [str(ROOT / "bench/peers"), str(ROOT / "bench/spread")]
import isolation  # noqa: E402
from compare import MPIRUN, ComparisonError, require_optimised  # noqa: E402
from report import machine_text, rounded, time_text  # noqa: E402
from systems import Objd, version_of  # noqa: E402

ROUNDS = 3
ROUND_TIMEOUT_S = 60
MEMORY_MIB = 256
KIB, MIB = 1 << 10, 1 << 20
COLUMNS = {"stream": "objd, stream", "newer": "objd, `get_newer`", "socket": "a socket",
           "mpi": "Open MPI", "sst": "ADIOS2 SST"}  # by the name of a way in steps.c


class Row(NamedTuple):
    label: str
    work: str  # a name in steps.c
    size_bytes: int
    steps: int  # in a round

    def text(self, seconds: float) -> str:
        if self.work == "hand-off":
            return str(time_text(seconds))
        if self.size_bytes < MIB:
            return f"{rounded(1 / seconds, 3)} steps/s"
        return f"{rounded(self.size_bytes / seconds / 1e9, 3)} GB/s"


ROWS = [
    Row("steps of 8 MiB, put", "put", 8 * MIB, 64),
    Row("steps of 8 MiB, filled in place", "fill", 8 * MIB, 64),
    Row("steps of 4 KiB", "put", 4 * KIB, 2000),
    Row("hand-off of 4 KiB", "hand-off", 4 * KIB, 400),
    Row("hand-off of 1 MiB", "hand-off", MIB, 100),
]


def table_row(row: Row, programs: dict[str, pathlib.Path], sockets: list[str], rounds: int) -> str:
    """The best result is bold. Each other way's is followed by its time over the stream's."""
    times: dict[str, list[float]] = {
        way: [] for way in programs if way != "newer" or row.work == "hand-off"}
    for way in list(times) * rounds:
        times[way].append(float(subprocess.check_output(
            [*MPIRUN, "-n", "2", str(programs[way]), way, row.work, str(row.size_bytes),
             str(row.steps), *sockets], stdin=subprocess.DEVNULL, timeout=ROUND_TIMEOUT_S)))
    medians = {way: statistics.median(each) for way, each in times.items()}
    cells = dict.fromkeys(programs, "-")
    for way, time in medians.items():
        cells[way] = f"**{row.text(time)}**" if time == min(medians.values()) else row.text(time)
        if way != "stream":
            cells[way] += f" ({rounded(time / medians['stream'], 2)}x)"
    own = sorted(times["stream"], reverse=row.work != "hand-off")
    span = f"{row.text(own[0])} to {row.text(own[-1])}"
    return f"| {' | '.join([row.label, *cells.values(), span])} |"


def compile_with_sst(prefix: pathlib.Path, build: pathlib.Path) -> tuple[pathlib.Path, str]:
    """Returns the program and the version of ADIOS2, on which objd's build does not depend."""
    library = next(prefix.glob("lib*/libadios2_c.so"), None)
    if library is None:
        raise ComparisonError(f"{prefix} lacks lib/libadios2_c.so; check --adios2")
    program = pathlib.Path("sst_steps").resolve()
    subprocess.run(
        ["mpicc.openmpi", "-O2", "-DWITH_SST", f"-I{ROOT}/client/include", "-idirafter",
         prefix / "include", ROOT / "bench/streams/steps.c", "-o", program, library,
         build / "client/libobj.so", f"-Wl,-rpath,{library.parent}:{build}/client",
         # ADIOS2 may bring a newer C++ library, which must load before the system's.
         "-Wl,--no-as-needed", *library.parent.glob("libstdc++.so.6")], check=True)
    return program, library.resolve().name.partition(".so.")[2]


def measure(arguments: argparse.Namespace) -> None:
    programs = dict.fromkeys(("stream", "newer", "socket", "mpi"), arguments.program)
    versions = f"objd {version_of('objd')}, Open MPI {version_of(MPIRUN[0])}"
    if arguments.adios2:
        programs["sst"], version = compile_with_sst(arguments.adios2, arguments.build)
        versions += f", ADIOS2 {version}"
    print(machine_text())
    print(versions, *arguments.flags, sep=", ", end=".\n")
    if arguments.quick:
        print("This is a quick run: its times are not measurements.")
    columns = ["work", *(COLUMNS[way] for way in programs), "the stream's rounds"]
    print(f"\n| {' | '.join(columns)} |\n{'|---' * len(columns)}|")
    os.mkfifo("acknowledgements")
    rounds = 1 if arguments.quick else ROUNDS
    with Objd() as cluster:
        sockets = cluster.start_nodes(2, MEMORY_MIB, arguments.flags)
        for row in ROWS:
            if arguments.only in row.label:
                print(table_row(row, programs, sockets, rounds), flush=True)


def absolute(path: str) -> pathlib.Path:
    return pathlib.Path(path).resolve()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=absolute, default=ROOT / "build", metavar="FOLDER",
                        help="objd's build folder (default: build)")
    parser.add_argument("--program", type=absolute, metavar="FILE",
                        help="the compiled steps.c (default: that of the build)")
    parser.add_argument("--adios2", type=absolute, metavar="PREFIX",
                        help="also measure SST, from the ADIOS2 that is installed there")
    parser.add_argument("--only", default="", metavar="TEXT", help="the rows that contain it")
    parser.add_argument("--quick", action="store_true",
                        help="one round, to try the set-up; takes any build")
    parser.add_argument("flags", nargs="*", metavar="FLAG", help="after --: for each objd")
    arguments = parser.parse_args()
    arguments.program = arguments.program or arguments.build / "bench/streams/stream_steps"
    return arguments


def main() -> None:
    arguments = parse_arguments()
    tools = [arguments.build / "tools" / name / name for name in ("objd", "objdir", "objctl")]
    for program in (*tools, arguments.program):
        if not program.exists():
            raise ComparisonError(f"{program} is missing; run `ci/setup --with peers` and build, "
                                  "or use --build")
    if not arguments.quick:
        require_optimised(arguments.build)
    isolation.enter_namespaces()
    with tempfile.TemporaryDirectory(prefix="streams-", dir="/tmp") as folder:
        os.chdir(folder)
        path = [*(str(tool.parent) for tool in tools), os.environ["PATH"]]
        os.environ.update(PATH=":".join(path), TMPDIR=folder, UCX_TLS="tcp", ADIOS2_IP="127.0.0.1")
        measure(arguments)


if __name__ == "__main__":
    try:
        main()
    except (ComparisonError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"measure.py: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
