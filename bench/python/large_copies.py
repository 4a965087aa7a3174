#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures puts and local reads of 64 MiB from Python, beside one thread's memcpy.

    PATH=build/tools/objd:$PATH PYTHONPATH=build/python python3 bench/python/large_copies.py

Each round times the memcpy and then the calls, so all see the same disturbances. The memory is
warm, and the machine must be idle. With OBJD_COPY_THREADS=0 it measures the calls on one thread.
"""
import ctypes
import os
import statistics
import time
from collections.abc import Callable

import numpy as np

import objd

SIZE = 64 << 20
PIECE = 1 << 20
WARM_UP_ROUNDS = 8  # after which this process has mapped all of the arena that the puts use
ROUNDS = 31


def seconds_of(call: Callable[[], object]) -> float:
    started = time.perf_counter()
    call()
    return time.perf_counter() - started


def main() -> None:
    source, target = np.ones(SIZE, "u1"), np.ones(SIZE, "u1")
    pieces = {f"piece/{at}": source.data[at:at + PIECE] for at in range(0, SIZE, PIECE)}
    ranges = [(f"piece/{at}", 0, target.data[at:at + PIECE]) for at in range(0, SIZE, PIECE)]
    with objd.start(memory="512M") as store:
        calls: dict[str, Callable[[], object]] = {
            "memcpy": lambda: ctypes.memmove(target.ctypes.data, source.ctypes.data, SIZE),
            "put": lambda: store.put("whole", source.data),
            "put_many of 1 MiB each": lambda: store.put_many(pieces),
            "read_ranges_into": lambda: store.read_ranges_into([("whole", 0, target)]),
            "that, of 1 MiB each": lambda: store.read_ranges_into(ranges)}
        rounds = []
        for _ in range(WARM_UP_ROUNDS + ROUNDS):
            rounds.append([seconds_of(call) for call in calls.values()])
            store.delete_many(["whole", *pieces])
    medians = [statistics.median(each) for each in zip(*rounds[WARM_UP_ROUNDS:])]
    for label, seconds in zip(calls, medians):
        print(f"{label:24} {SIZE / seconds / 1e9:5.1f} GB/s  {medians[0] / seconds:4.2f} of memcpy")
    print(f"aim: 1.6 of memcpy on two idle cores; this process has {len(os.sched_getaffinity(0))}")


if __name__ == "__main__":
    main()
