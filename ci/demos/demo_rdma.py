#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The part of `ci/demo --rdma` that runs in the guest.

It moves a file between two nodes, replaces it with two replicas, kills the writer's node, and
reads the file back on a third.
The working directory holds objd, objctl, libobj.so.0 and its plug-in. Exits with 1 unless the
checksums agree and the counters of objd and of the device show that one-sided reads moved
every byte.
Usage: demo_rdma.py FILE SHA256
"""
import contextlib
import ctypes
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import demo_transport

DEVICE, ADDRESS, GID_INDEX = "rxe0", "10.99.0.1", 1  # as ci/rxe/guest/one-device makes them
PACKET_BYTES = 4096  # the largest payload of a RoCE packet
PERFTEST_PORT = 18515
MIB = 1 << 20
OBJECT_NAME = "file"
DIRECT_READS = 100
# An emulated guest on a busy host stalls for seconds, which must not count as a node's death.
LONG_TIMEOUTS = ["--heartbeat-ms", "10000", "--pull-timeout-ms", "60000"]
STEP_LIMIT_S = 300


class Failure(Exception):
    """The demo did not show what it claims."""


class Node(NamedTuple):
    pid: int
    socket: str
    directory: str


class Transfer(NamedTuple):
    seconds: float
    source_cpu_s: float
    reader_cpu_s: float
    packets: int
    sha256: str


class View(ctypes.Structure):
    """struct obj_view"""
    _fields_ = [("data", ctypes.c_void_p), ("metadata", ctypes.c_void_p),
                ("data_bytes", ctypes.c_uint64), ("metadata_bytes", ctypes.c_uint64),
                ("private", ctypes.c_uint64 * 2)]


class Range(ctypes.Structure):
    """struct obj_range"""
    _fields_ = [("id", ctypes.c_char * 16), ("offset", ctypes.c_uint64),
                ("size_bytes", ctypes.c_uint64), ("buffer", ctypes.c_void_p),
                ("object_bytes", ctypes.c_uint64), ("status", ctypes.c_int32),
                ("reserved", ctypes.c_uint32)]


def say(title: str) -> None:
    print(f"\n== {title}", flush=True)


def note(*lines: str) -> None:
    print("\n".join(f"   {line}" for line in lines), flush=True)


def output_of(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{shlex.join(command)} exited with status {done.returncode}:\n"
                      f"{done.stdout}{done.stderr}")
    return done.stdout


def report(node: Node, command: str) -> Any:
    return json.loads(output_of("./objctl", "--socket", node.socket, command, "--json"))


def wait_for(pattern: str, path: pathlib.Path, process: subprocess.Popen[bytes]) -> bool:
    """Waits until the file matches. False if the process ends or the time runs out before."""
    deadline = time.monotonic() + STEP_LIMIT_S
    while not re.search(pattern, path.read_text(errors="replace")):
        if process.poll() is not None or time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


@contextlib.contextmanager
def running(command: list[str], log: pathlib.Path) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a program for the length of the block, and adds its output to a Failure."""
    with log.open("wb") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            yield process
        except Failure as failure:
            raise Failure(f"{failure}\n{log.name}:\n{log.read_text(errors='replace')}") from None
        finally:
            process.kill()


@contextlib.contextmanager
def started_node(path: pathlib.Path, arena_mib: int, *directory: str) -> Iterator[Node]:
    socket, log = f"{path}.sock", path.with_suffix(".log")
    options = ["--transport", "verbs", "--listen", f"{ADDRESS}:0", *directory]
    note(f"{path.name}$ objd {shlex.join(options)}")
    options += ["--socket", socket, "--object-store-memory", f"{arena_mib}M",
                "--objects-max", "1024", *LONG_TIMEOUTS]
    home = [f"XDG_{kind}_HOME={path.parent.absolute()}/home" for kind in ("CONFIG", "STATE")]
    with running(["env", *home, "./objd", *options], log) as process:
        is_ready = wait_for("event=ready", log, process)
        address = re.search(r"event=cluster_ready .*directory=(\S+)", log.read_text())
        if not is_ready or address is None:
            raise Failure(f"the {path.name} did not become ready")
        yield Node(process.pid, socket, address[1])


