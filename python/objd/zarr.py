# SPDX-License-Identifier: Apache-2.0
"""A store for Zarr 3. Its keys are the files that objd.fsspec shows below the prefix."""
import asyncio
import contextlib
import copy
from collections.abc import AsyncIterator, Iterable
from typing import Any

import zarr.abc.store
from zarr.abc.store import OffsetByteRequest, RangeByteRequest, SuffixByteRequest
from zarr.core.buffer import default_buffer_prototype

from objd import _naming
from objd._errors import LostError, NotFoundError, TimedOutError, TooLargeError
from objd._files import Files

__all__ = ["Store", "ZarrStore"]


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

    A value in this node's memory is read without a copy, and any other by a blocking range read in
    a thread, which leaves no copy on this node.
    """

    supports_writes = supports_deletes = supports_listing = True
    supports_partial_writes = False

    def __init__(self, store: _naming.StoreLike = None, prefix: _naming.Name = ..., *,
                 read_only: bool = False, replicas: int | None = None, durable: bool | None = None,
                 timeout: float | None = 60.0, partial: bool = False) -> None:
        super().__init__(**_naming.parsed(read_only=read_only))
        store, prefix = _naming.store_and_name(store, prefix, "a prefix")
        if not _directory(prefix):
            raise ValueError(f"the prefix is {prefix!r}: pass a name, since Zarr may delete all "
                             "that is below it")
        self._files = Files(store, **_naming.parsed(replicas=replicas, durable=durable,
                                                    timeout=timeout, partial=partial))
        self._root = self._files.resolve(prefix.strip("/")) + "/"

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
            with contextlib.suppress(LostError, NotFoundError, TimedOutError, TooLargeError):
                data = await self._files.store.aio.get_buffer(self._root + key, 0)
                return (prototype or default_buffer_prototype()).buffer.from_bytes(data)
        return await asyncio.to_thread(self.get_sync, key, prototype=prototype,
                                       byte_range=byte_range)

    def get_sync(self, key: str, *, prototype: Any = None, byte_range: Any = None) -> Any:
        name, files, (offset, size) = self._root + key, self._files, _span(byte_range)
        try:
            try:
                [data] = files.store.read_ranges([(name, offset, size)], files.timeout,
                                                 if_exists=True, clip=True)
            except NotFoundError:  # only the leader knows whether it was never written
                end = None if size is None or offset < 0 else offset + size
                data = files.read_newest(name, offset, end)
        except FileNotFoundError:
            return None
        except LostError:
            if files.partial:
                return None
            raise
        return (prototype or default_buffer_prototype()).buffer.from_bytes(data)

    async def get_partial_values(self, prototype: Any,
                                 key_ranges: Iterable[tuple[str, Any]]) -> list[Any]:
        reads = [self.get(key, prototype, part) for key, part in key_ranges]
        return [*await asyncio.gather(*reads)]

    async def exists(self, key: str) -> bool:
        try:
            await self.getsize(key)
        except (FileNotFoundError, LostError) as error:
            if isinstance(error, LostError) and not self._files.partial:
                raise
            return False
        return True

    async def getsize(self, key: str) -> int:
        return (await asyncio.to_thread(self._files.need, self._root + key)).entry.size

    async def set(self, key: str, value: Any) -> None:
        self._check_writable()
        await self._ensure_open()
        await self._files.write_async(self._root + key, value.as_numpy_array())

    def set_sync(self, key: str, value: Any) -> None:
        self._check_writable()
        self._files.write(self._root + key, value.as_numpy_array())

    async def set_if_not_exists(self, key: str, value: Any) -> None:
        self._check_writable()
        with contextlib.suppress(FileExistsError):
            await self._files.write_async(self._root + key, value.as_numpy_array(), 0)

    async def delete(self, key: str) -> None:
        self._check_writable()
        await self._files.store.aio.delete(self._root + key)

    def delete_sync(self, key: str) -> None:
        self._check_writable()
        self._files.remove(self._root + key)

    async def delete_dir(self, prefix: str) -> None:
        self._check_writable()
        await asyncio.to_thread(self._files.remove_all, self._root + _directory(prefix))

    async def list_prefix(self, prefix: str) -> AsyncIterator[str]:
        for entry in await asyncio.to_thread(self._files.entries, self._root + prefix):
            if not str(entry.name).endswith("/"):
                yield str(entry.name)[len(self._root):]

    async def list_dir(self, prefix: str) -> AsyncIterator[str]:
        prefix = self._root + _directory(prefix)
        for entry in await asyncio.to_thread(self._files.entries, prefix, "/"):
            if entry.name != prefix:
                yield str(entry.name)[len(prefix):].removesuffix("/")

    # This is last, because it hides the built-in type from the annotations that follow it.
    def list(self) -> AsyncIterator[str]:
        return self.list_prefix("")


ZarrStore = Store  # for programs that also name objd.Store
