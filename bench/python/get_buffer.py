#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures a get and its release from Python, for local objects. Needs a release build.

    PATH=build/tools/objd:$PATH PYTHONPATH=build/python /usr/bin/python3 bench/python/get_buffer.py
"""
import statistics
import time
from collections.abc import Callable, Sequence

import numpy as np

import objd

OBJECTS = 10_000
ROUNDS = 31


def report(label: str, call: Callable[[objd.Key], object], keys: Sequence[objd.Key]) -> None:
    rounds = []  # of CPU time: a hit never waits, and other programs then disturb less
    for _ in range(ROUNDS):
        started = time.thread_time_ns()
        for key in keys:
            call(key)
        rounds.append((time.thread_time_ns() - started) / len(keys))
    print(f"{label:28} median {statistics.median(rounds):6.0f} ns   best {min(rounds):6.0f} ns")


def main() -> None:
    names = [f"object/{number}" for number in range(OBJECTS)]
    with objd.start(memory="128M") as store:
        for name in names:
            store.put(name, np.zeros(1024, "u1"))
        report("baseline: hash()", hash, names)
        report("get_buffer by name", store.get_buffer, names)
        report("get_buffer by id", store.get_buffer, [objd.Id.from_name(name) for name in names])
        report("get of an array by name", store.get, names)
        store.put("large", np.ones(32 << 20, "u1"))
        report("get of an array of 32 MiB", store.get, ["large"] * 1000)
        report("that, and a read of all", lambda key: store.get(key).view("u8").max(), ["large"])
        report("that read through get_buffer",
               lambda key: np.frombuffer(store.get_buffer(key), "u8").max(), ["large"])
    print("aim: get_buffer in at most 1000 ns")


if __name__ == "__main__":
    main()
