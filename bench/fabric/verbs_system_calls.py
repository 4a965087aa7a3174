#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the system calls of a reader's daemon for one get over verbs, with the location known.

    ci/rxe/run bench/fabric/verbs_system_calls.py BUILD_FOLDER

Needs strace and an RDMA device. The daemon does not poll, so each get includes its wake-ups. Clock
reads are left out: only User-Mode Linux makes system calls of them.
"""
import collections
import contextlib
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROUNDS = 5
GETS = 20  # of a round; a location is trusted for a second


@contextlib.contextmanager
def node(build: Path, path: str, flags: list[str], tracer: list[str]) -> Iterator[Any]:
    """Yields a store that is connected to a new daemon."""
    import objd

    command = [*tracer, str(build / "tools/objd/objd"), "--config", os.devnull, "--socket", path,
               "--object-store-memory", "16M", "--listen", "127.0.0.1:0", "--net-devices", "lo",
               "--transport", "verbs", "--poll-us", "0", "--heartbeat-ms", "5000",
               "--log-level", "warn", *flags]
    with subprocess.Popen(command) as daemon:
        try:
            store = None
            while store is None:
                if daemon.poll() is not None:
                    sys.exit("objd did not start")
                time.sleep(0.2)
                with contextlib.suppress(objd.Error):
                    store = objd.connect(path)
            with store:
                yield store
        finally:
            daemon.terminate()


def time_gets(holder: Any, reader: Any) -> list[tuple[float, float]]:
    """Returns when each round began and ended. A first round, which connects, is left out."""
    spans = []
    for number in range(ROUNDS + 1):
        names = [f"{number}/{i}" for i in range(GETS)]
        holder.put_many(dict.fromkeys(names, bytes(4096)))
        time.sleep(0.5)
        for name in names:
            reader.describe(name, cluster=True)
        started = time.time()
        for name in names:
            reader.get(name, timeout=30)
        time.sleep(0.02)  # for the reports to the directory
        spans.append((started, time.time()))
    return spans[1:]


def report(trace: Path, spans: list[tuple[float, float]]) -> None:
    counts: collections.Counter[str] = collections.Counter()
    # The kind of the first descriptor, without its number, tells the device from a socket.
    for found in re.finditer(r"^([\d.]+) (\w+)\((?:\d+<([^\d>]*))?", trace.read_text(), re.M):
        if any(begin <= float(found[1]) < end for begin, end in spans):
            counts[f"{found[2]} {found[3] or ''}"] += 1
    for name, count in [*counts.most_common(), ("in all", counts.total())]:
        print(f"{count / (ROUNDS * GETS):6.2f}  {name}")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = Path(sys.argv[1]).resolve()
    sys.path.insert(0, str(build / "python"))
    with socket.create_server(("127.0.0.1", 0)) as probe:
        directory = f"127.0.0.1:{probe.getsockname()[1]}"
    with tempfile.TemporaryDirectory() as folder:
        trace = f"{folder}/trace"
        tracer = ["strace", "-D", "-ttt", "-y", "-e", "trace=!clock_gettime,gettimeofday",
                  "-o", trace]
        with node(build, f"{folder}/holder", ["--directory-listen", directory], []) as holder, \
                node(build, f"{folder}/reader", ["--directory", directory], tracer) as reader:
            spans = time_gets(holder, reader)
        report(Path(trace), spans)


if __name__ == "__main__":
    main()
