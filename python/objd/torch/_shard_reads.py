# SPDX-License-Identifier: Apache-2.0
"""Fills tensors from the shards of one checkpoint.

An object of which a node's ranks need most is fetched whole. They then share that copy, and nodes
pass it on to each other. Of the other objects, only the needed byte ranges travel.
"""
import collections
import contextlib
import io
import math
import sys
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import torch
from torch.distributed.checkpoint.planner import LoadItemType

from objd import _reports, _tensors
from objd._device import _devices
from objd._errors import Error, LostError, NotFoundError, TimedOutError
from objd._reads import _allocations
from objd._store import Store

MOST = 0.75  # of an object, so a whole copy moves at most a third more than its ranges
# A rank pins this much at a time, and at most a share of the room, which other ranks need too.
_WINDOW_BYTES = 256 << 20
_WINDOWS_IN_ROOM = 4
_STAGED_BYTES = 64 << 20
# Views may hold the room that a copy needs. Range reads need none, so they take over after this.
FETCH_SECONDS = 10.0
_SLOW_BYTES_PER_SECOND = 10e6


def window_bytes(room: int) -> int:
    return min(_WINDOW_BYTES, room // _WINDOWS_IN_ROOM)


def fetch_seconds(size: int, timeout: float | None) -> float:
    return min(FETCH_SECONDS + size / _SLOW_BYTES_PER_SECOND, timeout or math.inf)


class _Part(NamedTuple):
    """The bytes of an object from the first element that an item wants to its last."""

    item: Any
    key: str
    offset: int
    size: int | None  # None for all of the object
    dtype: Any = None
    strides: tuple[int, ...] = ()


def _locate(metadata: Any, item: Any) -> _Part:
    index = item.storage_index
    key, offset, size = metadata.storage_data[index]
    if item.type == LoadItemType.BYTE_IO:
        return _Part(item, key, offset, size)
    stored = metadata.state_dict_metadata[index.fqn]
    hinted = stored.chunks[index.index or 0:][:1]
    shape = next(chunk.sizes for chunks in (hinted, stored.chunks) for chunk in chunks
                 if chunk.offsets == index.offset)
    strides = tuple(math.prod(shape[axis + 1:]) for axis in range(len(shape)))
    first = sum(start * step for start, step in zip(item.storage_offsets, strides))
    count = 1 + sum((length - 1) * step for length, step in zip(item.lengths, strides))
    dtype = stored.properties.dtype
    return _Part(item, key, offset + first * dtype.itemsize,
                 count * dtype.itemsize if all(item.lengths) else 0, dtype, strides)


class ShardReads:
    """The reads of one rank. `planner` resolves the items to tensors, as a LoadPlanner does."""

    def __init__(self, store: Store, metadata: Any, items: Iterable[Any],
                 timeout: float | None) -> None:
        self._store = store
        self._timeout = timeout
        self._parts: dict[str, list[_Part]] = collections.defaultdict(list)
        for item in items:
            part = _locate(metadata, item)
            self._parts[part.key].append(part)
        # Each with its target, or None until that is resolved, and where its bytes arrive.
        self._ranges: list[tuple[_Part, Any, Any]] = []
        self._staged_bytes = 0

    def demand(self) -> dict[str, int]:
        """Returns for each object the bytes that range reads would move."""
        return {key: sum(part.size or 0 for part in parts) for key, parts in self._parts.items()}

    def run(self, planner: Any, node_demand: dict[str, int], *, in_place: bool) -> None:
        """`node_demand` is the sum of demand() over the ranks of this node.

        Without `in_place`, each tensor is committed before the next one is resolved.
        """
        rest = dict(self._parts)
        for window in self._windows(node_demand):
            seconds = fetch_seconds(sum(window.values()), self._timeout)
            pins = []
            try:
                with contextlib.suppress(Error):  # the range reads raise if the cause lasts
                    pins = self._store.get_buffers(window, seconds, if_exists=True)
                self._fill({key: rest.pop(key) for key in window}, planner, in_place)
            finally:
                pins.clear()  # a stored traceback must not hold pins
        self._fill(rest, planner, in_place)

    def _windows(self, node_demand: dict[str, int]) -> Iterator[dict[str, int]]:
        """Yields the objects to fetch whole, with their sizes, in the same order on all ranks."""
        keys = sorted(node_demand.keys() & self._parts.keys())
        shared = {key: found.size for key, found in zip(keys, self._store.lookup(keys))
                  if not found.place.startswith("local") and node_demand[key] > MOST * found.size}
        if not shared:
            return
        node = _reports.Node(self._store)
        room = node.room_for_copies()
        window: dict[str, int] = {}
        for key, size in shared.items():
            if window and sum(window.values()) + size > window_bytes(room):
                yield window
                window = {}
            if size < room:
                window[key] = size
        if window:
            yield window

    def _fill(self, objects: dict[str, list[_Part]], planner: Any, in_place: bool) -> None:
        for key, parts in objects.items():
            to_copy = []
            for part in parts:
                if part.item.type == LoadItemType.BYTE_IO:
                    data = self._store.read_range(key, part.offset, part.size, self._timeout,
                                                  if_exists=True, clip=part.size is None)
                    planner.load_bytes(part.item, io.BytesIO(data))
                    continue
                target = _resolve(part, planner) if in_place else None
                if not part.size:
                    _finish(part, target, planner, torch.empty(0, dtype=part.dtype, device="cpu"))
                elif in_place and _has_layout_of(part, target):
                    self._ranges.append((part, target, target))
                else:
                    to_copy.append((part, target))
            if to_copy:
                self._copy(key, to_copy, planner, in_place)
        self._read_ranges(planner)

    def _copy(self, key: str, parts: list[tuple[_Part, Any]], planner: Any, in_place: bool) -> None:
        """Copies straight from an object in this node's memory, and stages the others."""
        local = None
        with contextlib.suppress(LostError, NotFoundError, TimedOutError):
            local = self._store._pin(key, 0, False).private(sys.maxsize, is_source=True)
        for part, target in parts:
            count = (part.size or 0) // part.dtype.itemsize
            if local is not None:
                _finish(part, target, planner,
                        torch.frombuffer(local, dtype=part.dtype, count=count, offset=part.offset))
                continue
            is_large = (part.size or 0) > _devices.BUFFER_BYTES
            if is_large and target is None:
                self._read_ranges(planner)
                target = _resolve(part, planner)
            if is_large and _tensors.is_on_device(target):
                self._upload_slabs(part, target)
                planner.commit_tensor(part.item, target)
                continue
            self._ranges.append((part, target, torch.empty(count, dtype=part.dtype, device="cpu")))
            self._staged_bytes += part.size or 0
            # Without `in_place`, this commits a tensor that was resolved above.
            if self._staged_bytes >= (_STAGED_BYTES if in_place and target.is_cpu
                                      else _devices.BUFFER_BYTES):
                self._read_ranges(planner)

    def _upload_slabs(self, part: _Part, target: Any) -> None:
        """Reads a large part that has gaps or another dtype. The gaps stay on the host."""
        stored = torch.empty_strided(target.shape, part.strides, dtype=part.dtype, device="meta")
        memory = torch.empty(_devices.BUFFER_BYTES, dtype=torch.uint8, device="cpu")
        with _devices.Staging() as staging:
            for into, slab in _devices.slabs(target, stored,
                                             lambda each: len(range(*_tensors.span(each)))):
                start, end = _tensors.span(slab)
                wanted = part.key, part.offset + start, memory[:end - start]
                self._store.read_ranges_into([wanted], self._timeout, if_exists=True)
                staging.upload(into, memory.view(part.dtype).as_strided(slab.shape, slab.stride()))

    def _read_ranges(self, planner: Any) -> None:
        ranges, self._ranges, self._staged_bytes = self._ranges, [], 0
        self._store.read_ranges_into([(part.key, part.offset, into) for part, _, into in ranges],
                                     self._timeout, if_exists=True)
        for part, target, into in ranges:
            _finish(part, target, planner, into)


def _resolve(part: _Part, planner: Any) -> Any:
    target = planner.resolve_tensor(part.item).detach()
    _allocations.check([target])
    if target.shape != part.item.lengths:
        raise ValueError(f"{part.item.dest_index.fqn} has the shape {target.shape}, but the stored "
                         f"part has {part.item.lengths}")
    return target


def _has_layout_of(part: _Part, target: Any) -> bool:
    return bool(_tensors.is_ordinary(target) and (not target.is_cpu or target.is_contiguous())
                and (target.nbytes, target.dtype) == (part.size, part.dtype))


def _finish(part: _Part, target: Any, planner: Any, elements: Any) -> None:
    if target is None:
        target = _resolve(part, planner)
    if elements is not target and _tensors.is_on_device(target):
        with _devices.Staging() as staging:
            staging.upload(target, elements.as_strided(part.item.lengths, part.strides))
    elif elements is not target:
        target.copy_(elements.as_strided(part.item.lengths, part.strides))
    elif not target.is_inference():
        torch.autograd.graph.increment_version(target)  # PyTorch has not seen the write
    planner.commit_tensor(part.item, target)
