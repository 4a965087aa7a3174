# SPDX-License-Identifier: Apache-2.0
"""The connection of a prefix cache. After a restart it reconnects and registers memory again."""
import asyncio
import concurrent.futures
import ctypes
import logging
import os
import time
from typing import Any

from objd import _reports
from objd._calls import _awaiting
from objd._errors import Error, TimedOutError
from objd._losses import Losses
from objd._store import Store, connect_alone

_MFD_CLOEXEC = 1

_log = logging.getLogger("objd")


def _address(memory: memoryview) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(memory))


def memory_file() -> int:
    """conda's builds of Python lack os.memfd_create()."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(b"objd-kv", _MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


class Pool:
    """An engine's shared mapping of a file. It keeps both open."""

    def __init__(self, descriptor: int, memory: Any) -> None:
        self.memory = memoryview(memory).cast("B")
        if self.memory.readonly or not self.memory or not self._maps(descriptor):
            raise ValueError("the memory is not a shared, writable mapping of the file's start")
        self.start = _address(self.memory)
        self.file = open(os.dup(descriptor), "rb", buffering=0)

    def _maps(self, descriptor: int) -> bool:
        """Reads into any other memory would succeed, and the engine would not see their bytes."""
        if os.fstat(descriptor).st_size < len(self.memory):
            return False
        before = os.pread(descriptor, 1, 0)[0]
        if before != self.memory[0]:
            return False
        self.memory[0] = before ^ 1
        try:
            return os.pread(descriptor, 1, 0)[0] != before
        finally:
            self.memory[0] = before


class Session:
    """A store, and its own mappings of the pools that objd has accepted."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.capacity_bytes = _reports.Node(store).capacity_bytes
        self._registered: list[tuple[int, memoryview]] = []
        self._watch: Losses | None = None

    def has_ended(self) -> bool:
        """Returns whether the daemon has ended. libobj would reconnect without the pools."""
        try:
            if self._watch is not None:
                self._watch.read()
        except Error:
            return True
        return False

    def __del__(self) -> None:
        if self._watch is not None:
            self._watch.close()

    def register(self, pool: Pool) -> None:
        try:
            if self._watch is None:  # no object has this scope, so the only event is the end
                self._watch = self.store.losses("objd-kv-watch")
            self._registered.append((pool.start, self.store.register(pool.file, len(pool.memory))))
        except Exception as error:
            _log.warning("reads into %d bytes of the prefix cache's memory take a copy, because "
                         "they are not registered: %s", len(pool.memory), str(error))

    def destination(self, part: memoryview) -> memoryview:
        """Returns the same memory at the address that objd knows, if it has one."""
        if self._registered and part.nbytes:
            address = _address(part)
            for start, view in self._registered:
                if start <= address <= start + len(view) - part.nbytes:
                    return view[address - start:address - start + part.nbytes]
        return part


class Link:
    """Connecting and registering block, so a thread of their own does them, one at a time.

    The daemon counts as *silent* from `patience` seconds after a probe until one is answered.
    """

    def __init__(self, socket: str | None, patience: float) -> None:
        self._patience = patience
        self._probe: concurrent.futures.Future[None] | None = None
        self._asked_at: float | None = None  # when the first unanswered probe began
        self._socket = socket
        self._pools: list[Pool] = []
        self._session: Session | None = None
        self._thread = concurrent.futures.ThreadPoolExecutor(1, "objd kv link")
        self._opening = self._thread.submit(self._open_first)

    async def session(self, timeout: float) -> Session:
        """Raises at once while the daemon is silent."""
        if self._is_silent():
            self.probe()
            raise TimedOutError("objd does not answer (stopped or overloaded?)")
        if self._session is not None and self._session.has_ended():
            self._session = None
        if self._session is None and self._opening.done():
            self._opening = self._thread.submit(self._open)
        if self._session is None:
            opening = asyncio.shield(asyncio.wrap_future(self._opening))
            failure = await asyncio.wait_for(opening, timeout)
        if self._session is None:
            raise ConnectionError(failure)
        return self._session

    def probe(self) -> None:
        """Asks the daemon for a sign of life, since a slow call may also wait for another node."""
        if self._probe is None or self._probe.done():
            self._asked_at = self._asked_at or time.monotonic()
            self._probe = _awaiting.in_thread(self._ask, "objd kv probe")

    def drop(self, session: Session) -> None:
        """The session ends with its last call. Closing it would cancel calls that still write."""
        if self._session is session:
            self._session = None

    def abandon_if_silent(self, session: Session) -> None:
        """Ends the session's calls, for which libobj would wait 10 s beyond their timeout.

        A session with pools goes on, since objd may still write to them.
        """
        if self._is_silent() and not self._pools:
            self.drop(session)
            session.store.close()

    def add(self, pool: Pool) -> None:
        self._thread.submit(self._add, pool).result()

    def close(self) -> None:
        """REQUIRES: no call is running."""
        self._thread.shutdown()
        if self._session is not None:
            self._session.store.close()
        self._session = None
        while self._pools:
            self._pools.pop().file.close()

    def _is_silent(self) -> bool:
        asked_at = self._asked_at
        return asked_at is not None and time.monotonic() - asked_at >= self._patience

    def _ask(self) -> None:
        began, session = time.monotonic(), self._session
        try:
            _reports.Node(connect_alone(self._socket) if session is None else session.store)
        except Error:
            if time.monotonic() - began >= self._patience:
                return
        self._asked_at = None  # calls on a dead daemon miss at once by themselves

    def _open_first(self) -> str:
        failure = self._open()
        if self._session is None:
            _log.warning("the prefix cache misses until it finds its daemon: %s", failure)
        return failure

    def _open(self) -> str:
        """Connects, and returns the error message for a caller that still finds no session.

        Calls may run before the pools are registered. Their reads then cost a copy.
        """
        try:
            session = Session(connect_alone(self._socket))
        except Exception as error:
            return str(error)
        self._session = session
        for pool in self._pools:
            self._thread.submit(session.register, pool)
        return "objd is gone"

    def _add(self, pool: Pool) -> None:
        self._pools.append(pool)
        if (session := self._session) is not None:
            session.register(pool)
