# SPDX-License-Identifier: Apache-2.0
"""The calls of a store as coroutines."""
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable
from types import EllipsisType
from typing import Any, TypeVar, cast

from objd import _core, _errors, _reports
from objd._calls import _awaiting, _batches, _parts, _steps, _updates, _writes
from objd._core import Client, Id, Pin, Ticket
from objd._device import _devices
from objd._reads import _listing, _lookup, _ranges
from objd._reads._value_reads import ValueRead
from objd._values import _encoding, _filling

_Key = TypeVar("_Key", bound=str | Id)
_GetKey = str | Id | Ticket
_Timeout = float | None | EllipsisType


class AsyncStore:
    """The calls of a Store for asyncio; `store.aio` is one.

    Arguments, results and exceptions are those of the store's calls. Cancelling a task cancels its
    request, and the task ends when nothing can write to its buffers any more. Any loop in any
    thread may use it, beside the store's blocking calls.
    """

    def __init__(self, store: Client) -> None:
        self._store = store

    async def get(self, key: _GetKey, *positional: _Timeout, timeout: _Timeout = ...,
                  if_exists: bool = False, default: object = ..., writable: bool = False,
                  copy: bool = False, device: Any = None) -> Any:
        """Like Store.get(). It unpickles."""
        if positional:
            timeout = _batches.timeout_of_get(positional, timeout)
        values = await self.get_many((key,), timeout, if_exists=if_exists, default=default,
                                     writable=writable, copy=copy, device=device)
        return values[0]

    async def get_versioned(self, key: _GetKey, timeout: _Timeout = ..., *, if_exists: bool = False,
                            default: object = ..., writable: bool = False,
                            copy: bool = False, device: Any = None) -> tuple[Any, int]:
        """Like Store.get_versioned(). It unpickles."""
        pin, = await self._pin_some((key,), timeout, if_exists, _batches.tolerated(default, False))
        if not isinstance(pin, Pin):
            return default, 0
        try:
            call = _core.VersionCall(pin)
            await _awaiting.run(self._store, [call])
            if call.status != _errors.OK:
                raise _errors.from_status(call.status, call.message, key)
            return await self._decode(pin, writable, copy, device), call.version
        finally:
            del pin  # a stored traceback must not hold pins

    async def get_newer(self, key: str | Id, after: int = 0, timeout: float | None = None, *,
                        writable: bool = False, copy: bool = False,
                        device: Any = None) -> tuple[Any, int]:
        """Like Store.get_newer(). It unpickles."""
        self._store._check_open()
        call = _core.NewerCall(key, after, timeout)
        await _awaiting.run(self._store, [call])
        if call.status != _errors.OK:
            raise _errors.from_status(call.status, call.message, key)
        return await self._decode(call.take_results()[0], writable, copy, device), call.version

    async def update(self, key: str | Id, function: Callable[[Any], Any], default: object = ..., *,
                     timeout: float | None = 60.0, **options: Any) -> Any:
        """Like Store.update(). `function` may be a coroutine function."""
        import asyncio  # slow to import, but the caller has already imported it

        attempts = _updates.Attempts(key, timeout)
        while True:
            value, version = await self.get_versioned(key, attempts.seconds(), if_exists=True,
                                                      default=default)
            value = function(value)
            if isinstance(value, Awaitable):
                value = await value
            try:
                await self.put(key, value, timeout=attempts.seconds(), if_version=version,
                               **options)
                return value
            except _errors.ExistsError as conflict:
                await asyncio.sleep(attempts.pause_after(conflict))

    async def get_buffer(self, key: _GetKey, timeout: _Timeout = ..., *,
                         if_exists: bool = False) -> memoryview:
        """Like Store.get_buffer()."""
        return (await self._pin_all((key,), timeout, if_exists))[0].view()

    async def get_many(self, keys: Iterable[_GetKey], timeout: _Timeout = ..., *,
                       if_exists: bool = False, default: object = ..., writable: bool = False,
                       copy: bool = False, return_exceptions: bool = False,
                       device: Any = None) -> list[Any]:
        """Like Store.get_many(). It unpickles."""
        kinds = _batches.tolerated(default, return_exceptions)
        keys, terms = _batches.several(keys), _parts.terms_of(timeout, if_exists)
        if copy and len(keys) > 1:
            return await _parts.Copies(self, keys, terms, kinds, default, device).get()
        return await self._values_of(await _parts.pins(self, keys, terms, kinds), default, writable,
                                     copy, device)

    async def get_into(self, key: str | Id, target: Any, timeout: _Timeout = ..., *,
                       if_exists: bool = False) -> int:
        """Like Store.get_into(). Do not use the target until it has ended."""
        if not _filling.takes_value(target):
            sizes: list[int] = await self.read_ranges_into([(key, 0, target)], timeout,
                                                           if_exists=if_exists, clip=True)
            _filling.check_fit(key, sizes[0], target)
            return sizes[0]
        read, sizes = ValueRead(key, target, timeout), []
        streams = _filling.streams_of(target)
        if read.is_large_array():
            [found] = await self.lookup([key], read.seconds(), miss_fast=True)
            sizes = await self._read(read.in_place(found))
        while not sizes:
            try:
                [pin] = await self._pin_all((key,), read.timeout(), if_exists)
                if not streams.devices:
                    return _filling.fill(target, pin)
                sizes = await self._read(_steps.on_devices(streams, _filling.fill, target, pin))
            except _errors.TooLargeError as error:
                [found] = await self.lookup([key], read.seconds())
                sizes = await self._read(read.by_copy(self._store, found, error, streams))
        return int(sizes[0])

    async def get_buffers(self, keys: Iterable[_GetKey], timeout: _Timeout = ..., *,
                          if_exists: bool = False) -> list[memoryview]:
        """Like Store.get_buffers()."""
        pins = await self._pin_all(_batches.several(keys), timeout, if_exists)
        return [pin.view() for pin in pins]

    async def lookup(self, keys: Iterable[_GetKey], timeout: float | None = 10.0, *,
                     miss_fast: bool = False) -> list[_lookup.Presence]:
        """Like Store.lookup()."""
        call = _core.LookupCall(_batches.several(keys), timeout, _lookup.Presence, miss_fast)
        await _awaiting.run(self._store, [call])
        if call.status not in (_errors.OK, _errors.TIMEOUT, _errors.LOST):
            raise _errors.from_status(call.status, call.message, None)
        return call.take_results()

    async def read(self, key: str | Id, timeout: _Timeout = ..., *,
                   if_exists: bool = False) -> bytes:
        """Like Store.read()."""
        return await self.read_range(key, 0, None, timeout, if_exists=if_exists, clip=True)

    async def read_range(self, key: str | Id, offset: int, size: int | None,
                         timeout: _Timeout = ..., *, if_exists: bool = False,
                         clip: bool = False, if_version: int | None = None) -> bytes:
        """Like Store.read_range()."""
        parts = await self.read_ranges([(key, offset, size)], timeout, if_exists=if_exists,
                                       clip=clip, if_version=if_version)
        return cast(bytes, parts[0])

    async def read_ranges(self, ranges: Iterable[tuple[str | Id, int, int | None]],
                          timeout: _Timeout = ..., *, return_exceptions: bool = False,
                          if_exists: bool = False, clip: bool = False,
                          if_version: _ranges.Versions = None) -> list[Any]:
        """Like Store.read_ranges()."""
        read = _ranges.Read(timeout, return_exceptions, if_exists, clip, if_version)
        return await self._read(read.as_bytes(ranges))

    async def read_ranges_into(self, ranges: Iterable[tuple[str | Id, int, Any]],
                               timeout: _Timeout = ..., *, return_exceptions: bool = False,
                               if_exists: bool = False, clip: bool = False,
                               if_version: _ranges.Versions = None,
                               miss_fast: bool = False) -> list[Any]:
        """Like Store.read_ranges_into(). Do not use the buffers until it has ended."""
        read = _ranges.Read(timeout, return_exceptions, if_exists or miss_fast, clip, if_version,
                            miss_fast)
        return await self._read(read.into(ranges, self._store))

    async def put(self, key: str | Id, value: object, *, timeout: float | None = 30.0,
                  keep: bool | None = None, cache: bool = False, scope: str | None = None,
                  ttl: float | None = None, exclusive: bool = False, replicas: int | None = None,
                  durable: bool | None = None, replace: bool = False, visible: bool = False,
                  miss_fast: bool = False, if_version: int | None = None) -> None:
        """Like Store.put(), but without `rebuild`. Do not change the value until it returns."""
        batch = _writes.puts([(key, value)], _encoding.encode, timeout, keep, cache, scope, ttl,
                             exclusive, replicas, durable, replace, miss_fast, if_version)
        await self._write(batch, False)

    async def put_many(self, items: _writes.Items, *, return_exceptions: bool = False,
                       timeout: float | None = 30.0, keep: bool | None = None, cache: bool = False,
                       scope: str | None = None, ttl: float | None = None, exclusive: bool = False,
                       replicas: int | None = None, durable: bool | None = None,
                       replace: bool = False, visible: bool = False,
                       miss_fast: bool = False) -> _writes.Outcomes:
        """Like Store.put_many()."""
        batch = _writes.puts(items, _encoding.encode, timeout, keep, cache, scope, ttl, exclusive,
                             replicas, durable, replace, miss_fast)
        return await self._write(batch, return_exceptions)

    async def put_buffers(self, items: _writes.Items, *, return_exceptions: bool = False,
                          timeout: float | None = 30.0, keep: bool | None = None,
                          cache: bool = False, scope: str | None = None, ttl: float | None = None,
                          exclusive: bool = False, replicas: int | None = None,
                          durable: bool | None = None, replace: bool = False, visible: bool = False,
                          miss_fast: bool = False) -> _writes.Outcomes:
        """Like Store.put_buffers()."""
        batch = _writes.puts(items, _writes.concatenate, timeout, keep, cache, scope, ttl,
                             exclusive, replicas, durable, replace, miss_fast)
        return await self._write(batch, return_exceptions)

    async def delete(self, key: str | Id) -> None:
        """Like Store.delete()."""
        await self._write(_writes.deletes((key,)), False)

    async def delete_many(self, keys: Iterable[str | Id], *,
                          return_exceptions: bool = False) -> _writes.Outcomes:
        """Like Store.delete_many()."""
        return await self._write(_writes.deletes(_batches.several(keys)), return_exceptions)

    async def wait(self, keys: Iterable[_Key], count: int | None = None,
                   timeout: float | None = None) -> tuple[list[_Key], list[_Key]]:
        """Like Store.wait()."""
        keys = _batches.several(keys)
        count = _batches.wanted_of(keys, count)
        deadline = _batches.Deadline(timeout)
        if not self._store._is_connected():
            await _awaiting.connect(self._store)
        flags = self._store._wait(keys, 0, 0)
        if flags.count(1) < count:
            calls = {index: _core.wait_call(keys[index], deadline.left())
                     for index, flag in enumerate(flags) if not flag}
            await _awaiting.run(self._store, calls.values(), count - flags.count(1))
            for index, call in calls.items():
                flags[index] = call.is_done and call.status == _errors.OK
            for index, call in calls.items() if flags.count(1) < count else ():
                if call.status not in (_errors.OK, _errors.NOT_FOUND, _errors.TIMEOUT):
                    raise _errors.from_status(call.status, call.message, keys[index])
        return ([key for key, flag in zip(keys, flags) if flag],
                [key for key, flag in zip(keys, flags) if not flag])

    def __repr__(self) -> str:
        return f"<objd.AsyncStore of {self._store!r}>"

    def _read(self, steps: _steps.Steps) -> Awaitable[list[Any]]:
        return _steps.run_async(self._store, steps)

    async def _values_of(self, slots: list[Pin | Exception], default: object, writable: bool,
                         copy: bool, device: Any) -> list[Any]:
        values = []
        for slot in slots:
            if not isinstance(slot, Pin):
                values += _batches.values_of([slot], default, writable, copy)
                continue
            try:  # a coroutine for each value would slow a batch down
                values.append(_encoding.decode(slot, writable, copy, device, False, False))
            except _encoding.WouldWait:
                values.append(await self._decode(slot, writable, copy, device))
        return values

    async def _room_bytes(self) -> int:
        import asyncio  # slow to import, but the caller has already imported it

        return (await asyncio.to_thread(_reports.Node, self._store)).room_for_copies()

    async def _decode(self, pin: Pin, writable: bool, copy: bool, device: Any) -> Any:
        try:
            return _encoding.decode(pin, writable, copy, device, may_wait=False)
        except _encoding.WouldWait as wait:
            devices = wait.args
        return (await self._read(_steps.on_devices(
            _devices.Streams(devices), _encoding.decode, pin, writable, copy,
            None if device is None else devices[0])))[0]

    async def _write(self, batch: _writes.Batch | _writes.DeviceBatch,
                     return_exceptions: bool) -> _writes.Outcomes:
        self._store._check_open()
        try:
            if isinstance(batch, _writes.DeviceBatch):
                steps = batch.steps(self._store, return_exceptions)
                return await _steps.run_async(self._store, steps, is_put=True)
            await _awaiting.run(self._store, [batch.call])
        except _errors.ClosedError as error:
            error.outcome_unknown = True
            raise
        return batch.outcomes(return_exceptions)

    async def _pin_all(self, keys: tuple[_GetKey, ...], timeout: _Timeout,
                       if_exists: bool) -> list[Pin]:
        """Returns a pin for each key, or raises for the first that fails and keeps none."""
        return cast(list[Pin], await self._pin_some(keys, timeout, if_exists, ()))

    def _pin_some(self, keys: tuple[_GetKey, ...], timeout: _Timeout, if_exists: bool,
                  kinds: _parts.Tolerated) -> Coroutine[Any, Any, list[Pin | Exception]]:
        """Like _pin_all(), but an exception of these kinds takes the place of its pin."""
        return _parts.pins(self, keys, _parts.terms_of(timeout, if_exists), kinds)

    async def _pin_batch(self, keys: tuple[_GetKey, ...], terms: _parts.Terms,
                         kinds: _parts.Tolerated) -> list[Pin | Exception]:
        self._store._check_open()
        deadline, if_exists, awaits_rebuilds = terms
        slots: list[_batches.Slot] = [_errors.OK] * len(keys)
        try:
            while asked := [index for index, slot in enumerate(slots) if isinstance(slot, int)]:
                seconds = deadline.seconds()
                call = _core.get_call(tuple(keys[index] for index in asked), seconds, if_exists)
                await _awaiting.run(self._store, [call])
                if call.status == _errors.OK and len(asked) == len(keys):
                    return call.take_results()
                _batches.store_results(slots, asked, call.take_results())
                waited = seconds > 0 and not if_exists
                for index in asked:
                    if isinstance(status := slots[index], int) \
                            and not (awaits_rebuilds and status == _errors.LOST):
                        error = _errors.from_status(status, call.message, keys[index], waited)
                        _batches.fail(slots, index, error, kinds)
                if _errors.LOST in slots:
                    _batches.drop_pins(slots, asked)
                if_exists = awaits_rebuilds = False
            return [slot for slot in slots if not isinstance(slot, int)]
        finally:
            slots.clear()  # a stored traceback must not hold pins

    async def exists(self, key: str | Id) -> bool:
        """Like Store.exists()."""
        return _lookup.truth_of((await self.lookup([key]))[0], key)

    async def describe(self, key: str | Id, *, cluster: bool = False) -> _listing.Entry:
        """Like Store.describe(). It runs in the loop's executor."""
        import asyncio

        return _listing.Entry(*await asyncio.to_thread(_core.describe, self._store, key, cluster))

    async def delete_prefix(self, prefix: str, *, force: bool = False,
                            partial: bool = False) -> int:
        """Like Store.delete_prefix(). The loop's executor deletes each page of names.

        A cancelled call begins no further page.
        """
        import asyncio

        pages, deleted = _listing.pages_to_delete(self._store, prefix, force), 0
        while not pages.done:
            deleted += await asyncio.to_thread(pages.delete_next)
        _listing.check_deleted(pages, prefix, partial)
        return deleted

    def iter(self, prefix: str | None = None, *, cluster: bool = True, after: str | None = None,
             delimiter: str | None = None, partial: bool = False) -> AsyncIterator[_listing.Entry]:
        """Like Store.iter(), for `async for`. The loop's executor fetches each page."""
        listing = _listing.Listing(self._store, prefix, cluster, after, delimiter, partial)
        return listing.async_entries()

    # This is last, because it hides the built-in type from the annotations that follow it.
    async def list(self, prefix: str | None = None, *, cluster: bool = True,
                   after: str | None = None, limit: int | None = None,
                   delimiter: str | None = None, partial: bool = False) -> list[_listing.Entry]:
        """Like Store.list(). It runs in the loop's executor, to its end even if it is cancelled."""
        import asyncio  # slow to import, but the caller has already imported it

        listing = _listing.Listing(self._store, prefix, cluster, after, delimiter, partial)
        return await asyncio.to_thread(listing.take, limit)
