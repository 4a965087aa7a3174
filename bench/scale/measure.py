#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Runs one node's work among 8, 32 and 128 real daemons on this host, and prints what it costs.

Needs objd, objdir and objctl in PATH, ss, and a Python with objd, fsspec and PyTorch. "Many
daemons" in docs/internals/figures.md has the method.
"""
import argparse
import contextlib
import json
import os
import pathlib
import re
import socket
import statistics
import subprocess
import tempfile
import time
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import torch
import torch.distributed.checkpoint as dcp

import objd
import objd.fsspec
import objd.kv
import objd.torch

SETTINGS: dict[str, Any] = {
    "listen": "127.0.0.1:0", "net_devices": "lo", "same_host": "off", "poll_us": 0, "pool": "off",
    "objects_max": 16384, "warm_connections": 0, "huge_pages": "off", "stop_timeout_s": 0}
CALLS = 40
FIGURES_SECONDS = 1.6  # the leader tells its figures once a second
REST_SECONDS = 8
VALUE = bytes(4096)
PAGE = bytes(256 << 10)

Call = Callable[[int], object]


@contextlib.contextmanager
def cluster(nodes: int) -> Iterator[tuple[list[objd.Store], int]]:
    """Yields a store of each node, and the leader's pid."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    with contextlib.ExitStack() as stack:
        leader = stack.enter_context(subprocess.Popen(
            ["objdir", "--config", os.devnull, "--listen", address, "--net-devices", "lo",
             "--poll-us", "0", "--lease-ms", "5000", "--rebuild-grace-ms", "100",
             "--log-level", "error",
             "--state-directory", stack.enter_context(tempfile.TemporaryDirectory())]))
        stack.callback(leader.kill)
        stores = [stack.enter_context(objd.start("16M", directory=address, **SETTINGS))
                  for _ in range(nodes)]
        for number, store in enumerate(stores):
            store.put(f"up/{number}", VALUE)
        yield stores, leader.pid


def status(store: objd.Store) -> Any:
    return json.loads(subprocess.check_output(
        ["objctl", "--socket", store.socket or "", "status", "--json"]))


def leader_messages(store: objd.Store) -> int:
    time.sleep(FIGURES_SECONDS)
    return int(status(store)["cluster"]["leader_figures"]["requests"])


def cpu_ns(pid: int) -> int:
    return sum(int((task / "schedstat").read_text().split()[0])
               for task in pathlib.Path(f"/proc/{pid}/task").iterdir())


def tcp_sockets(store: objd.Store) -> list[str]:
    own = f"pid={status(store)['pid']},"
    lines = subprocess.check_output(["ss", "-tnipOH", "state", "established"], text=True)
    return [line for line in lines.splitlines() if own in line]


def segments_sent(store: objd.Store) -> int:
    return sum(map(int, re.findall(r"data_segs_out:(\d+)", "".join(tcp_sockets(store)))))


def save_on_all(stores: list[objd.Store]) -> None:
    """Takes the steps of PyTorch's save() for one rank on each node."""
    writers = [objd.torch.CheckpointWriter(store, "run", replicas=1) for store in stores]
    planners = [dcp.DefaultSavePlanner() for _ in stores]
    for rank, planner in enumerate(planners):
        planner.set_up_planner({f"shard{rank}": torch.ones(1024)}, is_coordinator=rank == 0)
    plans, metadata = planners[0].create_global_plan([p.create_local_plan() for p in planners])
    ranks = zip(writers, writers[0].prepare_global_plan(plans), planners)
    writers[0].finish(metadata, [each.write_data(plan, planner).wait()
                                 for each, plan, planner in ranks])


def work(stores: list[objd.Store]) -> dict[str, Call]:
    """The calls of the last node."""
    store, last = stores[-1], len(stores) - 1
    files = objd.fsspec.FileSystem(store)
    caches = [objd.kv.PrefixCache("model", each, hold_bytes=4 << 20) for each in stores[-2:]]

    def load(_: int) -> None:
        dcp.load({f"shard{last}": torch.zeros(1024)}, no_dist=True,
                 storage_reader=objd.torch.CheckpointReader(store, "run"))

    def request(number: int) -> None:
        """Two nodes take turns. Each reads the other's last 8 pages, and writes 8."""
        cache = caches[number % 2]
        with cache.hold([f"{number - 1}/{page}" for page in range(8)]) as held:
            held.result()
        cache.write([f"{number}/{page}" for page in range(8)], [PAGE] * 8).result()

    return {"a known key": lambda _: store.__setitem__("key", VALUE),
            "a new key": lambda number: store.__setitem__(f"key/{number}", VALUE),
            "a new file": lambda number: files.pipe_file(f"files/{number}", VALUE),
            "a listing": lambda _: store.list("up/1"),
            "a rank's load of a checkpoint": load,
            "a cache's request": request}


def measure(stores: list[objd.Store], leader: int, call: Call) -> str:
    """The first call counts only for the sockets."""
    sockets = len(tcp_sockets(stores[-1]))
    call(0)
    messages, seconds = leader_messages(stores[0]), []
    leader_ns = cpu_ns(leader)
    for number in range(1, CALLS + 1):
        began = time.perf_counter()
        call(number)
        seconds.append(time.perf_counter() - began)
    leader_ns = cpu_ns(leader) - leader_ns
    messages = leader_messages(stores[0]) - messages
    return (f"{messages / CALLS:.1f} | {leader_ns / CALLS / 1e3:.0f} | "
            f"{len(tcp_sockets(stores[-1])) - sockets} | {statistics.median(seconds) * 1e3:.2f}")


def resting_segments(stores: list[objd.Store]) -> float:
    """What the last node sends in a second, some time after it has read from all others."""
    stores[-1].get_many([f"up/{number}" for number in range(len(stores))], timeout=60)
    time.sleep(REST_SECONDS)
    before, began = segments_sent(stores[-1]), time.monotonic()
    time.sleep(REST_SECONDS / 2)
    return (segments_sent(stores[-1]) - before) / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", type=int, nargs="*", default=[8, 32, 128])
    sizes = parser.parse_args().nodes
    if min(sizes) < 2:
        parser.error("a cluster has at least 2 nodes")
    warnings.filterwarnings("ignore", "torch.distributed is")
    print("| work | nodes | messages to the leader | its CPU us | new sockets | ms |")
    print("|---|---|---|---|---|---|")
    resting = []
    for nodes in sizes:
        with cluster(nodes) as (stores, leader):
            save_on_all(stores)
            for name, call in work(stores).items():
                print(f"| {name} | {nodes} | {measure(stores, leader, call)} |", flush=True)
            resting.append(f"{resting_segments(stores):.0f} at {nodes} nodes")
    print("\nTCP segments a second of a resting node that has read from all:",
          f"{', '.join(resting)}.")


if __name__ == "__main__":
    main()
