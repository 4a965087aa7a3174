# SPDX-License-Identifier: Apache-2.0
"""Puts lost objects again, with the functions that put(rebuild=...) was given in this process.

One thread subscribes to losses at every daemon that the process has an open store for. It has
connections of its own, so it outlives any one daemon, and reconnects to one that restarts. It
ends before a fork, since Python warns of a fork beside a thread; its subscriptions stay open.
"""
import contextlib
import dataclasses
import logging
import os
import select
import threading
import time
import weakref
from collections.abc import Callable, Iterable
from typing import Any, Protocol

from objd._core import Id
from objd._errors import Error, ExistsError, UnavailableError
from objd._losses import Losses
from objd._refs import _scopes

_RECONNECT_SECONDS = 0.5
# A function may wait for other lost objects, so several must run at once.
_THREADS_MAX = 64
# Each daemon reports the same loss.
_REPEAT_SECONDS = 1.0
_PUT_SECONDS = 60.0
_NODES_SECONDS = 2.0  # readers wait meanwhile, so a rebuild waits only briefly for missing nodes
_FORK_SECONDS = 1.0
_FORK_PAUSE_SECONDS = 0.0005

_log = logging.getLogger("objd")


class _Store(Protocol):
    """What a rebuild calls back. Each store registers itself, and its class opens connections."""

    def __init__(self, socket: str | None) -> None: ...
    @property
    def socket(self) -> str | None: ...
    @property
    def closed(self) -> bool: ...
    def losses(self, scope: str) -> Losses: ...
    def close(self) -> None: ...

    def put(self, key: str | Id, value: object, *, timeout: float, scope: str, ttl: float | None,
            replicas: int, durable: bool, rebuild: Callable[[], object]) -> None: ...


@dataclasses.dataclass
class Recipe:
    key: str | Id
    function: Callable[..., object]
    scope: str
    options: dict[str, Any]  # the other keywords of put()
    quiet_until: float = 0.0  # infinite while the function runs


