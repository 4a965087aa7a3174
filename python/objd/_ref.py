# SPDX-License-Identifier: Apache-2.0
"""References that free their objects.

The garbage collector may run a finalizer in any thread and under any lock. So a reference only
puts its id into a SimpleQueue, which is reentrant. One thread takes the ids from there and deletes
the objects, over connections of its own.
"""
import atexit
import itertools
import os
import queue
import threading
from types import EllipsisType
from typing import TYPE_CHECKING, Any

from objd import _errors
from objd._core import Client, Id, delete_call, run_call

if TYPE_CHECKING:
    from objd._store import Store

_BATCH_MAX = 1024
# The thread closes its connections after this idle time, and then repeats failed deletes.
_IDLE_SECONDS = 1.0
_ATTEMPTS_MAX = 60
_EXIT_SECONDS = 3.0


class _Releaser:
    """Deletes the objects that one process owns."""

    def __init__(self) -> None:
        self.dropped: queue.SimpleQueue[Id | threading.Event] = queue.SimpleQueue()
        self._sockets: dict[Id, str | None] = {}  # of all objects that are not deleted yet
        self._thread: threading.Thread | None = None
        self._start_lock = threading.Lock()
        # Only the thread uses these.
        self._clients: dict[str | None, Client] = {}
        self._attempts: dict[Id, int] = {}

    def own(self, key: Id, socket: str | None) -> None:
        with self._start_lock:
            if self._thread is None:
                thread = threading.Thread(target=self._run, name="objd references", daemon=True)
                thread.start()
                self._thread = thread
        self._sockets[key] = socket

    def release_all(self) -> None:
        """Waits only briefly, so that a silent daemon does not hold up the exit."""
        if not self._sockets:
            return
        for key in self._sockets.copy():
            self.dropped.put(key)
        done = threading.Event()
        self.dropped.put(done)
        done.wait(_EXIT_SECONDS)

    def _run(self) -> None:
        while True:
            try:
                is_busy = self._clients or self._attempts
                batch = [self.dropped.get(timeout=_IDLE_SECONDS if is_busy else None)]
            except queue.Empty:
                self._clients.clear()
                batch = list(itertools.islice(self._attempts, _BATCH_MAX))
            while len(batch) < _BATCH_MAX and not self.dropped.empty():
                batch.append(self.dropped.get())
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
    """Inherited references keep the parent's queue, which no thread of the child reads."""
    global _releaser
    _releaser = _Releaser()


os.register_at_fork(after_in_child=_forget_parents_objects)
atexit.register(lambda: _releaser.release_all())


class Ref:
    """Refers to an object, and frees it when it is dropped; Store.put_ref() returns it.

    Only the process that put the object owns it. A pickled copy, or one that a forked child
    inherits, can read the object as long as the owner keeps its reference.
    """

    _owner: _Releaser | None = None

    def __init__(self, store: "Store", key: Id) -> None:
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

    def get(self, timeout: float | None | EllipsisType = ..., *, writable: bool = False) -> Any:
        """Like Store.get(). The value stays valid after the object is freed."""
        return self._store.get(self._id, timeout=timeout, writable=writable)

    def get_buffer(self, timeout: float | None | EllipsisType = ...) -> memoryview:
        """Like Store.get_buffer()."""
        return self._store.get_buffer(self._id, timeout)

    def __del__(self) -> None:
        if self._owner is not None:
            self._owner.dropped.put(self._id)

    def __copy__(self) -> "Ref":
        return self

    def __deepcopy__(self, _: object) -> "Ref":
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return Ref, (self._store, self._id)

    def __repr__(self) -> str:
        return f"<objd.Ref {self._id}{', owner' * self.owns}>"

    def _take_ownership(self) -> None:
        _releaser.own(self._id, self._store.socket)
        self._owner = _releaser
