# SPDX-License-Identifier: Apache-2.0
"""Lets asyncio tasks wait for calls, by the completion descriptor of each session.

All loops that wait for calls of one session read its descriptor. The loop that wakes first collects
the calls of all of them, and passes those of the others on.
"""
import contextlib
import copy
import os
import threading
import weakref
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, TypeVar

from objd import _core, _errors, _garbage, _threads
from objd._core import Call, Client

if TYPE_CHECKING:
    import concurrent.futures
    from asyncio import AbstractEventLoop, Future, Lock, TimerHandle

_Result = TypeVar("_Result")

# A cancelled task waits this long for objd to confirm, because its loop may end with the task.
_CANCEL_SECONDS = 0.1
_SLICE_SECONDS = 0.1


class _Group:
    """The calls that one task waits for. Only the thread of its loop uses it."""

    def __init__(self, client: Client, loop: "AbstractEventLoop", wanted: int) -> None:
        self.client = client
        self.loop = loop
        self.pending: dict[Call, _Reader] = {}
        self.wanted = wanted  # successes that are still missing
        self._waker: Future[None] | None = None
        self._ended: Future[None] | None = None
        self._timer: TimerHandle | None = None

    def on_end(self, call: Call) -> None:
        self.pending.pop(call, None)
        self.wanted -= call.status == _errors.OK
        if self.wanted == 0 or not self.pending:
            self.wake()
        if self._ended is not None and not self.pending:
            self._ended.set_result(None)

    def wake(self) -> None:
        if self._waker is not None and not self._waker.done():
            self._waker.set_result(None)

    def sleep(self) -> "Future[None]":
        self._waker = self.loop.create_future()
        return self._waker

    def sleep_until_ended(self) -> "Future[None]":
        """Unlike with sleep(), only the end of the last call wakes the task."""
        self._ended = self.loop.create_future()
        return self._ended

    async def sleep_and_collect(self) -> None:
        """Like sleep(), and collects garbage if the calls may be waiting for room."""
        first = next(iter(self.pending))
        if first.needs_room:
            self._timer = self.loop.call_later(_SLICE_SECONDS, self._collect, 1, first.is_put)
        try:
            await self.sleep()
        finally:
            if self._timer is not None:
                self._timer.cancel()

    def _collect(self, slices: int, is_put: bool) -> None:
        _garbage.collect_in_wait(slices, is_put or _core.has_pins())
        self._timer = self.loop.call_later(slices * _SLICE_SECONDS, self._collect, 2 * slices,
                                           is_put)


class _Reader:
    """Collects the calls of one session. The loops that read its descriptor keep it alive."""

    def __init__(self, session: object) -> None:
        self._session = session
        self._descriptor = _core.completion_descriptor(session)
        self._pid = os.getpid()
        self._lock = threading.RLock()  # a call that is being collected must not be cancelled
        self._groups: dict[Call, _Group] = {}
        self._counts: dict[AbstractEventLoop, int] = {}  # each loop's thread changes only its own

    def watch(self, call: Call, group: _Group) -> None:
        if group.loop not in self._counts:
            group.loop.add_reader(self._descriptor, self._collect, group.loop)
        self._counts[group.loop] = self._counts.get(group.loop, 0) + 1
        self._groups[call] = group
        group.pending[call] = self
        _core.watch_call(self._session, call)

    def cancel(self, call: Call) -> None:
        if os.getpid() == self._pid:  # a forked child may have inherited the lock while it was held
            with self._lock:
                _core.cancel_call(self._session, call)

    def interrupt(self, client: Client) -> None:
        """Cancels the calls of one store, and wakes their tasks."""
        for call, group in self._groups.copy().items():
            if group.client is client:
                self.cancel(call)
                _call_soon(group.loop, group.wake)

    def _collect(self, loop: "AbstractEventLoop") -> None:
        with self._lock:
            ended = _core.collect_calls(self._session)
        for call in ended:
            group = self._groups.pop(call, None)
            if group is None:
                continue  # its loop was closed
            if group.loop is loop:
                self._deliver(call, group)
            else:
                _call_soon(group.loop, self._deliver, call, group)

    def _deliver(self, call: Call, group: _Group) -> None:
        self._counts[group.loop] -= 1
        if self._counts[group.loop] == 0:
            del self._counts[group.loop]
            group.loop.remove_reader(self._descriptor)
        group.on_end(call)


def _call_soon(loop: "AbstractEventLoop", function: Callable[..., None],
               *arguments: object) -> None:
    with contextlib.suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(function, *arguments)


# Stores may share a session, so these belong to the process.
_readers_lock = threading.RLock()
_readers: "weakref.WeakValueDictionary[object, _Reader]" = weakref.WeakValueDictionary()
_connecting = weakref.WeakKeyDictionary[Client, "concurrent.futures.Future[None]"]()
_connect_waits: set[_Group] = set()
_turns: "weakref.WeakValueDictionary[object, Lock]" = weakref.WeakValueDictionary()


def _forget_parents_readers() -> None:
    global _readers_lock, _readers
    _readers_lock, _readers = threading.RLock(), weakref.WeakValueDictionary()
    _connecting.clear()
    _connect_waits.clear()


