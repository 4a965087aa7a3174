#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the put of many small files beside a batch, and the get of a model by five nodes.

Needs objd and objctl in PATH, and the package objd. "Folders" in docs/internals/figures.md has the
method.
"""
import argparse
import contextlib
import json
import os
import pathlib
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import objd

SETTINGS: dict[str, Any] = {
    "listen": "127.0.0.1:0", "net_devices": "lo", "same_host": "off", "poll_us": 0, "pool": "off",
    "objects_max": 131072, "huge_pages": "off", "stop_timeout_s": 0}
ROUNDS = 5
MIB = 1 << 20
# The first is stored in parts.
MODEL = {"one.safetensors": 130 * MIB, "two.safetensors": 60 * MIB, "tokenizer.json": 2 * MIB,
         "config.json": 1000}


@contextlib.contextmanager
def cluster(nodes: int) -> Iterator[list[objd.Store]]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    with contextlib.ExitStack() as stack:
        stores = [stack.enter_context(objd.start(
            "256M", **{"directory" if number else "directory_listen": address}, **SETTINGS))
            for number in range(nodes)]
        for number, store in enumerate(stores):
            store.put(f"up/{number}", b"")
        yield stores


def objctl(store: objd.Store, *words: object) -> list[str]:
    return ["objctl", "--socket", store.socket or "", *map(str, words)]


def status(store: objd.Store) -> Any:
    return json.loads(subprocess.check_output(objctl(store, "status", "--json")))


def cost(pids: list[int], command: list[str]) -> tuple[float, float]:
    """Returns the daemons' CPU time and the command's duration."""
    def cpu() -> float:
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)

    before, began = cpu(), time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return cpu() - before, time.monotonic() - began


def small_files(stores: list[objd.Store], top: pathlib.Path, count: int) -> None:
    paths = [top / "data" / str(number % 100) / str(number) for number in range(count)]
    for path in paths:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.urandom(500))
    (top / "list").write_text("".join(f"name:{path.relative_to(top)}\t{path}\n" for path in paths))
    pids = [status(store)["pid"] for store in stores]
    commands = {"folder": ["put", top / "data"],
                "batch": ["put-many", top / "list"]}
    costs: dict[str, list[tuple[float, float]]] = {name: [] for name in commands}
    for _ in range(ROUNDS):
        for name, words in commands.items():
            costs[name].append(cost(pids, objctl(stores[1], *words)))
            stores[1].delete_prefix("data/")
    print(f"| {count:,} files of 500 bytes | the daemons' CPU, ms | time, ms |\n|---|---|---|")
    for name, title in [("folder", "`put` of the folder"), ("batch", "`put-many`")]:
        cpu, seconds = (statistics.median(column) for column in zip(*costs[name]))
        print(f"| {title} | {1000 * cpu:.0f} | {1000 * seconds:.0f} |")


def model(stores: list[objd.Store], top: pathlib.Path) -> None:
    holder, *readers = stores
    (top / "model").mkdir()
    for name, size in MODEL.items():
        (top / "model" / name).write_bytes(os.urandom(size))
    subprocess.run(objctl(holder, "put", top / "model"), check=True, stdout=subprocess.DEVNULL)
    gets = [subprocess.Popen(objctl(reader, "get", "name:model/", top / f"copy-{number}"))
            for number, reader in enumerate(readers)]
    if any([get.wait() for get in gets]):
        raise SystemExit("a get has failed")
    reports = [status(reader)["cluster"] for reader in readers]
    others = {str(report["node"]) for report in reports}
    sent = sum(size for report in reports for way in report["traffic"].values()
               for source, size in way.get("received_from_bytes", {}).items()
               if source not in others)
    size = sum(MODEL.values())
    print(f"\n{len(readers)} nodes get a model of {size // MIB} MiB at once, and its holder sends "
          f"{sent / size:.2f} times its bytes.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="?", type=int, default=20_000)
    with tempfile.TemporaryDirectory() as top, cluster(6) as stores:
        small_files(stores, pathlib.Path(top), parser.parse_args().files)
        model(stores, pathlib.Path(top))


if __name__ == "__main__":
    main()