def wait_for_verbs(reader: Node) -> None:
    """Waits for the queue pairs, so that the measured time does not include connecting them."""
    deadline = time.monotonic() + STEP_LIMIT_S
    while True:
        nodes = report(reader, "nodes")["nodes"]
        if any(node["transport"] == "verbs" for node in nodes):
            return
        if time.monotonic() > deadline:
            raise Failure(f"the reader did not connect to the source over verbs: {nodes}")
        time.sleep(0.2)


def cpu_clock(node: Node) -> int:
    """The clock that counts the CPU time of all threads of a daemon."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(node.pid, ctypes.byref(clock)) != 0:
        raise Failure(f"the daemon at {node.socket} has ended")
    return clock.value


def packets_sent() -> int:
    time.sleep(0.05)  # sysfs serves a cached value for about 10 ms
    counters = pathlib.Path("/sys/class/infiniband", DEVICE, "ports/1/hw_counters")
    return int((counters / "sent_pkts").read_text())


@contextlib.contextmanager
def client_of(node: Node) -> Iterator[tuple[ctypes.CDLL, ctypes.c_void_p]]:
    """Calls libobj directly, because starting objctl in the guest takes as long as a small pull."""
    lib = ctypes.CDLL("./libobj.so.0")
    lib.obj_last_error.restype = ctypes.c_char_p
    client = ctypes.c_void_p()
    if lib.obj_open(node.socket.encode(), None, ctypes.byref(client)) != 0:
        raise Failure(f"obj_open: {lib.obj_last_error().decode()}")
    try:
        yield lib, client
    finally:
        lib.obj_close(client)


def read_directly(source: Node, reader: Node, start: bytes) -> None:
    """Reads the file's first bytes while neither daemon can run."""
    with client_of(reader) as (lib, client):
        buffer = ctypes.create_string_buffer(len(start))
        part = Range(size_bytes=len(start), buffer=ctypes.addressof(buffer))
        lib.obj_id_from_name(OBJECT_NAME.encode(), ctypes.byref(part))

        def read() -> None:
            ctypes.memset(buffer, 0, len(start))
            if lib.obj_read_ranges(client, ctypes.byref(part), ctypes.c_size_t(1), 5000, None):
                raise Failure(f"obj_read_ranges: {lib.obj_last_error().decode()}")
            if buffer.raw != start:
                raise Failure("a read gave other bytes than the file has")

        deadline = time.monotonic() + STEP_LIMIT_S
        while (direct := report(reader, "status")["cluster"]["direct"])["verbs_bytes"] == 0:
            if time.monotonic() > deadline:
                raise Failure(f"the client got no queue pair of its own: {direct}")
            for _ in range(10):
                read()
        note("The client has read a few times, and now has a queue pair of its own.",
             "$ kill -STOP SOURCE READER")
        try:
            for node in (source, reader):
                os.kill(node.pid, signal.SIGSTOP)
            started = time.monotonic()
            for _ in range(DIRECT_READS):
                read()
            each_us = (time.monotonic() - started) / DIRECT_READS * 1e6
        finally:
            for node in (source, reader):
                os.kill(node.pid, signal.SIGCONT)
        note(f"obj_read_ranges() gave the right {len(start)} bytes {DIRECT_READS} times, in "
             f"{each_us:.0f} us each. No daemon ran.")


