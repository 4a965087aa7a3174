# SPDX-License-Identifier: Apache-2.0
"""Keeps a scope for as long as a job's scope lasts, also while the job has no Python process.

The *keeper* is a small process, one for each node, job and kept scope. It is a member of that scope
until an object of the job's scope is gone. An abstract socket's name says that it is running.
"""
import contextlib
import hashlib
import os
import signal
import socket
import subprocess
import sys
import time

from objd._core import Id
from objd._errors import TimedOutError, UnavailableError
from objd._store import Store, connect

_POLL_SECONDS = 1.0
_PROGRAM = ("import sys; sys.path.append(sys.argv[1]); "
            "from objd._keeper import run; run(*sys.argv[2:])")


def keep(store: Store, scope: str, job: str) -> None:
    """Returns when a keeper is a member. Raises OSError or Error if none can start."""
    digest = hashlib.sha256(ascii((store.socket, scope, job)).encode()).hexdigest()
    with socket.socket(socket.AF_UNIX) as lock:
        try:
            lock.bind(f"\0objd-keeper-{digest}")
        except OSError:
            return
        store.put(witness := Id.random(), b"", scope=job)
        packages = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
        done = subprocess.run(
            [sys.executable, "-IBS", "-c", _PROGRAM, packages, store.socket or "", scope,
             witness.hex()], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE, pass_fds=[lock.fileno()], start_new_session=True, cwd="/")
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
    with connect(path or None) as store, store.scope(scope):
        os.dup2(sys.stdout.fileno(), sys.stderr.fileno())
        os.write(tell, b"+")
        while True:
            with contextlib.suppress(TimedOutError, UnavailableError):
                if not store.exists(Id.from_hex(witness)):
                    return
            time.sleep(_POLL_SECONDS)
