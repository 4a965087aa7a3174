# SPDX-License-Identifier: Apache-2.0
"""The thread that deletes the objects of dropped references, and joins and leaves their scopes.

The garbage collector may run a finalizer in any thread and under any lock. So a reference only
queues its id and signals through a SimpleQueue, which is reentrant. One thread deletes the objects,
over connections of its own. It runs only while it has work, and ends before a fork.
"""
import _thread
import atexit
import collections
import itertools
import os
import queue
import threading
import time
from collections.abc import Callable

from objd import _errors
from objd._core import Client, Id, delete_call, run_call

_BATCH_MAX = 1024
# After this idle time the thread repeats what has failed, or ends.
_IDLE_SECONDS = 1.0
_ATTEMPTS_MAX = 60
_EXIT_SECONDS = 3.0
_FORK_SECONDS = 1.0
_FORK_PAUSE_SECONDS = 0.0005

Job = Callable[[], bool | None]  # it raises nothing, and returns False to be tried again


class Releaser:
    """Deletes the objects that one process owns."""

    def __init__(self) -> None:
        self._pid = os.getpid()
        self._sockets: dict[Id, str | None] = {}  # of all objects that are not deleted yet
        self._dropped: collections.deque[Id | Job] = collections.deque()
        self._signals: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._running = threading.Lock()  # locked while the thread runs
        self._task = ""  # the thread's folder in /proc
        self._is_paused = False
        # Only the thread changes these.
        self._clients: dict[str | None, Client] = {}
        self._attempts: dict[Id | Job, int] = {}

    def own(self, key: Id, socket: str | None) -> None:
        self._sockets[key] = socket

    def release(self, key: Id) -> None:
        if key in self._sockets and os.getpid() == self._pid:
            self._dropped.append(key)
            self._wake()

    def run_soon(self, job: Job) -> None:
        """Runs `job` in the thread, after the deletes that are queued."""
        self._dropped.append(job)
        self._wake()

    def release_all(self) -> None:
        """Waits only briefly, so that a silent daemon does not hold up the exit."""
        if not self._sockets:
            return
        done = threading.Event()
        self._dropped.extend([*self._sockets.copy(), done.set])
        self._wake()
        if self._running.acquire(blocking=False):  # Python 3.12.0 starts no thread at the exit
            while self._dropped:
                self._do_batch()
        done.wait(_EXIT_SECONDS)

    def pause(self) -> None:
        """Waits until the kernel has ended the thread, since Python warns of a fork beside it."""
        self._is_paused = True
        if self._running.locked():
            self._signals.put(None)
        end = time.monotonic() + _FORK_SECONDS
        while (self._running.locked() or os.path.exists(self._task)) and time.monotonic() < end:
            time.sleep(_FORK_PAUSE_SECONDS)
        self._task = ""

    def resume(self) -> None:
        self._is_paused = False
        self._wake()

    def _wake(self) -> None:
        """Uses no threading.Thread, whose start takes locks that a finalizer's thread may hold."""
        if self._is_paused or not (self._dropped or self._attempts):
            return
        self._signals.put(None)
        if self._running.acquire(blocking=False):
            try:
                _thread.start_new_thread(self._run, ())
            except RuntimeError:  # the next reference or the exit tries again
                self._running.release()

    def _run(self) -> None:
        self._task = f"/proc/self/task/{threading.get_native_id()}"
        try:
            while self._await_work():
                self._do_batch()
        finally:
            self._clients.clear()
            self._running.release()
        self._wake()

    def _await_work(self) -> bool:
        try:
            while not self._dropped and not self._is_paused:
                self._signals.get(timeout=_IDLE_SECONDS)
        except queue.Empty:
            self._dropped.extend(itertools.islice(self._attempts, _BATCH_MAX))
        return bool(self._dropped)

    def _do_batch(self) -> None:
        batch = [self._dropped.popleft() for _ in range(min(len(self._dropped), _BATCH_MAX))]
        by_socket: dict[str | None, set[Id]] = {}
        for key in batch:
            if isinstance(key, Id) and key in self._sockets:
                by_socket.setdefault(self._sockets[key], set()).add(key)
        for socket, keys in by_socket.items():
            self._delete(socket, keys)
        for job in batch:
            if not isinstance(job, Id):
                self._will_retry(job, job() is False)

    def _delete(self, socket: str | None, keys: set[Id]) -> None:
        if socket not in self._clients:
            self._clients[socket] = Client(None if socket is None else os.fsencode(socket), False)
        try:
            call = delete_call(tuple(keys))
            run_call(self._clients[socket], call)
            has_failed = call.status != _errors.OK
        except (_errors.Error, MemoryError):
            has_failed = True
        if has_failed:
            del self._clients[socket]
        for key in keys:
            if not self._will_retry(key, has_failed):
                del self._sockets[key]

    def _will_retry(self, work: Id | Job, has_failed: bool) -> bool:
        attempts = self._attempts.pop(work, 0) + 1
        if has_failed and attempts < _ATTEMPTS_MAX:
            self._attempts[work] = attempts
        return work in self._attempts


current = Releaser()


def _forget_parents_objects() -> None:
    """Inherited references keep the parent's releaser, which does nothing in the child."""
    global current
    current = Releaser()


os.register_at_fork(before=lambda: current.pause(), after_in_parent=lambda: current.resume(),
                    after_in_child=_forget_parents_objects)
atexit.register(lambda: current.release_all())
