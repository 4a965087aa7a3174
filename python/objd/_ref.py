# SPDX-License-Identifier: Apache-2.0
"""References that free their objects.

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
from types import EllipsisType
from typing import Any

from objd import _errors, _garbage
from objd._base_store import BaseStore
from objd._core import Client, Id, delete_call, run_call

_BATCH_MAX = 1024
# After this idle time the thread repeats failed deletes, or ends.
_IDLE_SECONDS = 1.0
_ATTEMPTS_MAX = 60
_EXIT_SECONDS = 3.0
_FORK_SECONDS = 1.0
_FORK_PAUSE_SECONDS = 0.0005


class _Releaser:
    """Deletes the objects that one process owns."""

    def __init__(self) -> None:
        self._pid = os.getpid()
        self._sockets: dict[Id, str | None] = {}  # of all objects that are not deleted yet
        self._dropped: collections.deque[Id | threading.Event] = collections.deque()
        self._signals: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._running = threading.Lock()  # locked while the thread runs
        self._task = ""  # the thread's folder in /proc
        self._is_paused = False
        # Only the thread changes these.
        self._clients: dict[str | None, Client] = {}
        self._attempts: dict[Id, int] = {}

    def own(self, key: Id, socket: str | None) -> None:
        self._sockets[key] = socket

    def release(self, key: Id) -> None:
        if key in self._sockets and os.getpid() == self._pid:
            self._dropped.append(key)
            self._wake()

    def release_all(self) -> None:
        """Waits only briefly, so that a silent daemon does not hold up the exit."""
        if not self._sockets:
            return
        done = threading.Event()
        self._dropped.extend([*self._sockets.copy(), done])
        self._wake()
        if self._running.acquire(blocking=False):  # Python 3.12.0 starts no thread at the exit
            while self._dropped:
                self._delete_batch()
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
                self._delete_batch()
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

    def _delete_batch(self) -> None:
        batch = [self._dropped.popleft() for _ in range(min(len(self._dropped), _BATCH_MAX))]
        by_socket: dict[str | None, set[Id]] = {}
        for key in batch:
            if isinstance(key, Id) and key in self._sockets:
                by_socket.setdefault(self._sockets[key], set()).add(key)
        for socket, keys in by_socket.items():
            self._delete(socket, keys)
        for event in batch:
            if isinstance(event, threading.Event):
                event.set()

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
            attempts = self._attempts.pop(key, 0) + 1
            if has_failed and attempts < _ATTEMPTS_MAX:
                self._attempts[key] = attempts
            else:
                del self._sockets[key]


_releaser = _Releaser()


def _forget_parents_objects() -> None:
    """Inherited references keep the parent's releaser, which does nothing in the child."""
    global _releaser
    _releaser = _Releaser()


os.register_at_fork(before=lambda: _releaser.pause(), after_in_parent=lambda: _releaser.resume(),
                    after_in_child=_forget_parents_objects)
atexit.register(lambda: _releaser.release_all())


class Ref:
    """Refers to an object, and frees it when it is dropped; Store.put_ref() returns it.

    Only the process that put the object owns it. A pickled copy, or one that a forked child
    inherits, can read the object as long as the owner keeps its reference.

    Dropping a reference never blocks. A background thread deletes the object soon afterwards, and
    retries for a minute if that fails. The thread runs only while it has work. A fork waits for its
    end up to 1 s, and the exit up to 3 s.
    """

    _owner: _Releaser | None = None

    def __init__(self, store: BaseStore, key: Id) -> None:
        self._store = store
        self._id = key

    @property
    def id(self) -> Id:
        """The object's key for the calls of a Store."""
        return self._id

    @property
    def owns(self) -> bool:
        """Whether dropping this reference frees the object."""
        return self._owner is _releaser

    def get(self, timeout: float | None | EllipsisType = ..., *, writable: bool = False,
            copy: bool = False, device: Any = None) -> Any:
        """Like Store.get(). The value stays valid after the object is freed."""
        return self._store.get(self._id, timeout=timeout, writable=writable, copy=copy,
                               device=device)

    def get_buffer(self, timeout: float | None | EllipsisType = ...) -> memoryview:
        """Like Store.get_buffer()."""
        return self._store.get_buffer(self._id, timeout)

    def __del__(self) -> None:
        if self._owner is not None:
            self._owner.release(self._id)

    def __copy__(self) -> "Ref":
        return self

    def __deepcopy__(self, _: object) -> "Ref":
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return Ref, (self._store, self._id)

    def __repr__(self) -> str:
        return f"<objd.Ref {self._id}{', owner' * self.owns}>"


def default_scope() -> str | None:
    """Returns the scope of objrun's attempt, unless the program has changed $OBJD_SCOPE."""
    attempt = os.environ.get("OBJRUN_REF_SCOPE", "")
    job, _, _ = attempt.rpartition("/")
    return attempt if job and job == os.environ.get("OBJD_SCOPE") else None


def new_ref(store: BaseStore) -> Ref:
    """Returns the owning reference of a random id, under which the caller then puts an object.

    Ownership begins before the put, because an interrupted put may still take effect.
    """
    store._check_open()
    reference = Ref(store, Id.random())
    if not store._read_only:
        _releaser.own(reference.id, store.socket)
        reference._owner = _releaser
        _garbage.has_references = True
    return reference