os.register_at_fork(after_in_child=_forget_parents_readers)


async def run(client: Client, calls: Iterable[Call], wanted: int = 1,
              fills_memory: bool = False) -> None:
    """Returns when `wanted` calls have succeeded or all have ended, and cancels the rest.

    With `fills_memory` the calls write to memory of the caller's, so an exception also waits for
    their end. A put needs no such wait: libobj seals no copy that it ends after the cancel.
    """
    import asyncio  # slow to import, but the caller has already imported it

    if not client._is_connected():
        await connect(client)
    group = _Group(client, asyncio.get_running_loop(), wanted)
    started = []
    try:
        for call in calls:
            session = _core.start_call(client, call) or await _start_in_new_session(client, call)
            started.append(call)
            if call.is_done:
                group.on_end(call)
            else:
                _reader_of(session).watch(call, group)
        client._check_open()  # another thread may have closed the store meanwhile
        if group.pending and group.wanted > 0:
            await group.sleep_and_collect()
            client._check_open()
    except BaseException as error:
        _cancel_pending(group)
        for call in started:
            call.take_results()  # a stored traceback must not hold pins
        if fills_memory and not isinstance(error, GeneratorExit):  # or else the loop has ended
            if group.pending:
                await to_end(group.sleep_until_ended())
        elif group.pending and isinstance(error, asyncio.CancelledError):
            await asyncio.wait([group.sleep()], timeout=_CANCEL_SECONDS)
        raise
    _cancel_pending(group)


async def to_end(future: "Future[_Result]") -> _Result:
    """Returns the future's result. A task that is cancelled, however often, first waits for it."""
    import asyncio  # slow to import, but the caller has already imported it

    try:
        return await asyncio.shield(future)
    except asyncio.CancelledError:
        while not future.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait([future])
        raise
    finally:
        del future  # a cycle with the exception would hold pins


async def _start_in_new_session(client: Client, call: Call) -> object:
    """Tasks take turns, or each new session would wake all of them and have room for a few."""
    import asyncio  # slow to import, but the caller has already imported it

    if call.needs_session:
        await _unless_closed(client, in_thread(lambda: call.open_session(client), "objd connect"))
        return _core.start_call(client, call)
    attempt = _connecting.get(client)
    earlier = attempt if attempt is not None and attempt.done() else None
    async with _turns.setdefault((asyncio.get_running_loop(), client), asyncio.Lock()):
        while not (client._is_connected() and (session := _core.start_call(client, call))):
            if (attempt := _connecting.get(client)) and attempt is not earlier and attempt.done():
                client._check_open()
                _check(attempt)  # or each task in turn would wait for a silent daemon
            await connect(client)
        return session


async def connect(client: Client) -> None:
    """Connecting can take seconds, so one thread does it for all tasks of a store."""
    client._check_open()
    with _readers_lock:
        attempt = _connecting.get(client)
        if attempt is None or attempt.done():
            attempt = _connecting[client] = in_thread(client._reconnect, "objd connect")
    await _unless_closed(client, attempt)


async def _unless_closed(client: Client, attempt: "concurrent.futures.Future[None]") -> None:
    import asyncio  # slow to import, but the caller has already imported it

    def wake(_: object) -> None:
        if (waiting := reference()) is not None:
            _call_soon(waiting.loop, waiting.wake)

    group = _Group(client, asyncio.get_running_loop(), 0)
    reference = weakref.ref(group)  # `attempt` must not keep the store alive
    _connect_waits.add(group)
    try:
        client._check_open()
        attempt.add_done_callback(wake)
        await group.sleep()
    finally:
        _connect_waits.discard(group)
    client._check_open()
    _check(attempt)


def _check(attempt: "concurrent.futures.Future[None]") -> None:
    if (error := attempt.exception()) is not None:
        raise copy.copy(error)  # the original would collect the frames of all tasks


def in_thread(call: Callable[[], object], name: str) -> "concurrent.futures.Future[None]":
    """Unlike that of an executor, the thread holds up neither the end of a loop nor the exit."""
    import concurrent.futures

    def run_call() -> None:
        try:
            call()
            future.set_result(None)
        except Exception as error:
            future.set_exception(error.with_traceback(None))

    future = concurrent.futures.Future[None]()
    future.set_running_or_notify_cancel()
    try:
        _threads.start_daemon(run_call, name)
    except RuntimeError as error:
        future.set_exception(error.with_traceback(None))
    return future


def interrupt(client: Client) -> None:
    with _readers_lock:
        readers = list(_readers.values())
    for reader in readers:
        reader.interrupt(client)
    for group in _connect_waits.copy():
        if group.client is client:
            _call_soon(group.loop, group.wake)


def _reader_of(session: object) -> _Reader:
    with _readers_lock:
        reader = _readers.get(session)
        if reader is None:
            reader = _readers[session] = _Reader(session)
        return reader


def _cancel_pending(group: _Group) -> None:
    for call, reader in group.pending.items():
        reader.cancel(call)
