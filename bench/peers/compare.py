#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the same work on objd, Ray, Redis and Open MPI. Prints a Markdown table, and draws a plot.

All systems run on loopback, in a network namespace that has no other device. This needs no root.
A peer that is not installed is skipped. "Beside the peers" in docs/performance.md has the method.
"""
import argparse
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import isolation
import processes
import report
from work import PLANS, ComparisonError, Times

HERE = pathlib.Path(__file__).resolve().parent
PEERS = {"ray": "Ray", "redis": "Redis", "mpi": "Open MPI"}
MPIRUN = ["mpirun.openmpi", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none",
          "--mca", "pml", "ob1", "--mca", "btl", "tcp,self", "--mca", "osc", "^sm,ucx",
          "--mca", "btl_tcp_if_include", "lo", "--mca", "oob_tcp_if_include", "lo"]


def absolute(path: str) -> str:
    return os.path.abspath(path)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=absolute, default=str(HERE.parent.parent / "build"),
                        metavar="FOLDER", help="objd's build folder (default: build)")
    parser.add_argument("--plot", type=absolute, default="peers.svg", metavar="FILE",
                        help="where the plot goes (default: peers.svg)")
    parser.add_argument("--ray-python", type=absolute, default=sys.executable,
                        metavar="PROGRAM", help="a Python that has Ray and NumPy")
    parser.add_argument("--skip", action="append", default=[], choices=PEERS,
                        help="leave out a peer; may be repeated")
    parser.add_argument("--quick", dest="plan", action="store_const", const="quick", default="full",
                        help="a few small objects, to try the set-up; takes any build")
    return parser.parse_args()


def require_optimised(build: pathlib.Path) -> None:
    options = {option["name"]: option["value"] for option in
               json.loads((build / "meson-info/intro-buildoptions.json").read_text())}
    is_fast = options["optimization"] in ("2", "3") and options["b_sanitize"] == "none"
    if not is_fast:
        raise ComparisonError(f"{build} is a debug or sanitizer build; use one of "
                              "`meson setup --buildtype=release`, or --quick")


def check_arguments(arguments: argparse.Namespace) -> None:
    build = pathlib.Path(arguments.build)
    if not (build / "tools/objd/objd").exists() or not any(build.glob("python/objd/_core*.so")):
        raise ComparisonError(f"{build} lacks objd or its Python package; build them, or name "
                              "another folder with --build")
    if arguments.plan == "full":
        require_optimised(build)
    if os.path.isdir(arguments.plot) or not os.access(os.path.dirname(arguments.plot), os.W_OK):
        raise ComparisonError(f"cannot write {arguments.plot}; name another file with --plot")


def can_import(python: str, modules: str) -> bool:
    return shutil.which(python) is not None and subprocess.run(
        [python, "-c", f"import {modules}"], stderr=subprocess.DEVNULL).returncode == 0


def why_skipped(peer: str, arguments: argparse.Namespace) -> str | None:
    if peer in arguments.skip:
        return "--skip names it"
    if peer == "ray":
        if can_import(arguments.ray_python, "ray, numpy"):
            return None
        return (f"{arguments.ray_python} lacks it; install ray-core and numpy from conda-forge, "
                "and name that Python with --ray-python")
    program, module = {"redis": ("redis-server", "redis"), "mpi": (MPIRUN[0], "mpi4py")}[peer]
    if shutil.which(program) and can_import(sys.executable, module):
        return None
    return f"{program} or the module {module} is missing; `ci/setup --with peers` installs them"


def measure(system: str, arguments: argparse.Namespace) -> tuple[str, Times]:
    plan = PLANS[arguments.plan]
    script = [str(HERE / f"with_{system}.py"), arguments.plan]
    if system == "mpi":
        return processes.measure([[*MPIRUN, "-n", str(plan.nodes), sys.executable, *script]], plan)
    if system != "ray":
        workers = [[sys.executable, *script, str(rank)] for rank in range(plan.nodes)]
        return processes.measure(workers, plan)
    if subprocess.run([arguments.ray_python, *script, "ray.json"], stdout=sys.stderr).returncode:
        raise ComparisonError("Ray failed; `--skip ray` leaves it out")
    version, times = json.loads(pathlib.Path("ray.json").read_text())
    return version, times


def compare(arguments: argparse.Namespace) -> None:
    results: report.Results = {}
    versions = []
    for system, name in {"objd": "objd", **PEERS}.items():
        reason = why_skipped(system, arguments) if system in PEERS else None
        print(f"{name}: " + (f"skipped, because {reason}" if reason else "measuring"),
              file=sys.stderr)
        if not reason:
            version, results[name] = measure(system, arguments)
            versions.append(f"{name} {version}")
    captions = [report.machine_text(), ", ".join(versions) + "."]
    if arguments.plan == "quick":
        captions.append("This is a quick run: its times are not measurements.")
    print(*captions, "", report.table(results), sep="\n", end="")
    pathlib.Path(arguments.plot).write_text(report.plot(results, captions))


def main() -> None:
    arguments = parse_arguments()
    check_arguments(arguments)
    os.environ["PATH"] = f"{arguments.build}/tools/objd:{os.environ['PATH']}:/usr/sbin:/sbin"
    sys.path.insert(1, f"{arguments.build}/python")  # the ids of objd pass through this process
    isolation.enter_namespaces()
    # Ray's sockets need a short path.
    with tempfile.TemporaryDirectory(prefix="peers-", dir="/tmp") as folder:
        os.chdir(folder)
        os.environ.update(TMPDIR=folder, RAY_TMPDIR=folder, PYTHONDONTWRITEBYTECODE="1",
                          PYTHONPATH=f"{HERE}:{arguments.build}/python")
        compare(arguments)


if __name__ == "__main__":
    try:
        main()
    except (ComparisonError, OSError) as error:
        sys.exit(f"compare.py: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
