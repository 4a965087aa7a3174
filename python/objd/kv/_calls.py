# SPDX-License-Identifier: Apache-2.0
"""The calls of a prefix cache, as coroutines of its event loop.

The loop runs the lookups. Threads make the blocking reads, which can go straight to a page's
holder, and copy the pages of writes, so that neither delays a lookup. While a slow holder keeps all
reading threads, the loop makes further reads through the daemon.
"""
import asyncio
import concurrent.futures
import contextlib
import dataclasses
import itertools
import sys
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from objd._calls import _writes
from objd._calls._batches import Deadline
from objd._core import Id, Pin
from objd._errors import DisconnectedError, Error, ExistsError, NotFoundError, UnavailableError
from objd._reads._lookup import Presence
from objd._reads._ranges import Read, run
from objd.kv import _dtypes
from objd.kv._holds import Holds
from objd.kv._link import Link, Session
from objd.kv._transfers import OnDevice, Outcomes, Transfer, judge

_READERS = 8
_DEVICE_READERS = 4  # each has two staging buffers
_HELD_SHARE = 4  # of the node's memory, unless the cache has `hold_bytes`
_SLOW_BYTES_PER_SECOND = 100e6
_READ_OPTIONS: dict[str, Any] = {"miss_fast": True, "return_exceptions": True}


@dataclasses.dataclass
class Call:
    names: list[str]
    pages: Transfer
    labels: list[bytes]
    held: dict[int, Pin]
    outcomes: Outcomes = dataclasses.field(default_factory=dict)  # a page without one is a miss
    session: Session | None = None
    stored_bytes: int = 0
    watchdog: asyncio.TimerHandle | None = None


Step = Callable[[Call], Awaitable[None]]


def _left(deadline: Deadline) -> float:
    """A call of many batches ends with the first one after its time."""
    if (seconds := deadline.left()) == 0:
        raise TimeoutError("the pages took longer than `timeout`")
    return seconds


def _existence(found: Presence) -> bool | Exception:
    return TimeoutError("the directory does not answer") if found.exists is None else found.exists


def _encode(name: Id, page: tuple[Any, bytes]) -> tuple[list[Any], bytes]:
    """Takes the parts and the label of a page."""
    return _writes.concatenate(name, page[0])[0], page[1]


