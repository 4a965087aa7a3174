# SPDX-License-Identifier: Apache-2.0
"""Starts daemon threads, but none that could begin to run while the interpreter is torn down.

Python 3.11.2 crashes in such a thread. Thread.start() waits until the new thread runs, so only a
start by a daemon thread can be overtaken by the exit.
"""
import atexit
import os
import threading
import time
from collections.abc import Callable

_starting: set[threading.Thread] = set()
_is_exiting = False


def start_daemon(target: Callable[[], object], name: str) -> None:
    """Raises RuntimeError if the thread cannot start."""
    thread = threading.Thread(target=target, name=name, daemon=True)
    if not threading.current_thread().daemon:
        return thread.start()
    _starting.add(thread)
    try:
        if _is_exiting:
            raise RuntimeError("objd starts no thread while the interpreter exits")
        thread.start()
    finally:
        _starting.discard(thread)


def _finish_starts() -> None:
    global _is_exiting
    _is_exiting = True
    for thread in _starting.copy():
        while thread in _starting:
            time.sleep(0.001)


atexit.register(_finish_starts)
os.register_at_fork(after_in_child=_starting.clear)
