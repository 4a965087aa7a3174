#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures batches and large remote reads from Python, on two nodes over TCP. Prints a table.

Needs a release build. It also runs with the package and objd of release 0.2, which is the baseline
of the batches.

    PATH=build/tools/objd:$PATH PYTHONPATH=build/python /usr/bin/python3 bench/python/batches.py
"""
import argparse
import socket
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import objd

MIB = 1 << 20
SETTLE_SECONDS = 0.02  # for the reports that follow a call
TCP: dict[str, Any] = {"listen": "127.0.0.1:0", "net_devices": "lo", "transport": "ucx",
                       "same_host": "off"}


def require(condition: bool, what: str) -> None:
    if not condition:
        sys.exit(f"batches.py: {what}")


def seconds_of(call: Callable[..., object], *arguments: object) -> float:
    start = time.perf_counter()
    call(*arguments)
    return time.perf_counter() - start


def median_us(times: list[float]) -> float:
    """The first round warms up."""
    return statistics.median(times[1:]) * 1e6


def write_rows(store: objd.Store, rounds: int) -> Iterator[str]:
    items = {f"batch/{number}": bytes(4096) for number in range(1000)}
    puts, deletes = [], []
    for _ in range(1 + rounds):
        puts.append(seconds_of(store.put_many, items))
        time.sleep(SETTLE_SECONDS)
        deletes.append(seconds_of(store.delete_many, items))
        time.sleep(SETTLE_SECONDS)
    yield f"| `put_many`, 1,000 x 4 KiB | {median_us(puts):,.0f} us | - |"
    yield f"| `delete_many`, 1,000 keys | {median_us(deletes):,.0f} us | - |"


def lookup_row(holder: objd.Store, reader: objd.Store, rounds: int) -> str:
    keys = [f"page/{number}" for number in range(128)]
    holder.put_many(dict.fromkeys(keys[::2], bytes(4096)), visible=True)
    require(list(map(bool, reader.lookup(keys))) == [True, False] * 64, "a lookup is wrong")
    times = [seconds_of(reader.lookup, keys) for _ in range(1 + 20 * rounds)]
    return f"| `lookup`, 128 keys, half of them on another node | {median_us(times):,.0f} us | - |"


def read_row(holder: objd.Store, reader: objd.Store, size: int, rounds: int) -> str:
    data = bytes(range(256)) * (size // 256)
    key = f"large/{size}"
    holder.put(key, data, visible=True)
    ordinary, registered = bytearray(size), reader.allocate(size)
    into_ordinary, into_registered = [], []
    for _ in range(1 + rounds):
        into_ordinary.append(seconds_of(reader.read_ranges_into, [(key, 0, ordinary)]))
        into_registered.append(seconds_of(reader.read_ranges_into, [(key, 0, registered)]))
    require(ordinary == data and bytes(registered) == data, "a read gave wrong bytes")
    ours, baseline = median_us(into_ordinary), median_us(into_registered)
    return (f"| remote read, {size // MIB} MiB into an ordinary buffer | {ours:,.0f} us | "
            f"into a registered one: {baseline:,.0f} us; ratio of rates {baseline / ours:.2f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=21, help="of each row (default: 21)")
    rounds = max(parser.parse_args().rounds, 1)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        directory = f"127.0.0.1:{probe.getsockname()[1]}"
    with objd.start("256M", directory_listen=directory, **TCP) as holder, \
            objd.start("256M", directory=directory, **TCP) as reader:
        holder.put("joined", 1)
        reader.get("joined", timeout=60)
        print("| work | median | baseline in the same run |\n|---|---|---|")
        print(lookup_row(holder, reader, rounds))
        print(*write_rows(holder, rounds), sep="\n")
        for size in MIB, 8 * MIB, 64 * MIB:
            print(read_row(holder, reader, size, rounds))


if __name__ == "__main__":
    main()
