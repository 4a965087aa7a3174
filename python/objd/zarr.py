# SPDX-License-Identifier: Apache-2.0
"""A store for Zarr 3. Its keys are the files that objd.fsspec shows below the prefix."""
import asyncio
import contextlib
import copy
import functools
import re
from collections.abc import AsyncIterator, Iterable
from typing import Any

import zarr.abc.store
from zarr.abc.store import OffsetByteRequest, RangeByteRequest, SuffixByteRequest
from zarr.core.buffer import default_buffer_prototype

from objd import _naming
from objd._errors import ExistsError, LostError, NotFoundError, TimedOutError
from objd._files import MAGIC, MANIFEST, Files
from objd._folders import Absences
from objd._reads._lookup import truth_of

__all__ = ["Store", "ZarrStore"]

# The end of a chunk's key, in any of Zarr's encodings.
_CHUNK = re.compile(r"(?:(?<=/)|^)(?:c|(?:c[./])?\d+(?:[./]\d+)*)\Z")


def _span(request: Any) -> tuple[int, int | None]:
    """Returns the offset and the size for a clipped range read."""
    if request is None:
        return 0, None
    if isinstance(request, RangeByteRequest):
        return request.start, max(request.end - request.start, 0)
    if isinstance(request, OffsetByteRequest):
        return request.offset, None
    if isinstance(request, SuffixByteRequest):
        return -request.suffix, request.suffix
    raise TypeError(f"Unexpected byte_range, got {request!r}: pass a request of zarr.abc.store")


def _directory(prefix: str) -> str:
    return prefix.strip("/") and prefix.strip("/") + "/"


