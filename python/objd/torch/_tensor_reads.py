# SPDX-License-Identifier: Apache-2.0
"""Reads whole tensors one by one, from the objects of a checkpoint or of files.

An object is fetched shortly before its first use, and stays pinned until its last. The processes of
a node therefore share one copy, and a model may be larger than the node. Of an object that has no
room they share slices, as cache objects. An object of which little is needed is read by ranges.
"""
import collections
import contextlib
import math
import mmap
from collections.abc import Iterator
from typing import Any, NamedTuple

import torch
from torch.distributed.checkpoint.metadata import MetadataIndex, TensorStorageMetadata

from objd import _core, _reports
from objd._calls import _batches
from objd._core import Id
from objd._errors import Error, ExistsError, NotFoundError
from objd._store import Store
from objd.torch import _shard_reads

_PINNED_SHARE = 0.75  # of the node's room; the rest is for other work, and may be scattered
_SLICE_BYTES = 4 << 20
_SLICE_TTL_SECONDS = 60.0


class Span(NamedTuple):
    """Bytes of an object. It has a version if the object can be replaced."""

    key: str | Id
    offset: int
    size: int
    version: int | None = None


class Shard(NamedTuple):
    """A box of a tensor. Its spans hold the elements in row-major order."""

    box: tuple[slice, ...]
    spans: list[Span]


class Stored(NamedTuple):
    shape: tuple[int, ...]
    dtype: Any
    shards: list[Shard]


def of_checkpoint(metadata: Any) -> dict[str, Stored]:
    tensors = {}
    for name, each in metadata.state_dict_metadata.items():
        if not isinstance(each, TensorStorageMetadata):
            continue
        tensors[name] = stored = Stored(tuple(each.size), each.properties.dtype, [])
        for chunk in each.chunks:
            if size := math.prod(chunk.sizes) * stored.dtype.itemsize:
                key, offset, _ = metadata.storage_data[MetadataIndex(name, chunk.offsets)]
                box = tuple(slice(at, at + count) for at, count in zip(chunk.offsets, chunk.sizes))
                stored.shards.append(Shard(box, [Span(key, offset, size)]))
    return tensors


def select(tensors: dict[str, Stored], prefix: str) -> dict[str, Stored]:
    """Returns the tensors whose names begin with `prefix`, without it."""
    chosen = {name.removeprefix(prefix): stored for name, stored in tensors.items()
              if name.startswith(prefix)}
    if not chosen:
        raise ValueError(f"no tensor's name begins with the prefix {prefix!r}: the first names are "
                         f"{list(tensors)[:3]}")
    return chosen


def _allocate(shape: tuple[int, ...], dtype: Any) -> tuple[Any, memoryview]:
    """Returns a tensor and its bytes. Unlike the heap, a mapping is returned when it is dropped."""
    if not (size := math.prod(shape) * dtype.itemsize):
        return torch.empty(shape, dtype=dtype, device="cpu"), memoryview(b"")
    memory = mmap.mmap(-1, size, mmap.MAP_PRIVATE | mmap.MAP_POPULATE)
    return torch.frombuffer(memory, dtype=dtype).view(shape), memoryview(memory)


