#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the TCP segments of a stream's step, and the messages of a call that waits.

The cluster has two nodes and a separate directory. A message is a segment with data. Needs what
instructions.py needs, and objctl and ss in PATH. Fails if a count exceeds its limit.
"""
import argparse
import contextlib
import itertools
import json
import multiprocessing
import os
import pathlib
import re
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import objd
from instructions import MISSED, SETTINGS, SIZE, directory_server, require

DEPTH = 8
TIMEOUT_S = 60
ROUNDS = 5
SEGMENTS_MAX = 10
SLOW_PAUSE_S = 0.01
WAITING_MESSAGES_MAX = 4
WAITING_S = 12
SETTLE_S = 0.5
MEMORY_STEPS = 100_000
GROWTH_BYTES_MAX = 8  # half of an id


def content(number: int) -> bytes:
    return number.to_bytes(8, "little") * (SIZE // 8)


def write(socket: str | None, name: str, steps: int, pause_s: float) -> None:
    with (objd.connect(socket) as store,
          store.stream_writer(name, depth=DEPTH, timeout=TIMEOUT_S) as stream):
        for number in range(steps):
            stream.put(content(number))
            if pause_s:
                time.sleep(pause_s)


def tcp_total(counter: str, pids: list[int]) -> int:
    """Sums a counter of ss over the connections of the processes."""
    lines = subprocess.check_output(["ss", "-tinpO"], text=True).splitlines()
    total = sum(int(count) for line in lines if any(f"pid={pid}," in line for pid in pids)
                for count in re.findall(rf" {counter}:(\d+)", line))
    require(total > 0, f"ss shows no {counter}")
    return total


def median_increase(totals: Iterable[int]) -> float:
    return statistics.median(after - before for before, after in itertools.pairwise(totals))


class Cluster(contextlib.ExitStack):
    def start(self) -> None:
        directory = self.enter_context(directory_server())
        settings = dict(SETTINGS, transport="ucx", directory=directory)
        self.source = self.enter_context(objd.start("256M", **settings))
        self.target = self.enter_context(objd.start("256M", **settings))
        self.source.put("joined", b"")
        self.target.get("joined", TIMEOUT_S)
        listener = subprocess.check_output(["ss", "-tlnp", "src", directory], text=True)
        self.daemons = {"the directory": int(re.findall(r"pid=(\d+)", listener)[0])}
        for side, store in (("writer", self.source), ("reader", self.target)):
            self.daemons[f"the {side}'s objd"] = json.loads(subprocess.check_output(
                ["objctl", "--socket", store.socket or "", "status", "--json"]))["pid"]
        self._writer = self.enter_context(
            ProcessPoolExecutor(1, multiprocessing.get_context("spawn")))
        self._pids = [*self.daemons.values(), os.getpid(), self._writer.submit(os.getpid).result()]

    def rounds(self, name: str, rounds: int, steps: int, pause_s: float = 0) -> Iterator[None]:
        """Runs one stream, and yields after each round of steps while both sides are open."""
        total = rounds * steps + 2 * DEPTH
        writer = self._writer.submit(write, self.source.socket, name, total, pause_s)
        count = 0
        with self.target.stream_reader(name, timeout=TIMEOUT_S) as stream:
            for count, step in enumerate(stream, 1):
                require(step.get() == content(count - 1), "a step has wrong bytes")
                if count % steps == 0:
                    yield
        writer.result()
        require(count == total, "a stream has ended early")

    def segments(self, name: str, steps: int, pause_s: float = 0) -> float:
        """For one step of the median round. The first round only warms up."""
        totals = [tcp_total("segs_out", self._pids)
                  for _ in self.rounds(name, 1 + ROUNDS, steps, pause_s)]
        return median_increase(totals) / steps

    def messages(self) -> int:
        """In the quietest second, which has no heartbeat of a node and no renewal of a lease.

        The directory's heartbeats are too frequent to avoid. So its own messages are left out, and
        each message to it counts once more, for the answer.
        """
        directory, *others = self._pids
        time.sleep(SETTLE_S)
        totals = []
        for _ in range(1 + WAITING_S):
            totals.append(tcp_total("data_segs_out", others)
                          + tcp_total("data_segs_in", [directory]))
            time.sleep(1)
        return min(after - before for before, after in itertools.pairwise(totals))


def row(label: str, count: float, limit: int | None) -> str:
    verdict = "- | -" if limit is None else f"{limit} | {'yes' if count <= limit else MISSED}"
    return f"| {label} | {count:.1f} | {verdict} |"


def segment_rows(cluster: Cluster) -> Iterator[str]:
    yield row("TCP segments for a step of 4 KiB", cluster.segments("fast", 400), SEGMENTS_MAX)
    yield row("the same with a slow writer", cluster.segments("slow", 64, SLOW_PAUSE_S), None)


def waiting_rows(cluster: Cluster) -> Iterator[str]:
    def waiting(who: str, limit: int, wait: Callable[[], object],
                wake: Callable[[], object]) -> str:
        with ThreadPoolExecutor(1) as thread:
            call = thread.submit(wait)
            count = cluster.messages()
            if call.done():
                require(False, f"{who} did not wait, and returned {call.result()}")
            wake()
            call.result()
        return row(f"messages each second above idle while {who} waits", count - idle, limit)

    source, target = cluster.source, cluster.target
    idle = cluster.messages()
    source.put("value", 1)
    _, version = target.get_newer("value", 0, TIMEOUT_S)
    yield waiting("`get_newer`", 0, lambda: target.get_newer("value", version, TIMEOUT_S),
                  lambda: source.put("value", 2, replace=True))
    with (source.stream_writer("waits", depth=DEPTH, timeout=TIMEOUT_S) as writer,
          target.stream_reader("waits", timeout=TIMEOUT_S) as reader):
        for who in ("a reader of the first step", "a reader of a later step"):
            yield waiting(who, WAITING_MESSAGES_MAX, lambda: next(reader).get(),
                          lambda: writer.put(0))
        for _ in range(DEPTH - 1):  # the reader has not passed its last step
            writer.put(0)
        yield waiting("a writer", WAITING_MESSAGES_MAX, lambda: writer.put(0),
                      lambda: [next(reader) for _ in range(DEPTH)])


def memory_rows(cluster: Cluster) -> Iterator[str]:
    """The first half of the steps fills bounded tables. Pieces that stay overflow an arena."""
    def private_kib(pid: int) -> int:
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
        return sum(map(int, re.findall(r"(?:RssAnon|VmSwap):\s+(\d+)", status)))

    steps = MEMORY_STEPS // (2 * ROUNDS)
    samples = [list(map(private_kib, cluster.daemons.values()))
               for _ in cluster.rounds("long", 2 * ROUNDS, steps)][ROUNDS - 1:]
    for name, sizes in zip(cluster.daemons, zip(*samples)):
        yield row(f"bytes for each step by which {name} grows ({sizes[0]:,} to {sizes[-1]:,} KiB)",
                  median_increase(sizes) * 1024 / steps, GROWTH_BYTES_MAX)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parts = {"segments": (segment_rows, "count the segments of a step"),
             "waiting": (waiting_rows, "count the messages of calls that wait"),
             "memory": (memory_rows, f"check that no daemon grows in {MEMORY_STEPS:,} steps")}
    for name, (part, text) in parts.items():
        parser.add_argument(f"--{name}", dest="parts", action="append_const", const=part, help=text)
    parser.epilog = "The default is --segments --waiting."
    chosen = parser.parse_args().parts or [segment_rows, waiting_rows]
    os.environ["UCX_TLS"] = "tcp"
    print("| streams | count | limit | met |\n|---|---|---|---|")
    has_missed = False
    for part in chosen:
        with Cluster() as cluster:
            cluster.start()
            for line in part(cluster):
                print(line, flush=True)
                has_missed |= MISSED in line
    require(not has_missed, "a count exceeds its limit")


if __name__ == "__main__":
    main()
