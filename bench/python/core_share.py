#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the core's share of each daemon's CPU time in a pull of 1 GiB. Prints a Markdown table.

Needs a release build and 4 GiB of memory. The times are those of /proc/PID/task/TID/schedstat.

    export PATH=build/tools/objd:build/tools/objctl:$PATH PYTHONPATH=build/python
    bench/python/core_share.py
"""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import objd

AIM = 0.10


class CpuTime(NamedTuple):
    core_ns: int
    all_ns: int

    @classmethod
    def of(cls, pid: int) -> "CpuTime":
        """The core runs on the process's first thread."""
        times = {int(task.name): int((task / "schedstat").read_text().split()[0])
                 for task in pathlib.Path(f"/proc/{pid}/task").iterdir()}
        return cls(times[pid], sum(times.values()))

    def core_share_since(self, before: "CpuTime") -> float:
        return (self.core_ns - before.core_ns) / max(self.all_ns - before.all_ns, 1)


def status_of(store: objd.Store) -> Any:
    command = ["objctl", "--socket", str(store.socket), "status", "--json"]
    return json.loads(subprocess.check_output(command))


@contextlib.contextmanager
def two_nodes(size: int, workers: str, same_host: str) -> Iterator[tuple[objd.Store, objd.Store]]:
    memory = size + (128 << 20)
    options = {"listen": "127.0.0.1:0", "net_devices": "lo", "same_host": same_host,
               "workers": workers}
    with objd.start(memory, **options) as holder:
        directory = status_of(holder)["cluster"]["directory"]
        with objd.start(memory, directory=directory, **options) as reader:
            yield holder, reader


def measure(size: int, rounds: int, workers: str, same_host: str) -> tuple[float, float, float]:
    """The medians of the rate in GB/s, the holder's share and the reader's."""
    content = os.urandom(1 << 20) * (size >> 20)
    samples = []
    with two_nodes(size, workers, same_host) as (holder, reader):
        pids = [int(status_of(store)["pid"]) for store in (holder, reader)]
        for number in range(rounds + 1):
            name = f"object {number}"
            holder.put_buffers([(name, [content])])
            before = [CpuTime.of(pid) for pid in pids]
            started_ns = time.monotonic_ns()
            reader.get_buffers([name], timeout=120)
            rate = size / (time.monotonic_ns() - started_ns)
            shares = [CpuTime.of(pid).core_share_since(then) for pid, then in zip(pids, before)]
            samples.append((rate, *shares))
            holder.delete(name)
    rates, holders, readers = zip(*samples[1:])  # the first pull makes the connections
    return statistics.median(rates), statistics.median(holders), statistics.median(readers)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--mib", type=int, default=1024, help="size of the object")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--workers", nargs="+", default=["auto", "0"], help="settings to compare")
    arguments = parser.parse_args()
    print(f"| transport | workers | GB/s | holder's core | reader's core (aim: {AIM:.0%}) |")
    print("|---|---|---|---|---|")
    for transport, same_host in (("TCP", "off"), ("same host", "auto")):
        for workers in arguments.workers:
            rate, holder, reader = measure(arguments.mib << 20, arguments.rounds, workers,
                                           same_host)
            sender = f"{holder:.1%}" if same_host == "off" else "idle"
            print(f"| {transport} | {workers} | {rate:.2f} | {sender} | {reader:.1%} |", flush=True)


if __name__ == "__main__":
    main()
