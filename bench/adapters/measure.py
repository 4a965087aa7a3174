#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures each adapter beside what its users have today. Prints a table, and draws a plot.

Run it with a Python that has the adapters' hosts; a part that lacks one is skipped. It runs in a
network namespace that has only loopback. "Adapters" in docs/performance.md has the method.
"""
import argparse
import contextlib
import importlib
import importlib.metadata
import os
import pathlib
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "peers"))
import compare  # noqa: E402
import isolation  # noqa: E402
import report  # noqa: E402

# Each part is a module with_NAME, and needs these packages.
PARTS = {"values": ["torch", "safetensors"], "training": ["torch"], "files": ["zarr", "fsspec"],
         "pages": ["torch", "transformers"], "actors": ["torch", "ray"], "replicas": ["torch"]}
DEFAULT_PARTS = [part for part in PARTS if part != "replicas"]  # which has a table of its own
DIRECTORY = "127.0.0.1:7462"  # the network namespace is the run's own


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=compare.absolute, default=str(HERE.parent.parent / "build"),
                        metavar="FOLDER", help="objd's build folder (default: build)")
    parser.add_argument("--plot", type=compare.absolute, default="adapters.svg", metavar="FILE",
                        help="where the plot goes (default: adapters.svg)")
    parser.add_argument("--only", action="append", choices=PARTS,
                        help="measure only this part; may be repeated (default: all but replicas)")
    parser.add_argument("--quick", dest="plan", action="store_const", const="quick", default="full",
                        help="tiny sizes, to try the set-up; takes any build")
    return parser.parse_args()


@contextlib.contextmanager
def started(arguments: argparse.Namespace, part: str) -> Iterator[Any]:
    """Each part gets fresh daemons and an empty folder."""
    import objd
    from timing import MIB, Bench

    is_quick = arguments.plan == "quick"
    memory = (64 if is_quick else 1280) * MIB
    # With replicas, each node has the whole of two checkpoints during a save.
    node_memory = memory if part == "replicas" else memory * 3 // 4
    tcp = {"listen": "127.0.0.1:0", "net_devices": "lo", "transport": "ucx", "same_host": "off"}
    with tempfile.TemporaryDirectory(prefix="adapters-", dir="/dev/shm") as folder, \
            objd.start(memory) as store, \
            objd.start(node_memory, directory_listen=DIRECTORY, **tcp) as near, \
            objd.start(node_memory, directory=DIRECTORY, **tcp) as far:
        near.put("joined", 1)
        far.get("joined", timeout=60)
        yield Bench(is_quick, pathlib.Path(folder), store, near, far)


def measure(arguments: argparse.Namespace) -> str:
    import objd
    import results

    rows = []
    versions = {"objd": objd.__version__}
    for part in arguments.only or DEFAULT_PARTS:
        try:
            versions |= {name: importlib.metadata.version(name) for name in PARTS[part]}
        except importlib.metadata.PackageNotFoundError as error:
            print(f"{part}: skipped, because {sys.executable} lacks {error.name}", file=sys.stderr)
            continue
        print(f"{part}: measuring", file=sys.stderr)
        with started(arguments, part) as bench:
            for row in importlib.import_module(f"with_{part}").rows(bench):
                print(f"  {row.work}: {row.speed_up:.2f} x {row.baseline}", file=sys.stderr)
                rows.append(row)
    if not rows:
        raise RuntimeError("nothing was measured; use a Python that has the hosts")
    captions = [report.machine_text(), ", ".join(map(" ".join, versions.items())) + "."]
    if arguments.plan == "quick":
        captions.append("This is a quick run: its times are not measurements.")
    pathlib.Path(arguments.plot).write_text(results.plot(rows, captions))
    return "\n".join([*captions, "", results.table(rows)])


def main() -> None:
    arguments = parse_arguments()
    compare.check_arguments(arguments)
    isolation.enter_namespaces()
    build = arguments.build
    sys.path.insert(1, f"{build}/python")
    # Ray's sockets need a short path.
    with tempfile.TemporaryDirectory(prefix="adapters-", dir="/tmp") as folder:
        os.environ.update(
            PATH=f"{build}/tools/objd:{os.environ['PATH']}:{sys.prefix}/bin",
            PYTHONPATH=f"{HERE}:{HERE.parent}/peers:{build}/python", PYTHONDONTWRITEBYTECODE="1",
            TMPDIR=folder, RAY_TMPDIR=folder, UCX_TLS="tcp", GLOO_SOCKET_IFNAME="lo",
            OMP_NUM_THREADS="1", HF_HUB_OFFLINE="1")
        with open(os.dup(1), "w") as output:
            os.dup2(2, 1)  # for whatever the hosts print
            output.write(measure(arguments))


if __name__ == "__main__":
    try:
        main()
    except (compare.ComparisonError, RuntimeError, OSError) as error:
        sys.exit(f"measure.py: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
