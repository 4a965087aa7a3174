#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the TCP packets of a single get of 4 KiB, in a cluster with RDMA and in one without.

Needs what instructions.py needs, objctl and ss in PATH, and an RDMA device, such as that of
tests/cards/on-cards. Fails if RDMA exceeds its limit.
"""
import json
import re
import subprocess
import time

import objd
from instructions import MISSED, SETTINGS, directory_server, require

GETS = 200
PAUSE_S = 0.003  # so that no two gets share a notice of their uses
ROUNDS = 5
RATIO_MAX = 1.2
WAYS = ["by ticket", "from the last holder"]


def packets(pid: int) -> int:
    """What the connections of a process have sent and received."""
    lines = subprocess.check_output(["ss", "-tinpO"], text=True).splitlines()
    return sum(int(count) for line in lines if f"pid={pid}," in line
               for count in re.findall(r" segs_(?:in|out):(\d+)", line))


def count_round(holder: objd.Store, reader: objd.Store, way: str) -> float:
    pid = json.loads(subprocess.check_output(
        ["objctl", "--socket", reader.socket or "", "status", "--json"]))["pid"]
    keys = [objd.Id.random() for _ in range(GETS)]
    holder.put_many({key: bytes(4096) for key in keys}, visible=True)
    wanted: list[objd.Id | objd.Ticket] = [
        holder.ticket(key) if way == WAYS[0] else key for key in keys]
    before = packets(pid)
    for each in wanted:
        reader.get(each, 60)
        time.sleep(PAUSE_S)
    return (packets(pid) - before) / GETS


def count(transport: str) -> list[float]:
    """The median round of each way."""
    settings = dict(SETTINGS, transport=transport)
    with (directory_server() as directory,
          objd.start("256M", directory=directory, **settings) as holder,
          objd.start("256M", directory=directory, **settings) as reader):
        return [sorted(count_round(holder, reader, way) for _ in range(ROUNDS))[ROUNDS // 2]
                for way in WAYS]


def main() -> None:
    table = "\n".join(
        f"| {way} | {rdma:.2f} | {tcp:.2f} | {'yes' if 0 < rdma <= RATIO_MAX * tcp else MISSED} |"
        for way, rdma, tcp in zip(WAYS, count("verbs"), count("ucx")))
    print(f"| TCP packets of a get | with RDMA | without | at most {RATIO_MAX} times |\n{table}")
    require(MISSED not in table, "a count exceeds its limit")


if __name__ == "__main__":
    main()