class Calls:
    def __init__(self, socket: str | None, timeout: float, lookup_timeout: float,
                 hold_bytes: int | None) -> None:
        self.link = Link(socket, lookup_timeout / 2)
        self.holds = Holds()
        self._timeout = timeout
        self._lookup_timeout = lookup_timeout
        self._hold_bytes = hold_bytes
        self._readers = concurrent.futures.ThreadPoolExecutor(_READERS, "objd kv reads")
        self._idle_readers = _READERS
        self._uploaders = concurrent.futures.ThreadPoolExecutor(_DEVICE_READERS, "objd kv uploads")
        self._copier = concurrent.futures.ThreadPoolExecutor(2, "objd kv held")  # never waits
        self._writer = concurrent.futures.ThreadPoolExecutor(1, "objd kv writes")
        # Its calls wait for other holders, which must not hold up plain writes.
        self._replacer = concurrent.futures.ThreadPoolExecutor(1, "objd kv replaces")

    def close(self) -> None:
        """REQUIRES: no call is running."""
        for threads in self._readers, self._uploaders, self._copier, self._writer, self._replacer:
            threads.shutdown()
        self.holds.release_all()
        self.link.close()

    async def run(self, step: Step, call: Call) -> Exception | None:
        """Returns the first error."""
        self._watch_later(call, asyncio.get_running_loop().time() + self._timeout)
        errors: list[Exception] = []
        try:
            await step(call)
        except Exception as error:
            errors.append(error.with_traceback(None))
        if call.watchdog is not None:
            call.watchdog.cancel()
        call.held.clear()
        errors += [each for each in call.outcomes.values() if isinstance(each, Exception)]
        if call.session is not None and any(isinstance(each, DisconnectedError) for each in errors):
            self.link.drop(call.session)
        return errors[0] if errors else None

    async def exists(self, call: Call) -> None:
        session = call.session = await self.link.session(self._lookup_timeout)
        call.outcomes.update(enumerate(map(_existence, await self._look_up(session, call.names))))

    async def hold(self, hold: object, call: Call) -> None:
        session = call.session = await self.link.session(self._lookup_timeout)
        found = await self._look_up(session, call.names)
        sizes = [each.size for each in itertools.takewhile(lambda each: each.exists, found)]
        count = self.holds.reserve(hold, list(zip(call.names, sizes)),
                                   self._hold_bytes or session.capacity_bytes // _HELD_SHARE)
        seconds = min(self._lookup_timeout + sum(sizes[:count]) / _SLOW_BYTES_PER_SECOND,
                      self._timeout)
        fetched: list[Pin] = []
        try:
            get = session.store.aio._pin_some(tuple(call.names[:count]), seconds, True, (Error,))
            for each in await asyncio.wait_for(get, seconds + self._lookup_timeout):
                if isinstance(each, Exception):
                    call.outcomes[len(fetched)] = not isinstance(each, NotFoundError) and each
                    break
                fetched.append(each)
        finally:
            call.outcomes.update(dict.fromkeys(range(self.holds.settle(hold, fetched)), True))

    async def read(self, call: Call) -> None:
        names = dict(enumerate(call.names))
        if call.held:
            await self._read_held(call, {index: names.pop(index) for index in call.held})
        if not names:
            return
        session = call.session = await self.link.session(self._timeout)
        versions: dict[str, int] = {}
        if typed := [index for index in names if call.labels[index]]:
            found = dict(zip(typed, await self._look_up(session, (names[n] for n in typed))))
            for index, fits in (await self._compare(session, call, found)).items():
                if fits is True:  # a write of another dtype may replace the page meanwhile
                    versions[names[index]] = found[index].version
                else:
                    call.outcomes[index] = fits
                    del names[index]
        if names:
            await self._read_stored(session, call, names, versions)

    async def write(self, call: Call) -> None:
        session = call.session = await self.link.session(self._timeout)
        # Of a repeated key, the first page is stored.
        first = {name: index for index, name in reversed(list(enumerate(call.names)))}
        indices = sorted(first.values())
        # The puts themselves tell which pages other nodes have, so the directory is asked first
        # only to save copies from a device. This node's answer shows that objd is not frozen.
        found = dict(zip(indices, await self._look_up(session, (call.names[n] for n in indices),
                                                      is_local=not call.pages.streams.devices)))
        await self._put(session, call, [n for n in found if not found[n].exists], replace=False)
        # A page that exists may have another size or dtype.
        if taken := [n for n, each in call.outcomes.items() if isinstance(each, ExistsError)]:
            found.update(zip(taken, await self._look_up(session, (call.names[n] for n in taken))))
        stored = {n: each for n, each in found.items() if each.exists}
        fits = {n: each is True for n, each in (await self._compare(session, call, stored)).items()}
        call.outcomes.update(dict.fromkeys(taken, True) | fits)
        await self._put(session, call, [n for n in fits if not fits[n]], replace=True)
        for index, name in enumerate(call.names):
            call.outcomes[index] = call.outcomes.get(first[name], False)

    async def delete(self, call: Call) -> None:
        session = call.session = await self.link.session(self._timeout)
        errors = await session.store.aio.delete_many(call.names, return_exceptions=True)
        call.outcomes.update(enumerate(error or True for error in errors))

    async def clear(self, call: Call) -> None:
        session = call.session = await self.link.session(self._timeout)
        await asyncio.wrap_future(self._replacer.submit(session.store.delete_prefix, call.names[0]))
        call.outcomes[0] = True

    def _watch_later(self, call: Call, end: float) -> None:
        call.watchdog = asyncio.get_running_loop().call_later(self._lookup_timeout / 3,
                                                              self._watch, call, end)

    def _watch(self, call: Call, end: float) -> None:
        """Probes the daemon while the call runs. After `end`, its silence ends the call."""
        self.link.probe()
        if call.session is not None and asyncio.get_running_loop().time() >= end:
            self.link.abandon_if_silent(call.session)
        self._watch_later(call, end)

    async def _look_up(self, session: Session, names: Iterable[str],
                       is_local: bool = False) -> list[Presence]:
        """Has its own timeout, because libobj would wait 10 s longer for a stopped daemon."""
        lookup = session.store.aio.lookup(names, 0 if is_local else self._lookup_timeout,
                                          miss_fast=True)
        return await asyncio.wait_for(lookup, 2 * self._lookup_timeout)

    async def _compare(self, session: Session, call: Call, found: dict[int, Presence]) -> Outcomes:
        """Tells which of these puts have the size and the dtypes of their pages."""
        outcomes: Outcomes = {}
        for index, each in found.items():
            outcomes[index] = (judge(call.names[index], call.pages.sizes[index], [each.size])
                               if each.exists else _existence(each))
        labelled = [index for index, each in found.items()
                    if outcomes[index] is True and call.labels[index] and each.metadata_size]
        if labelled:
            read = Read(self._timeout, if_exists=True, clip=False, in_metadata=True,
                        if_version=[found[index].version for index in labelled], **_READ_OPTIONS)
            labels = await session.store.aio._read(read.as_bytes(
                (call.names[index], 0, found[index].metadata_size) for index in labelled))
            for index, label in zip(labelled, labels):
                outcomes[index] = (not isinstance(label, NotFoundError) and label
                                   if isinstance(label, Exception)
                                   else _dtypes.judge(call.names[index], label, call.labels[index]))
        return outcomes

    async def _read_held(self, call: Call, names: dict[int, str]) -> None:
        fitting = {}
        for index, name in names.items():
            pin = call.held[index]
            fits = judge(name, call.pages.sizes[index], [pin.view().nbytes])
            if fits is True:
                fits = _dtypes.judge(name, pin.metadata(sys.maxsize), call.labels[index])
            if fits is True:
                fitting[index] = pin.view()
            else:
                call.outcomes[index] = fits
        try:
            await asyncio.wrap_future(
                self._copier.submit(call.pages.streams.run, call.pages.fill, fitting))
            call.outcomes.update(dict.fromkeys(fitting, True))
        finally:
            fitting.clear()  # the copier may keep its last job, and so the pins

    async def _read_stored(self, session: Session, call: Call, names: dict[int, str],
                           versions: dict[str, int]) -> None:
        reads, deadline = call.pages.reads(session, names, call.outcomes), Deadline(self._timeout)

        def options(ranges: list[Any]) -> dict[str, Any]:
            wanted = [versions.get(name) for name, _, _ in ranges] if versions else None
            return {"if_version": wanted, **_READ_OPTIONS}

        def read(ranges: list[Any], seconds: float) -> list[Any]:
            if not isinstance(call.pages, OnDevice):
                return session.store.read_ranges_into(ranges, seconds, **options(ranges))
            staged = Read(seconds, if_exists=True, clip=False, is_staged=True, **options(ranges))
            return run(session.store, staged.into(ranges))

        def fill() -> None:
            with contextlib.closing(reads), contextlib.suppress(StopIteration):
                ranges = next(reads)
                while True:
                    ranges = reads.send(read(ranges, _left(deadline)))

        if call.pages.streams.devices:  # the loop must not wait for a device
            await asyncio.wrap_future(self._uploaders.submit(call.pages.streams.run, fill))
            return
        if self._idle_readers == 0:
            with contextlib.closing(reads), contextlib.suppress(StopIteration):
                ranges = next(reads)
                while True:
                    ranges = reads.send(await session.store.aio.read_ranges_into(
                        ranges, _left(deadline), **options(ranges)))
            return
        self._idle_readers -= 1
        try:
            await asyncio.wrap_future(self._readers.submit(fill))
        finally:
            self._idle_readers += 1

    async def _put(self, session: Session, call: Call, indices: list[int], replace: bool) -> None:
        def put() -> None:
            for batch in sources:
                # With a scope from $OBJD_SCOPE, the pages would end with the job.
                puts = _writes.puts(
                    {call.names[n]: (parts, call.labels[n]) for n, parts in batch.items()}, _encode,
                    _left(deadline), cache=True, scope="", replace=replace, miss_fast=True)
                errors = session.store._write(puts, return_exceptions=True)
                for index, error in zip(batch, errors):
                    # Without a leader, or beside a failed node, a page is just not saved.
                    is_skipped = isinstance(error, UnavailableError)
                    call.outcomes[index] = False if is_skipped else error or True
                    call.stored_bytes += 0 if error else call.pages.sizes[index]

        def put_and_close() -> None:
            with contextlib.closing(sources):  # it waits for the copies, within the run()
                put()

        sources, deadline = call.pages.sources(indices), Deadline(self._timeout)
        if indices:
            thread = self._replacer if replace else self._writer
            await asyncio.wrap_future(
                thread.submit(call.pages.streams.run, put_and_close, is_save=True))