def timed_get(source: Node, reader: Node) -> Transfer:
    with client_of(reader) as (lib, client):
        key, view = ctypes.create_string_buffer(16), View()
        lib.obj_id_from_name(OBJECT_NAME.encode(), key)
        clocks = [time.CLOCK_MONOTONIC, cpu_clock(source), cpu_clock(reader)]
        packets = packets_sent()
        before = [time.clock_gettime(clock) for clock in clocks]
        status = lib.obj_get(client, key, STEP_LIMIT_S * 1000, ctypes.byref(view))
        seconds, source_s, reader_s = (time.clock_gettime(clock) - start
                                       for clock, start in zip(clocks, before))
        if status != 0:
            raise Failure(f"obj_get: {lib.obj_last_error().decode()}")
        digest = hashlib.sha256((ctypes.c_char * view.data_bytes).from_address(view.data))
        lib.obj_release(client, ctypes.byref(view))
        return Transfer(seconds, source_s, reader_s, packets_sent() - packets, digest.hexdigest())


def check_sum(transfer: Transfer, sha256: str) -> None:
    note(f"    sha256 of the file       {sha256}",
         f"    sha256 of the object     {transfer.sha256}")
    if transfer.sha256 != sha256:
        raise Failure("the checksums differ")
    note("The checksums are equal.")


def check_counters(node: Node, packets: int, size: int, earlier_bytes: int = 0) -> int:
    """Returns all bytes that the node has received, of which `earlier_bytes` are of other steps."""
    cluster = report(node, "status")["cluster"]
    downgrades = cluster["downgrades"]
    verbs, tcp = (int(cluster["traffic"][way]["received_bytes"]) for way in ("verbs", "ucx"))
    note(f"{pathlib.Path(node.socket).stem}$ objctl status --json",
         f"    transport                {cluster['transport']}",
         f"    new bytes by RDMA        {verbs - earlier_bytes} (the file has {size})",
         f"    bytes over TCP           {tcp}",
         f"    reads that fell back     {downgrades['diverted'] + downgrades['asked_again']}",
         f"    bytes by shared memory   {cluster['same_host']['read_bytes']}",
         f"{DEVICE} itself counted {packets} packets of up to {PACKET_BYTES} bytes.")
    if reason := demo_transport.why_not_verbs(cluster):
        raise Failure(f"the bytes did not all go over verbs: {reason}")
    if tcp > 0 or min(verbs - earlier_bytes, packets * PACKET_BYTES) < size:
        raise Failure("the counters do not show that one-sided reads moved the whole file")
    return verbs


def put(source: Node, file: pathlib.Path, *options: str) -> None:
    words = ["put", "--no-progress", "--name", OBJECT_NAME, *options]
    note(f"source$ objctl {shlex.join([*words, file.name])}")
    output_of("./objctl", "--socket", source.socket, *words,
              "--timeout", str(STEP_LIMIT_S * 1000), str(file))


def second_version(file: pathlib.Path, folder: pathlib.Path) -> pathlib.Path:
    """A line in front moves each byte, so that no part of the first version passes for it."""
    path = folder / "second-version"
    with file.open("rb") as old, path.open("wb") as new:
        new.write(b"second version\n")
        shutil.copyfileobj(old, new)
    return path


def arena_mib_for(size: int) -> int:
    return size * 9 // 8 // MIB + 16


def outlive_the_writer(source: Node, reader: Node, file: pathlib.Path, earlier_bytes: int) -> None:
    size = file.stat().st_size
    with file.open("rb") as content:
        sha256 = hashlib.file_digest(content, "sha256").hexdigest()
    say("5. The source replaces the file, with two replicas")
    packets = packets_sent()
    put(source, file, "--replace", "--replicas", "2")
    note("The put has returned, so the reader's node has fetched the second replica.")
    check_counters(reader, packets_sent() - packets, size, earlier_bytes)

    say("6. The source dies, and a third node reads the new version")
    note("$ kill -KILL SOURCE")
    os.kill(source.pid, signal.SIGKILL)
    os.waitid(os.P_PID, source.pid, os.WEXITED | os.WNOWAIT)
    packets = packets_sent()
    with started_node(file.parent / "third", arena_mib_for(size),
                      "--directory", reader.directory) as third:
        check_sum(timed_get(reader, third), sha256)
        check_counters(third, packets_sent() - packets, size)


