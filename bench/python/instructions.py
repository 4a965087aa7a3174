#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the instructions that one objd spends on an object of 4 KiB. Prints a Markdown table.

Needs valgrind and a release build. Fails if a count exceeds its limit.

    export PATH=build/tools/objd:build/tools/objdir:$PATH PYTHONPATH=build/python
    bench/python/instructions.py
"""
import contextlib
import ctypes
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

import objd

MISSED = "**no**"
SIZE = 4096
TIMEOUT_MS = 30_000
SETTLE_SECONDS = 0.4  # for the reports that follow a call
# Polling and heartbeats would add instructions that depend on time.
SETTINGS = {"object_store_memory": "256M", "objects_max": 65536, "listen": "127.0.0.1:0",
            "net_devices": "lo", "same_host": "off", "poll_us": 0, "heartbeat_ms": 5000}


class View(ctypes.Structure):
    _fields_ = [("data", ctypes.c_void_p), ("others", ctypes.c_uint64 * 5)]


class Range(ctypes.Structure):
    _fields_ = [("id", ctypes.c_uint8 * 16), ("offset", ctypes.c_uint64),
                ("size_bytes", ctypes.c_uint64), ("buffer", ctypes.c_void_p),
                ("results", ctypes.c_uint64 * 2)]


def content(key: bytes) -> bytes:
    return key * (SIZE // len(key))


def require(condition: bool, what: str) -> None:
    if not condition:
        sys.exit(f"instructions.py: {what}")


def total(counts: pathlib.Path) -> int:
    lines = counts.read_text().splitlines()
    return int(next(line for line in lines if line.startswith(("totals", "summary"))).split()[1])


class Caller:
    """Makes the calls of obj.h directly, because the Python package splits and repeats some."""

    def __init__(self, path: str) -> None:
        self._library = ctypes.CDLL("libobj.so.0")  # the package has loaded it
        self._client = ctypes.c_void_p()
        deadline = time.monotonic() + 60
        while self._library.obj_open(os.fsencode(path), None, ctypes.byref(self._client)) != 0:
            require(time.monotonic() < deadline, "objd did not start under valgrind")
            time.sleep(0.2)

    def _call(self, name: str, *arguments: object) -> None:
        status = getattr(self._library, name)(self._client, *arguments)
        require(status == 0, f"{name} returned {status}")

    def put(self, key: bytes) -> None:
        size = ctypes.c_uint64
        self._call("obj_put", key, content(key), size(SIZE), None, size(0), TIMEOUT_MS)

    def put_all(self, keys: list[bytes]) -> None:
        data, size = bytes(SIZE), ctypes.c_uint64
        requests = (ctypes.c_void_p * len(keys))()
        for index, key in enumerate(keys):
            request = ctypes.byref(requests, index * ctypes.sizeof(ctypes.c_void_p))
            self._call("obj_put_async", key, data, size(SIZE), None, size(0), TIMEOUT_MS, request)
        self._call("obj_wait_all", requests, ctypes.c_size_t(len(keys)), TIMEOUT_MS, None)

    def get_each(self, keys: list[bytes]) -> None:
        view = View()
        for key in keys:
            self._call("obj_get", key, TIMEOUT_MS, ctypes.byref(view))
            require(ctypes.string_at(view.data, SIZE) == content(key), "a get gave wrong bytes")
            self._call("obj_release", ctypes.byref(view))

    def get_many(self, keys: list[bytes]) -> None:
        views, statuses = (View * len(keys))(), (ctypes.c_int * len(keys))()
        count = ctypes.c_size_t(len(keys))
        self._call("obj_get_many", b"".join(keys), count, TIMEOUT_MS, views, statuses)
        for key, view in zip(keys, views):
            require(ctypes.string_at(view.data, SIZE) == content(key), "a get gave wrong bytes")
        self._call("obj_release_many", views, count)

    def read_ranges(self, keys: list[bytes]) -> None:
        memory = ctypes.create_string_buffer(len(keys) * SIZE)
        start = ctypes.addressof(memory)
        ranges = (Range * len(keys))(*(Range(tuple(key), 0, SIZE, start + index * SIZE)
                                       for index, key in enumerate(keys)))
        self._call("obj_read_ranges", ranges, ctypes.c_size_t(len(keys)), TIMEOUT_MS, None)
        require(memory.raw == b"".join(map(content, keys)), "a range has wrong bytes")


class CountedDaemon:
    def __init__(self, folder: pathlib.Path, directory: str | None) -> None:
        """Without a directory, the node is alone."""
        self.socket = str(folder / "objd.sock")
        self._counts = folder / "counts"
        self._dumps = 0
        settings: dict[str, object] = {**SETTINGS, "config": os.devnull, "socket": self.socket,
                                       "directory": directory, "log_level": "error"}
        if directory is None:
            del settings["directory"], settings["listen"]
        self._process = subprocess.Popen(
            ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no",
             f"--callgrind-out-file={self._counts}", "objd",
             *(f"--{name.replace('_', '-')}={value}" for name, value in settings.items())],
            env={**os.environ, "UCX_MEM_EVENTS": "n"})

    def control(self, option: str) -> None:
        subprocess.run(["callgrind_control", option, str(self._process.pid)], check=True,
                       capture_output=True)

    def count(self, call: Callable[[list[bytes]], None], keys: list[bytes]) -> int:
        """Returns the instructions for each key of the second half. The first half warms up."""
        half = len(keys) // 2
        for part, option in ((keys[:half], "--zero"), (keys[half:], "--dump")):
            call(part)
            time.sleep(SETTLE_SECONDS)
            self.control(option)
        self._dumps += 1
        return total(pathlib.Path(f"{self._counts}.{self._dumps}")) // half

    def close(self) -> None:
        self._process.kill()
        self._process.wait()


def new_keys(count: int) -> list[bytes]:
    """As many again come first, to warm up."""
    return [bytes(objd.Id.random()) for _ in range(2 * count)]


def row(label: str, count: int, limit: int) -> str:
    return f"| {label} | {count:,} | {limit:,} | {'yes' if count <= limit else MISSED} |"


def row_of_a_lone_put() -> str:
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(
            CountedDaemon(pathlib.Path(folder), None)) as daemon:
        caller = Caller(daemon.socket)
        daemon.control("--instr=on")
        return row("put on a node that is alone", daemon.count(caller.put_all, new_keys(4000)),
                   2500)


def rows(source: objd.Store, daemon: CountedDaemon) -> Iterator[str]:
    def remote(count: int) -> list[bytes]:
        keys = new_keys(count)
        for key in keys:
            producer.put(key)
        time.sleep(SETTLE_SECONDS)
        return keys

    producer = Caller(source.socket or "")
    caller = Caller(daemon.socket)
    caller.get_each(remote(1))  # connects the nodes
    daemon.control("--instr=on")
    for label, call, keys, limit in (
            ("remote object in a multi-get of 4,000", caller.get_many, remote(4000), 6000),
            ("remote object in a single get", caller.get_each, remote(500), 18000),
            ("remote object in a read of 4,000 ranges", caller.read_ranges, remote(4000), 4000),
            ("put on a node with `listen`", caller.put_all, new_keys(4000), 8000)):
        yield row(label, daemon.count(call, keys), limit)


@contextlib.contextmanager
def directory_server() -> Iterator[str]:
    """Yields its address."""
    require(shutil.which("valgrind") is not None, "valgrind is missing; apt-get install valgrind")
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    # A daemon under valgrind needs a long lease.
    with tempfile.TemporaryDirectory() as state, subprocess.Popen(
            ["objdir", "--config", os.devnull, "--listen", address, "--net-devices", "lo",
             "--state-directory", state,
             "--lease-ms", "30000", "--rebuild-grace-ms", "100", "--log-level", "error"]) as objdir:
        try:
            yield address
        finally:
            objdir.kill()


def main() -> None:
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        directory = stack.enter_context(directory_server())
        # It refuses direct reads, so that the ranges pass through the counted daemon.
        source = stack.enter_context(
            objd.start("256M", directory=directory, direct_reads="off", **SETTINGS))
        daemon = stack.enter_context(contextlib.closing(CountedDaemon(folder, directory)))
        print("| operation | instructions | limit | met |\n|---|---|---|---|")
        table = "\n".join([*rows(source, daemon), row_of_a_lone_put()])
        print(table)
        require(MISSED not in table, "a count exceeds its limit")


if __name__ == "__main__":
    main()