class Store(zarr.abc.store.Store):
    """The keys below `prefix`. `replicas`, `durable` and `timeout` are as for put().

    With `partial`, a chunk that may have been lost reads as the fill value.

    A value is one object. One in this node's memory is read without a copy, and any other by a
    blocking range read in a thread, which leaves no copy on this node.
    """

    supports_writes = supports_deletes = supports_listing = True
    supports_partial_writes = False

    def __init__(self, store: _naming.StoreLike = None, prefix: _naming.Name = ..., *,
                 read_only: bool = False, replicas: int = 1, durable: bool = False,
                 timeout: float | None = 60.0, partial: bool = False) -> None:
        super().__init__(**_naming.parsed(read_only=read_only))
        store, prefix = _naming.store_and_name(store, prefix, "a prefix")
        if not _directory(prefix):
            raise ValueError(f"the prefix is {prefix!r}: pass a name, since Zarr may delete all "
                             "that is below it")
        self._files = Files(store, **_naming.parsed(replicas=replicas, durable=durable,
                                                    timeout=timeout, partial=partial))
        self._root = self._files.resolve(prefix.strip("/")) + "/"

    @functools.cached_property
    def _absences(self) -> Absences:
        return Absences()

    def with_read_only(self, read_only: bool = False) -> "Store":
        other = copy.copy(self)
        zarr.abc.store.Store.__init__(other, read_only=read_only)
        return other

    def __eq__(self, other: object) -> bool:
        return (isinstance(other, Store) and self._root == other._root
                and self._files.store.socket == other._files.store.socket)

    def __repr__(self) -> str:
        return f"<objd.zarr.Store {self._root[:-1]!r}>"

    async def get(self, key: str, prototype: Any = None, byte_range: Any = None) -> Any:
        await self._ensure_open()
        if byte_range is None:
            with contextlib.suppress(LostError, NotFoundError, TimedOutError):
                data = await self._files.store.aio.get_buffer(self._root + key, 0)
                if data[:len(MAGIC)] != MAGIC:
                    return (prototype or default_buffer_prototype()).buffer.from_bytes(data)
        return await asyncio.to_thread(self.get_sync, key, prototype=prototype,
                                       byte_range=byte_range)

    def get_sync(self, key: str, *, prototype: Any = None, byte_range: Any = None) -> Any:
        name, files, (offset, size) = self._root + key, self._files, _span(byte_range)
        head = [] if byte_range is None else [(name, 0, len(MAGIC))]
        try:
            parts = files.store.read_ranges([*head, (name, offset, size)], files.timeout,
                                            if_exists=True, clip=True)
            data = parts[-1]
            if parts[0].startswith(MAGIC):  # objd.fsspec may have stored it in parts
                end = None if size is None or offset < 0 else offset + size
                data = files.read_newest(name, offset, end)
        except (NotFoundError, FileNotFoundError):
            if chunk := _CHUNK.search(key):
                self._absences.check(files.folders, self._root + key[:chunk.start()])
            return None
        except LostError:
            if files.folders.partial:
                return None
            raise
        return (prototype or default_buffer_prototype()).buffer.from_bytes(data)

    async def get_partial_values(self, prototype: Any,
                                 key_ranges: Iterable[tuple[str, Any]]) -> list[Any]:
        reads = [self.get(key, prototype, part) for key, part in key_ranges]
        return [*await asyncio.gather(*reads)]

    async def exists(self, key: str) -> bool:
        found = await self._look_up(key)
        if found.place == "lost" and self._files.folders.partial:
            return False
        return truth_of(found, self._root + key)

    async def getsize(self, key: str) -> int:
        if (found := await self._look_up(key)) and found.size != MANIFEST.size:
            return int(found.size)
        return (await asyncio.to_thread(self._files.need, self._root + key)).size

    async def set(self, key: str, value: Any) -> None:
        self._check_writable()
        await self._ensure_open()
        with contextlib.suppress(LostError):  # set_sync() writes over a lost value
            found = await self._look_up(key)
            is_plain = not found or found.size != MANIFEST.size
            if is_plain and await self._put(key, value, found.version if found else 0):
                return
        # The thread goes on if this task is cancelled, and the caller may then reuse its array.
        own = type(value).from_bytes(value.to_bytes())
        await asyncio.to_thread(self.set_sync, key, own)

    def set_sync(self, key: str, value: Any) -> None:
        self._check_writable()
        self._files.publish(self._root + key, memoryview(value.as_numpy_array()), "")

    async def set_if_not_exists(self, key: str, value: Any) -> None:
        self._check_writable()
        await self._put(key, value, 0)

    async def delete(self, key: str) -> None:
        self._check_writable()
        found = await self._look_up(key)
        if found.size == MANIFEST.size or found.place == "lost":
            await asyncio.to_thread(self.delete_sync, key)
        else:
            await self._files.store.aio.delete(self._root + key)

    def delete_sync(self, key: str) -> None:
        self._check_writable()
        self._files.remove(self._root + key)

    async def delete_dir(self, prefix: str) -> None:
        self._check_writable()
        await asyncio.to_thread(self._files.remove_all, self._root + _directory(prefix))

    async def list_prefix(self, prefix: str) -> AsyncIterator[str]:
        for entry in await asyncio.to_thread(self._files.folders.entries, self._root + prefix):
            if entry.state != "creating" and not str(entry.name).endswith("/"):
                yield str(entry.name)[len(self._root):]

    async def list_dir(self, prefix: str) -> AsyncIterator[str]:
        prefix = self._root + _directory(prefix)
        for entry in await asyncio.to_thread(self._files.folders.entries, prefix, "/"):
            if entry.name != prefix and (entry.is_prefix or entry.state != "creating"):
                yield str(entry.name)[len(prefix):].removesuffix("/")

    async def _look_up(self, key: str) -> Any:
        return (await self._files.store.aio.lookup([self._root + key], self._files.timeout))[0]

    async def _put(self, key: str, value: Any, version: int) -> bool:
        """Returns False if the key has another version."""
        with contextlib.suppress(ExistsError):
            await self._files.store.aio.put(self._root + key, memoryview(value.as_numpy_array()),
                                            if_version=version, **self._files.put_options())
            return True
        return False

    # This is last, because it hides the built-in type from the annotations that follow it.
    def list(self) -> AsyncIterator[str]:
        return self.list_prefix("")


ZarrStore = Store  # for programs that also name objd.Store
