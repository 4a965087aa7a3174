# SPDX-License-Identifier: Apache-2.0
"""Keeps a scope for as long as a job's scope lasts, also while the job has no Python process.

The *keeper* is a small process, one for each node, job and kept scope. It is a member of that scope
until an object of the job's scope is gone. It listens on an abstract socket, which tells the
user's other processes that it is running.
"""
import contextlib
import hashlib
import os
import signal
import socket
import struct
import subprocess
import sys
import time

from objd._core import Id
from objd._errors import TimedOutError, UnavailableError
from objd._store import Store, connect

_POLL_SECONDS = 1.0
_PROGRAM = ("import sys; sys.path.append(sys.argv[1]); "
            "from objd._keeper import run; run(*sys.argv[2:])")


def address_of(store: Store, scope: str, job: str) -> str:
    digest = hashlib.sha256(ascii((store.socket, scope, job)).encode()).hexdigest()
    return f"\0objd-keeper-{digest}"


def _is_own_listener(address: str) -> bool:
    """Any user can take an abstract address, so only one of this user's counts as a keeper."""
    credentials = struct.Struct("iII")  # process, user, group
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as probe:
        if probe.connect_ex(address) != 0:
            return False
        peer = probe.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, credentials.size)
    user: int = credentials.unpack(peer)[1]
    return user == os.geteuid()


def keep(store: Store, scope: str, job: str) -> None:
    """Returns when a keeper is a member. Raises OSError or Error if none can start."""
    address = address_of(store, scope, job)
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as lock:
        try:
            lock.bind(address)
            lock.listen(socket.SOMAXCONN)
        except OSError:
            if _is_own_listener(address):
                return
        store.put(witness := Id.random(), b"", scope=job)
        packages = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
        done = subprocess.run(
            [sys.executable, "-IBS", "-c", _PROGRAM, packages, store.socket or "", scope,
             witness.hex()], stdin=lock.fileno(), stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE, start_new_session=True, cwd="/")
    if done.returncode != 0:
        raise OSError(done.stderr.decode(errors="replace").strip().rpartition("\n")[2])


def run(path: str, scope: str, witness: str) -> None:
    """The first process ends when its child has joined, so the job has no process to reap."""
    joined, tell = os.pipe()
    if os.fork() != 0:
        os.close(tell)
        os._exit(0 if os.read(joined, 1) else 1)
    # Slurm sends the signals that are meant for the program to every process of the step.
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGUSR1, signal.SIGUSR2})
    lock = socket.socket(fileno=sys.stdin.fileno())
    with connect(path or None) as store, store.scope(scope):
        os.dup2(sys.stdout.fileno(), sys.stderr.fileno())
        os.write(tell, b"+")
        while True:
            with contextlib.suppress(TimedOutError, UnavailableError):
                if store.lookup([Id.from_hex(witness)])[0].place in ("nowhere", "lost"):
                    return
            with contextlib.suppress(OSError):  # closed probes stay in the backlog
                for _ in range(socket.SOMAXCONN):
                    lock.accept()[0].close()
            time.sleep(_POLL_SECONDS)
