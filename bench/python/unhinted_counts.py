#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the instructions of all processes for a blocking read that no hint can help.

Needs what direct_counts.py needs, and objctl. Prints rows of a Markdown table, and each process's
part on standard error. Fails if a count exceeds its limit.
"""
import argparse
import collections
import contextlib
import json
import os
import pathlib
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

import objd
from instructions import MISSED, SETTINGS, require, total

SIZE = 64  # as in piped_reader.c; the instructions of a larger copy depend on the compiler's flags
HOLDERS = 4
HINTS_MAX = 1024
KEYS = 32 * HINTS_MAX
MOVING_KEYS = 16  # so few that the table keeps their outdated hints
WARM_UP_READS = 200  # these connect the nodes, and spend the first credit of read-ahead
READS = 400  # in a round
ROUNDS = 4
# 1.1 times the counts without a table of hints, at -O2 and without link-time optimisation.
MANY_KEYS_LIMIT, MOVING_KEYS_LIMIT = 39_500, 43_600

Counts = collections.Counter[str]  # instructions, by the role of the processes


def content(key: objd.Id) -> bytes:
    return bytes(key) * (SIZE // 16)


class CountedCluster(contextlib.ExitStack):
    """A directory, the holders, and a client with its daemon. All run under Callgrind."""

    def start(self, hints: dict[str, object]) -> None:
        self._folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self._roles: dict[int, str] = {}
        self._dumps = 0
        with socket.create_server(("127.0.0.1", 0)) as probe:
            address = f"127.0.0.1:{probe.getsockname()[1]}"
        self._start_daemon("directory", "objdir", {
            "listen": address, "net_devices": "lo", "poll_us": 0, "lease_ms": 60000,
            "rebuild_grace_ms": 100})
        self._sockets = [str(self._folder / f"{node}.sock") for node in range(1 + HOLDERS)]
        for node, path in enumerate(self._sockets):
            self._start_daemon("holders" if node else "daemon", "objd", {
                **SETTINGS, **hints, "object_store_memory": "16M", "socket": path,
                "directory": address})
        deadline = time.monotonic() + 90
        for node in range(1 + HOLDERS):
            while not self._status(node).get("has_leader"):
                require(time.monotonic() < deadline, "objd did not join under valgrind")
                time.sleep(0.5)
        self.holders = [self.enter_context(objd.connect(path)) for path in self._sockets[1:]]
        self._client = self._start("client", "piped_reader", self._sockets[0])

    def _start(self, role: str, *command: str) -> subprocess.Popen[bytes]:
        process = self.enter_context(subprocess.Popen(
            ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={self._folder}/%p",
             f"--vgdb-prefix={self._folder}/vgdb", "--instr-atstart=no", *command],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env={**os.environ, "UCX_MEM_EVENTS": "n", "UCX_TLS": "tcp",
                 "XDG_STATE_HOME": str(self._folder)}))
        self.callback(process.kill)
        self._roles[process.pid] = role
        return process

    def _start_daemon(self, role: str, program: str, settings: dict[str, object]) -> None:
        self._start(role, program, f"--config={os.devnull}", "--log-level=error",
                    *(f"--{name.replace('_', '-')}={value}" for name, value in settings.items()))

    def _status(self, node: int) -> dict[str, Any]:
        text = subprocess.run(["objctl", "--socket", self._sockets[node], "status", "--json"],
                              capture_output=True).stdout
        return dict(json.loads(text or "{}").get("cluster", {}))

    def _control(self, command: str) -> None:
        relays = [subprocess.Popen(
            ["vgdb", f"--vgdb-prefix={self._folder}/vgdb", f"--pid={pid}", "--wait=30", command],
            stderr=subprocess.DEVNULL) for pid in self._roles]
        require(all(relay.wait() == 0 for relay in relays), f"`vgdb {command}` has failed")

    def read(self, key: objd.Id) -> None:
        assert self._client.stdin and self._client.stdout
        self._client.stdin.write(bytes(key))
        self._client.stdin.flush()
        require(self._client.stdout.read(SIZE) == content(key), "a read gave wrong bytes")

    def count(self, step: Callable[[], object]) -> Counts:
        """Returns the instructions of one step, after some steps that warm up."""
        self._control("instrumentation on")
        for _ in range(WARM_UP_READS):
            step()
        # Work that goes by the clock only adds to a round.
        return min((self._count_round(step) for _ in range(ROUNDS)), key=lambda each: each.total())

    def _count_round(self, step: Callable[[], object]) -> Counts:
        direct = self._status(0)["direct"]["reads"]
        self._control("zero")
        for _ in range(READS):
            step()
        self._control("dump")
        self._dumps += 1
        direct = self._status(0)["direct"]["reads"] - direct
        require(direct < READS / 8, f"hints have helped: {direct} of {READS} reads were direct")
        counts = Counts()
        for pid, role in self._roles.items():
            counts[role] += total(self._folder / f"{pid}.{self._dumps}") // READS
        require(counts["holders"] > 0, "callgrind has counted nothing")
        return counts


def count_many_keys(cluster: CountedCluster, draw: random.Random) -> Counts:
    keys = [objd.Id(draw.randbytes(16)) for _ in range(KEYS)]
    for index, holder in enumerate(cluster.holders):
        holder.put_many({key: content(key) for key in keys[index::HOLDERS]})
    draw.shuffle(keys)
    return cluster.count(lambda: cluster.read(keys.pop()))


def count_moving_keys(cluster: CountedCluster, draw: random.Random) -> Counts:
    """Each key moves just before its read. If all moved first, read-ahead would find them."""
    places = collections.deque((objd.Id(draw.randbytes(16)), 0) for _ in range(MOVING_KEYS))
    cluster.holders[0].put_many({key: content(key) for key, _ in places})

    def move() -> objd.Id:
        key, holder = places.popleft()
        cluster.holders[holder].delete(key)
        holder = (holder + draw.randrange(1, HOLDERS)) % HOLDERS
        cluster.holders[holder].put(key, content(key))
        places.append((key, holder))
        return key

    return cluster.count(lambda: cluster.read(move())) - cluster.count(move)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--no-hints-max", action="store_true",
                        help="for an objd that lacks the setting, to derive the limits")
    arguments = parser.parse_args()
    verdicts = []
    with CountedCluster() as cluster:
        cluster.start({} if arguments.no_hints_max else {"hints_max": HINTS_MAX})
        for label, count, limit in (
                ("among far more keys than `hints_max`", count_many_keys, MANY_KEYS_LIMIT),
                ("of a key that has just moved", count_moving_keys, MOVING_KEYS_LIMIT)):
            counts = count(cluster, random.Random(label))
            verdicts.append("yes" if counts.total() <= limit else MISSED)
            print(f"| all processes, for a read {label} | {counts.total():,} | {limit:,} | "
                  f"{verdicts[-1]} |", flush=True)
            print(*(f"{role} {part:,}" for role, part in counts.items()), sep="; ", file=sys.stderr)
    require(MISSED not in verdicts, "a count exceeds its limit")


if __name__ == "__main__":
    main()
