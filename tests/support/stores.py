# SPDX-License-Identifier: Apache-2.0
"""Stores of private daemons, with objctl as an independent witness."""
import contextlib
import json
import os
import signal
import socket
import struct
import subprocess

from support.network import DEFAULT_TRANSPORT
from support.processes import is_running, stop
from support.waiting import DEADLINE, wait_until

MIB = 1 << 20


def start(memory="32M", **settings):
    import objd

    settings.setdefault("stop_timeout_s", 0)  # or its objects would move to a shared node
    if "listen" in settings:
        settings.setdefault("transport", DEFAULT_TRANSPORT)
    return objd.start(memory, **{"objects_max": 65536, "huge_pages": "off", **settings})


def objctl(store, *arguments, **options):
    return subprocess.run(["objctl", "--socket", store.socket, *arguments], check=True,
                          stdout=subprocess.PIPE, timeout=DEADLINE, **options).stdout


def views(store, name):
    """The number of pins that the daemon sees on the object."""
    return json.loads(objctl(store, "stat", "--json", f"name:{name}"))["views"]


def is_in_arena(address):
    with open("/proc/self/maps") as maps:
        for line in maps:
            low, high = (int(each, 16) for each in line.split()[0].split("-"))
            if low <= address < high:
                return "memfd:" in line


def status(store):
    return json.loads(objctl(store, "status", "--json"))


@contextlib.contextmanager
def stopped(store):
    """Freezes the store's daemon, and yields its pid."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as line:
        line.connect(store.socket)
        pid = struct.unpack("3i", line.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
    assert pid > 0
    stop(pid)
    try:
        yield pid
    finally:
        os.kill(pid, signal.SIGCONT)


def kill(store):
    """Kills the store's daemon, and waits for its end: its card answers reads until then."""
    pid = status(store)["pid"]
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: not is_running(pid))


def churn(store):
    """Overwrites all memory that is neither pinned nor kept."""
    import objd

    for _ in range(48):
        store.put(objd.Id.random(), b"\xff" * MIB, keep=False)