class _Rebuilder:
    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.stores: set[weakref.ref[_Store]] = set()  # each step on it is atomic, without the lock
        self._recipes: dict[Id, Recipe] = {}
        self._thread: threading.Thread | None = None
        self._is_paused = False
        self._wakeup = (-1, -1)  # a pipe, while there is a thread
        self._threads_left = threading.Semaphore(_THREADS_MAX)
        self._scopes: set[str] = set()
        # Only the thread changes these two. The keys are socket paths, with a scope for the second.
        self._connections: dict[str | None, _Store] = {}
        self._subscriptions: dict[tuple[str | None, str], Losses] = {}

    def add(self, recipe: Recipe) -> None:
        with self.lock:
            key = Id.from_name(recipe.key)
            if key in self._recipes:  # events about the last put may still come
                recipe.quiet_until = time.monotonic() + _REPEAT_SECONDS
            self._recipes[key] = recipe
            self._scopes.add(recipe.scope)
            self._start()

    def remove(self, keys: Iterable[str | Id]) -> None:
        if self._recipes:
            for key in keys:
                self._recipes.pop(Id.from_name(key), None)

    def pause(self) -> None:
        """Waits until the kernel has ended the thread."""
        with self.lock:
            self._is_paused = True
            if self._thread is None:
                return
            task = f"/proc/self/task/{self._thread.native_id}"
            os.write(self._wakeup[1], b"+")
        end = time.monotonic() + _FORK_SECONDS
        while os.path.exists(task) and time.monotonic() < end:
            time.sleep(_FORK_PAUSE_SECONDS)

    def resume(self) -> None:
        with self.lock:
            self._is_paused = False
            if self._recipes or self._connections:
                self._start()

    def abandon(self) -> None:
        """Closes a forked child's copies of the subscriptions."""
        for subscription in self._subscriptions.values():
            subscription.close()
        self.stores.difference_update(map(weakref.ref, self._connections.values()))

    def _start(self) -> None:
        if self._thread is None:
            thread = threading.Thread(target=self._run, name="objd-losses", daemon=True)
            self._wakeup = os.pipe()
            thread.start()
            self._thread = thread

    def _end_thread(self) -> None:
        for descriptor in self._wakeup:
            os.close(descriptor)
        self._thread = None

    def _run(self) -> None:
        """Reads the events at least once, so that many forks do not starve the rebuilds."""
        while self._update_subscriptions():
            by_descriptor = {each.fileno(): place for place, each in self._subscriptions.items()}
            poll = select.poll()
            for descriptor in (*by_descriptor, self._wakeup[0]):
                poll.register(descriptor, select.POLLIN)
            for descriptor, _ in poll.poll(_RECONNECT_SECONDS * 1000):
                if descriptor == self._wakeup[0]:
                    os.read(descriptor, 1)
                else:
                    self._read_events(by_descriptor[descriptor])
            with self.lock:
                if self._is_paused:
                    return self._end_thread()

    def _update_subscriptions(self) -> bool:
        """Returns False when the thread has nothing left to do."""
        with self.lock:
            stores = {store.socket: type(store) for each in self.stores.copy()
                      if (store := each()) is not None and not store.closed
                      and store not in self._connections.values()}
            if not stores or not self._recipes:
                self._recipes.clear()
                self._scopes.clear()
                stores = {}
            for path in self._connections.keys() - stores.keys():
                self._disconnect(path)
            if not stores:
                self._end_thread()
                return False
            scopes = self._scopes.copy()
        for path, kind in stores.items():
            try:
                if path not in self._connections:
                    self._connections[path] = kind(path)
                for scope in scopes:
                    if (path, scope) not in self._subscriptions:
                        self._subscriptions[path, scope] = self._connections[path].losses(scope)
            except Error:
                self._disconnect(path)
        return True

    def _disconnect(self, path: str | None) -> None:
        for place in [place for place in self._subscriptions if place[0] == path]:
            self._subscriptions.pop(place).close()
        if (connection := self._connections.pop(path, None)) is not None:
            connection.close()

    def _read_events(self, place: tuple[str | None, str]) -> None:
        try:
            while place in self._subscriptions and (loss := self._subscriptions[place].read()):
                recipe = self._recipes.get(Id.from_name(loss.key))
                if recipe is not None and time.monotonic() >= recipe.quiet_until:
                    recipe.quiet_until = float("inf")
                    self._threads_left.acquire()
                    threading.Thread(target=self._rebuild, args=(recipe, place[0]),
                                     name="objd-rebuild", daemon=True).start()
        except Error:
            self._disconnect(place[0])

    def _rebuild(self, recipe: Recipe, path: str | None) -> None:
        try:
            value = recipe.function()
            if self._recipes.get(Id.from_name(recipe.key)) is recipe:
                self._put(recipe, value, path)
        except Exception:
            _log.exception("the lost object %r could not be rebuilt", recipe.key)
        finally:
            recipe.quiet_until = time.monotonic() + _REPEAT_SECONDS
            self._threads_left.release()

    def _put(self, recipe: Recipe, value: object, path: str | None) -> None:
        connections = self._connections.copy()
        store = connections.get(path) or next(iter(connections.values()), None)
        if store is None:
            raise UnavailableError("no daemon of this process is running", recipe.key)
        options: dict[str, Any] = {**recipe.options, "scope": recipe.scope, "timeout": _PUT_SECONDS}
        options["rebuild"] = recipe.function
        _scopes.follow_rebuild(store.socket, recipe.scope)
        # The put uses a new store, so that the process does not stay a member of the scope.
        writer = type(store)(store.socket)
        with contextlib.closing(writer), contextlib.suppress(ExistsError):
            if (options["replicas"] or 1) > 1:
                try:
                    brief: dict[str, Any] = {**options, "timeout": _NODES_SECONDS}
                    return writer.put(recipe.key, value, **brief)
                except UnavailableError as error:
                    _log.warning("the lost object is rebuilt with one copy: %s", error)
                    options["replicas"] = 1
                except (TimeoutError, MemoryError) as error:
                    _log.debug("the rebuild needs more time: %s", error)
            writer.put(recipe.key, value, **options)


_rebuilder = _Rebuilder()


def _start_afresh() -> None:
    """Runs in a forked child, which must not rebuild its parent's objects."""
    global _rebuilder
    _rebuilder.abandon()
    stores, _rebuilder = _rebuilder.stores, _Rebuilder()
    _rebuilder.stores = stores


os.register_at_fork(before=lambda: _rebuilder.pause(), after_in_parent=lambda: _rebuilder.resume(),
                    after_in_child=_start_afresh)


def register(store: _Store) -> None:
    """Takes no lock, which Ctrl-C could leave held in Python 3.14: checkpoints open many stores."""
    _rebuilder.stores.add(weakref.ref(store, _rebuilder.stores.discard))


def remember(recipe: Recipe) -> None:
    _rebuilder.add(recipe)


def forget(key: str | Id) -> None:
    _rebuilder.remove((key,))


def forget_all(keys: Iterable[str | Id]) -> None:
    _rebuilder.remove(keys)
