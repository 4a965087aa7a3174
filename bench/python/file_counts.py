#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the messages of the calls that objd:// makes for a small file, over TCP.

Needs what message_counts.py needs, but no RDMA device. Fails if a count exceeds its limit.
"""
import re
import statistics
import subprocess
from collections.abc import Callable

import objd
from instructions import MISSED, SETTINGS, directory_server, require
from message_counts import status
from objd._files import Files

CALLS = 200
ROUNDS = 5
# For heartbeats, and for the commits of a folder's count.
SLACK = 0.1


def messages(pids: list[int]) -> int:
    """The TCP segments with data that these processes have sent."""
    lines = subprocess.check_output(["ss", "-tinpO"], text=True).splitlines()
    return sum(int(count) for line in lines if any(f"pid={pid}," in line for pid in pids)
               for count in re.findall(r" data_segs_out:(\d+)", line))


def count_all(near: Files, far: Files, pids: list[int]) -> list[tuple[str, float, int]]:
    calls: list[tuple[str, Callable[[str], object], int]] = [
        ("write", lambda name: near.write(name, bytes(100)), 3),
        ("stat from another node", far.need, 2),
        ("stat of an absent file", lambda name: far.find(name + "-absent"), 2),
        ("read from another node", lambda name: far.read_quickly(name, None, None), 4),
        ("rename", lambda name: near.move(name, name + "-new"), 6),
        ("remove", lambda name: near.remove(name + "-new"), 3)]
    counts: dict[str, list[float]] = {title: [] for title, _, _ in calls}
    for number in range(ROUNDS):
        for title, call, _ in calls:
            before = messages(pids)
            for each in range(CALLS):
                call(f"files/{number}/{each}")
            counts[title].append((messages(pids) - before) / CALLS)
    return [(title, statistics.median(counts[title]), most) for title, _, most in calls]


def main() -> None:
    with (directory_server() as directory,
          objd.start("256M", directory=directory, transport="ucx", **SETTINGS) as near,
          objd.start("256M", directory=directory, transport="ucx", **SETTINGS) as far):
        listener = subprocess.check_output(["ss", "-tlnp", "src", directory], text=True)
        pids = [int(re.findall(r"pid=(\d+)", listener)[0]), status(near)["pid"], status(far)["pid"]]
        rows = count_all(Files(near), Files(far), pids)
    table = "\n".join(f"| {title} | {count:.2f} | {most} | "
                      f"{'yes' if 1 <= count <= most + SLACK else MISSED} |"
                      for title, count, most in rows)
    print(f"| messages for a small file | count | limit | met |\n{table}")
    require(MISSED not in table, "a count exceeds its limit")


if __name__ == "__main__":
    main()
