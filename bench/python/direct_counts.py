#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the instructions of a direct read of 4 KiB over TCP, in the client and in the holder.

Needs what instructions.py needs, and build/bench/python in PATH. Fails if
a count exceeds its limit.
"""
import pathlib
import subprocess
import tempfile

import objd
from instructions import MISSED, SETTINGS, Caller, CountedDaemon, directory_server, require, total

READS = 2000  # as in direct_client.c
# The label, the ranges in a call, and the limit for each range.
SHAPES = [("alone", 1, 1500), ("in a call of 1,000", 1000, 600)]
KEYS = [number.to_bytes(4, "little") * 4 for number in range(1, 2 * READS + 1)]


def read(caller: Caller, keys: list[bytes], together: int) -> None:
    for start in range(0, len(keys), together):
        caller.read_ranges(keys[start:start + together])


def count_client(socket: str, together: int, folder: pathlib.Path) -> int:
    counts = folder / "client"
    subprocess.run(["valgrind", "-q", "--tool=callgrind", "--toggle-collect=counted_reads",
                    f"--callgrind-out-file={counts}", "direct_client", socket, str(together)],
                   check=True)
    require(total(counts) > 0, "callgrind has not seen the client's reads")
    return total(counts) // READS


def rows(folder: pathlib.Path, holder: CountedDaemon, socket: str) -> list[str]:
    producer, caller = Caller(holder.socket), Caller(socket)
    for key in KEYS:
        producer.put(key)
    read(caller, KEYS[:200], 1)
    counts = [("client", shape, count_client(socket, shape[1], folder)) for shape in SHAPES]
    holder.control("--instr=on")
    for shape in SHAPES:
        counts.append(("holder", shape,
                       holder.count(lambda keys: read(caller, keys, shape[1]), KEYS)))
    return [f"| the {side}, for a direct read {label} | {count:,} | {limit:,} | "
            f"{'yes' if count <= limit else MISSED} |" for side, (label, _, limit), count in counts]


def main() -> None:
    with tempfile.TemporaryDirectory() as folder, directory_server() as directory:
        holder = CountedDaemon(pathlib.Path(folder), directory)
        try:
            with objd.start("256M", directory=directory, **SETTINGS) as reader:
                table = "\n".join(rows(pathlib.Path(folder), holder, reader.socket or ""))
        finally:
            holder.close()
    print(table)
    require(MISSED not in table, "a count exceeds its limit")


if __name__ == "__main__":
    main()