def move(file: pathlib.Path, sha256: str, folder: pathlib.Path) -> Transfer:
    size = file.stat().st_size
    arena_mib = arena_mib_for(2 * size)  # a replace needs room for both versions
    say(f"1. Two nodes on the soft-RoCE device {DEVICE}")
    # The reader runs the directory, whose thread would otherwise count as the source's CPU time.
    runs_directory = ["--directory-listen", f"{ADDRESS}:0"]
    with (started_node(folder / "reader", arena_mib, *runs_directory) as reader,
          started_node(folder / "source", arena_mib, "--directory", reader.directory) as source):
        wait_for_verbs(reader)
        say("2. A client reads from the source while both daemons are stopped")
        put(source, file)
        if size > 0:
            with file.open("rb") as content:
                read_directly(source, reader, content.read(PACKET_BYTES))
        say("3. The reader gets the whole file")
        note("reader: obj_get() reads it from the source's arena straight into the reader's arena.")
        transfer = timed_get(source, reader)
        check_sum(transfer, sha256)
        say("4. The counters show that verbs moved the bytes")
        received = check_counters(reader, transfer.packets, size)
        outlive_the_writer(source, reader, second_version(file, folder), received)
    return transfer


def ib_read_bw(size: int, folder: pathlib.Path) -> float:
    """Bytes per second of plain reads, with objd's default chunk size and depth."""
    reads = min(max(size // MIB, 16), 256)
    # -u 18: with the default ack timeout, reads at this depth are retransmitted in a slow guest.
    command = ["ib_read_bw", "-d", DEVICE, "-x", str(GID_INDEX), "-p", str(PERFTEST_PORT), "-F",
               "-u", "18", "-s", str(MIB), "-t", "16", "-n", str(reads)]
    with running(command, folder / "ib_read_bw.log") as server:
        if not wait_for(f":{PERFTEST_PORT:04X} 0+:0000 0A", pathlib.Path("/proc/net/tcp"), server):
            raise Failure("the server of ib_read_bw does not listen")
        text = output_of(*command, "127.0.0.1")
    # The columns: bytes, iterations, peak MiB/s, average MiB/s, million reads per second.
    row = re.search(rf"(?m)^\s*{MIB}\s+{reads}\s+\S+\s+([\d.]+)", text)
    if row is None:
        raise Failure(f"ib_read_bw printed no rate:\n{text}")
    return float(row[1]) * MIB


def print_rates(transfer: Transfer, size: int, baseline: float) -> None:
    def cpu(seconds: float) -> str:
        return f"{seconds * 1000:8.1f} ms, {100 * seconds / transfer.seconds:.1f} % of one CPU"

    note(f"objd                    {size / transfer.seconds / 1e6:8.1f} MB/s "
         f"({size} bytes in {transfer.seconds:.2f} s)",
         f"ib_read_bw              {baseline / 1e6:8.1f} MB/s (16 reads of 1 MiB in flight)",
         f"source daemon's CPU     {cpu(transfer.source_cpu_s)}",
         f"reader daemon's CPU     {cpu(transfer.reader_cpu_s)}",
         "The source daemon sends no data: the device reads its memory.",
         "Rates in an emulated guest say nothing about an RDMA card. This device is kernel code",
         "on emulated CPUs, and both rates vary with the load of the host.")


def main() -> int:
    if len(sys.argv) != 3:
        print(__doc__, file=sys.stderr)
        return 2
    file, sha256 = pathlib.Path(sys.argv[1]), sys.argv[2]
    size = file.stat().st_size
    os.environ["LD_LIBRARY_PATH"] = os.getcwd()
    try:
        with tempfile.TemporaryDirectory(dir="/run") as folder:
            transfer = move(file, sha256, pathlib.Path(folder))
            say("7. The rate of step 3, beside ib_read_bw on the same device")
            print_rates(transfer, size, ib_read_bw(size, pathlib.Path(folder)))
    except Failure as failure:
        print(f"ci/demo --rdma failed: {failure}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
