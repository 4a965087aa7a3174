#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the TCP segments and the system calls of calls on busy connections, with message lanes.

Needs what instructions.py needs, objctl, ss and strace in PATH, and an RDMA device, such as that of
tests/cards/on-cards. Fails if a count exceeds its limit. With --times it only times the calls, with
lanes and without.
"""
import collections
import contextlib
import json
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import objd
from instructions import MISSED, SETTINGS, directory_server, require

CALLS = 200
ROUNDS = 5
SEGMENTS_MAX = 0.3
VALUE = bytes(4096)
# The polling itself makes these by the clock, whether messages come or not. A futex wakes the
# client, or stands for the interrupt of a mock card, as does its timer.
NOT_FOR_A_MESSAGE = r"sched_yield|epoll_p?wait|clock_gettime|futex|timerfd_settime"
# Heartbeats and the looks at ports go by the clock too.
SYSTEM_CALLS_MAX = 0.1

Call = Callable[[objd.Id], object]


def status(store: objd.Store) -> Any:
    return json.loads(subprocess.check_output(
        ["objctl", "--socket", store.socket or "", "status", "--json"]))


@contextlib.contextmanager
def two_nodes(**changes: Any) -> Iterator[tuple[objd.Store, objd.Store]]:
    settings = dict(SETTINGS, transport="verbs", **changes)
    with (directory_server() as directory,
          objd.start("256M", directory=directory, **settings) as holder,
          objd.start("256M", directory=directory, **settings) as reader):
        yield holder, reader


def calls(holder: objd.Store, reader: objd.Store) -> dict[str, Call]:
    return {"get": lambda key: reader.get(key, 60),
            "get by ticket": lambda key: reader.get(holder.ticket(key), 60),
            "lookup": lambda key: reader.lookup([key]),
            "replace": lambda key: holder.put(key, VALUE, replace=True),
            "delete": reader.delete}


def growth(holder: objd.Store, call: Call, gauge: Callable[[], float]) -> float:
    """By how much a call raises the gauge, in the median round."""
    rounds = []
    for _ in range(ROUNDS):
        keys = [objd.Id.random() for _ in range(CALLS)]
        holder.put_many(dict.fromkeys(keys, VALUE))
        before = gauge()
        for key in keys:
            call(key)
        rounds.append((gauge() - before) / CALLS)
    return statistics.median(rounds)


def measure(messages: str, gauge_of: Callable[[list[int]], float]) -> dict[str, float]:
    with two_nodes(rdma_messages=messages) as (holder, reader):
        pids = [status(each)["pid"] for each in (holder, reader)]
        for call in calls(holder, reader).values():  # sets the lanes up
            growth(holder, call, float)
        return {name: growth(holder, call, lambda: gauge_of(pids))
                for name, call in calls(holder, reader).items()}


def segments(pids: list[int]) -> float:
    """What the connections of these processes have sent and received."""
    lines = subprocess.check_output(["ss", "-tinpO"], text=True).splitlines()
    return sum(int(count) for line in lines if any(f"pid={pid}," in line for pid in pids)
               for count in re.findall(r" segs_(?:in|out):(\d+)", line))


def system_calls(messages: str) -> collections.Counter[str]:
    """Those of a polling daemon's core thread during all rounds of lookups, by name."""
    with (two_nodes(rdma_messages=messages, poll_us=1_000_000) as (holder, reader),
          tempfile.NamedTemporaryFile("r") as trace):
        look_up = calls(holder, reader)["lookup"]
        growth(holder, look_up, float)
        command = ["strace", "-o", trace.name, "-p", str(status(reader)["pid"])]
        with subprocess.Popen(command, stderr=subprocess.PIPE) as tracer:
            require(tracer.stderr is not None and b"attached" in tracer.stderr.readline(),
                    "strace cannot attach to objd")
            for _ in range(ROUNDS * CALLS):
                look_up(objd.Id.random())
            tracer.send_signal(signal.SIGINT)
        return collections.Counter(line.split("(")[0] for line in trace
                                   if not re.match(NOT_FOR_A_MESSAGE, line))


def print_times() -> None:
    on, off = (measure(each, lambda _: time.perf_counter() * 1e6) for each in ("auto", "off"))
    print("| microseconds | with lanes | without |")
    for name in on:
        print(f"| {name} | {on[name]:.0f} | {off[name]:.0f} |")


def check_counts() -> None:
    on, off = (measure(each, segments) for each in ("auto", "off"))
    rows = [(f"TCP segments of a {name}", on[name], off[name], SEGMENTS_MAX) for name in on]
    names, names_off = system_calls("auto"), system_calls("off")
    rows.append((f"system calls of a lookup {dict(names)}", names.total() / ROUNDS / CALLS,
                 names_off.total() / ROUNDS / CALLS, SYSTEM_CALLS_MAX))
    # The count without lanes shows that the method sees what it counts.
    table = "\n".join(
        f"| {name} | {count:.2f} | {without:.2f} | {most} | "
        f"{'yes' if count <= most < without else MISSED} |" for name, count, without, most in rows)
    print(f"| count | with lanes | without | limit | met |\n{table}")
    require(MISSED not in table, "a count exceeds its limit")


if __name__ == "__main__":
    print_times() if sys.argv[1:] == ["--times"] else check_counts()
