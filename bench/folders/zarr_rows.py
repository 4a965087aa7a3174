#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what the counts of folders cost a Zarr array, in which each row of chunks is a folder.

Needs objd, objdir and etcd in PATH, and the packages objd and zarr. "Folders" in
docs/internals/figures.md has the method.
"""
import contextlib
import os
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

import objd
import objd.zarr
import zarr
from measure import ROUNDS, SETTINGS

ROWS = 2000
CHUNK = 1024
QUIET_SECONDS = 1.5  # after which the leader has stored all counts


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


@contextlib.contextmanager
def node(has_etcd: bool) -> Iterator[objd.Store]:
    address, url = free_address(), f"http://{free_address()}"
    with contextlib.ExitStack() as stack:
        def start(*command: str) -> None:
            process = subprocess.Popen(command, stderr=subprocess.DEVNULL)
            stack.callback(stack.enter_context(process).kill)

        state = stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        if has_etcd:
            start("etcd", "--data-dir", f"{state}/etcd", "--listen-client-urls", url,
                  "--advertise-client-urls", url, "--listen-peer-urls", f"http://{free_address()}")
        start("objdir", "--config", os.devnull, "--listen", address, "--net-devices", "lo",
              "--poll-us", "0", "--state-directory", state, *(["--etcd", url] if has_etcd else []))
        store = stack.enter_context(objd.start("256M", directory=address, **SETTINGS))
        store.put("up", b"")
        yield store


def seconds(store: objd.Store, separator: str, step: int) -> float:
    """Of writing a new array, `step` rows in each call."""
    array = zarr.create_array(
        objd.zarr.Store(store, f"array-{time.time_ns()}"), shape=(ROWS, CHUNK), chunks=(1, CHUNK),
        dtype="u1", compressors=None,
        chunk_key_encoding={"name": "default", "separator": separator})
    time.sleep(QUIET_SECONDS)
    began = time.monotonic()
    for row in range(0, ROWS, step):
        array[row:row + step] = 1
    return time.monotonic() - began


def main() -> None:
    print(f"| {ROWS:,} chunks of 1 KiB | a folder for each, ms | one folder, ms | ratio |")
    print("|---|---|---|---|")
    for has_etcd in False, True:
        with node(has_etcd) as store:
            for how, step in ("in one call", ROWS), ("one at a time", 1):
                times = [[seconds(store, each, step) for each in "/."] for _ in range(ROUNDS)]
                many, one = (1000 * statistics.median(column) for column in zip(*times))
                print(f"| {how}, with {'etcd' if has_etcd else 'a file as the decision store'} "
                      f"| {many:.0f} | {one:.0f} | {many / one:.2f} |", flush=True)


if __name__ == "__main__":
    main()