class TensorReads:
    """One pass over `tensors`, which `readers` processes of this node make at the same time."""

    def __init__(self, store: Store, tensors: dict[str, Stored], timeout: float | None,
                 readers: int = 1) -> None:
        self._store = store
        self._tensors = tensors
        self._timeout = timeout
        self._unread_bytes: collections.Counter[str | Id] = collections.Counter()
        self._versions: dict[str | Id, int | None] = {}
        for shard in (shard for each in tensors.values() for shard in each.shards):
            for span in shard.spans:
                self._unread_bytes[span.key] += span.size
                self._versions[span.key] = span.version
        found = dict(zip(self._versions, store.lookup(self._versions, timeout)))
        self._sizes = {key: each.size for key, each in found.items()}
        # In the order of their first use.
        self._to_fetch = collections.deque(
            key for key, size in self._sizes.items()
            if readers * self._unread_bytes[key] > _shard_reads.MOST * size)
        self._pinned: dict[str | Id, memoryview] = {}
        self._to_share = {key for key in self._to_fetch if not found[key].place.startswith("local")}
        node = _reports.Node(store)
        self._node_id = node.id
        room = node.room_for_copies()
        self._pinned_bytes_max = room * _PINNED_SHARE
        # Readers share their copies as long as none is further ahead than this.
        self.window_bytes = _shard_reads.window_bytes(room)

    def secure(self) -> None:
        """Raises unless all objects can be read now. If they fit, the pass can no longer fail."""
        self._probe()
        if sum(self._sizes.values()) <= self._pinned_bytes_max:
            self._to_fetch = collections.deque(self._sizes)
            while self._to_fetch:
                self._fetch_window()
            self._probe()

    def __iter__(self) -> Iterator[tuple[str, Any]]:
        return ((name, self._read(stored)) for name, stored in self._tensors.items())

    def close(self) -> None:
        self._pinned.clear()

    def _probe(self) -> None:
        keys = [key for key in self._sizes if key not in self._pinned]
        self._store.read_ranges([(key, 0, 1) for key in keys], self._timeout, if_exists=True,
                                if_version=[self._versions[key] for key in keys])

    def _read(self, stored: Stored) -> Any:
        tensor, data = _allocate(stored.shape, stored.dtype)
        for shard in stored.shards:
            box = tensor[shard.box]
            if box.is_contiguous():
                self._fill(data[box.storage_offset() * stored.dtype.itemsize:], shard.spans)
            else:
                staged, staged_data = _allocate(box.shape, stored.dtype)
                self._fill(staged_data, shard.spans)
                box.copy_(staged)
        return tensor

    def _fill(self, target: memoryview, spans: list[Span]) -> None:
        for span in spans:
            key, offset, size, version = span
            if self._to_fetch and self._to_fetch[0] == key:
                self._fetch_window()
            if key in self._pinned:
                target[:size] = self._pinned[key][offset:offset + size]
            elif key in self._to_share and self.window_bytes >= _SLICE_BYTES:
                for start in range(0, size, _SLICE_BYTES):
                    part = Span(key, offset + start, min(_SLICE_BYTES, size - start), version)
                    self._read_slice(target[start:], part)
            else:
                self._read_range(target, span)
            target = target[size:]
            self._unread_bytes[key] -= size
            if not self._unread_bytes[key]:
                self._pinned.pop(key, None)

    def _read_range(self, target: memoryview, span: Span) -> None:
        self._store.read_ranges_into([(span.key, span.offset, target[:span.size])], self._timeout,
                                     if_exists=True, if_version=span.version)

    def _read_slice(self, target: memoryview, span: Span) -> None:
        """The first reader of this node stores the slice, and the others wait for that."""
        shared = Id.from_name(f"slice/{self._node_id}/{Id.from_name(str(span.key))}/{span[1:]}")
        seconds = _shard_reads.FETCH_SECONDS
        if self._to_share:
            try:
                with contextlib.suppress(ExistsError), self._store.create(
                        shared, span.size, timeout=seconds, cache=True, scope="",
                        ttl=_SLICE_TTL_SECONDS) as data:
                    self._read_range(data, span)
                self._store.read_ranges_into([(shared, 0, target[:span.size])], seconds,
                                             if_exists=True)
                return
            except NotFoundError:
                pass  # it was evicted
            except Error:
                self._to_share.clear()
        self._read_range(target, span)

    def _fetch_window(self) -> None:
        room = self._pinned_bytes_max - sum(map(len, self._pinned.values()))
        keys = [self._to_fetch.popleft()]
        if (size := self._sizes[keys[0]]) > room:
            return
        size_max = min(room, self.window_bytes)
        while self._to_fetch and size + self._sizes[self._to_fetch[0]] <= size_max:
            keys.append(self._to_fetch.popleft())
            size += self._sizes[keys[-1]]
        seconds = _shard_reads.fetch_seconds(size, self._timeout)
        with contextlib.suppress(Error):  # the range reads raise if the cause lasts
            pins = _batches.pin_all(self._store, tuple(keys), seconds, if_exists=True)
            for key, pin in zip(keys, pins):
                version = self._versions[key]
                if version is None or version == _core.version_of(self._store, pin, key):
                    self._pinned[key] = pin.view()
            return
        self._to_fetch.clear()  # or each window might wait as long for room
        self._to_share.clear()
