# SPDX-License-Identifier: Apache-2.0
"""Reads the values of get_into() by ranges, which need no room on this node."""
import contextlib
import mmap
import sys
import time
from types import EllipsisType
from typing import Any, cast

from objd import _errors, _tensors
from objd._calls._steps import Steps
from objd._core import ARRIVAL_SECONDS, Client, Id, Pin, Ticket
from objd._device import _devices
from objd._device._devices import Streams
from objd._reads import _allocations
from objd._reads._lookup import Presence
from objd._reads._ranges import Read, Timeout
from objd._values import _buffers, _encoding, _filling

# For less, a lookup and a read of the metadata take longer than the copy that they save.
_ARRAY_BYTES_MIN = 2 << 20
_MAP_NORESERVE = 0x4000  # Python names it only from 3.13 on


class Copy(bytearray):
    """The data of an object, with what decoding needs of a Pin."""

    __slots__ = ("id", "_metadata")

    def __init__(self, object_id: Id, size: int, metadata: bytes) -> None:
        super().__init__(size)
        self.id = object_id
        self._metadata = metadata

    def metadata(self, size_max: int) -> bytes:
        return self._metadata[:size_max]

    def view(self) -> memoryview:
        return memoryview(self)

    def private(self, size: int, read_only: bool = False, is_source: bool = False) -> memoryview:
        return memoryview(self)[:size]


class ValueRead:
    """One call of get_into(). Its steps return the size of the data, or nothing if it must get."""

    def __init__(self, key: Any, target: Any, timeout: Timeout) -> None:
        _allocations.check([target])
        self._has_ticket = isinstance(key, Ticket)
        # A ticket may lead to another put than the one that the lookup names.
        self._key = key.id if self._has_ticket else key
        self._target = target
        self._timeout = timeout
        self._began = time.monotonic()

    def timeout(self) -> Timeout:
        """Returns the rest of the timeout. It does not become 0, which has another meaning."""
        if isinstance(self._timeout, EllipsisType) or not self._timeout or self._timeout < 0:
            return self._timeout
        return max(self._began + self._timeout - time.monotonic(), 0.001)

    def seconds(self) -> float | None:
        timeout = self.timeout()
        return ARRIVAL_SECONDS if isinstance(timeout, EllipsisType) else timeout

    def is_large_array(self) -> bool:
        target = self._target
        return (type(target) is getattr(sys.modules.get("numpy"), "ndarray", None)
                and target.nbytes >= _ARRAY_BYTES_MIN and target.dtype.kind in "biufc"
                and target.flags.c_contiguous and target.flags.writeable
                and self._timeout != 0 and not self._has_ticket)

    def in_place(self, found: Presence) -> Steps:
        """Reads into the array if a put of it, or of bytes, would have the same metadata."""
        if not found.exists or found.place == "local memory" or found.size != self._target.nbytes:
            return []
        # The object may be replaced or deleted meanwhile.
        with contextlib.suppress(_errors.ExistsError, _errors.NotFoundError):
            [metadata] = yield from self._metadata(found)
            read_only = self._target.view()
            read_only.flags.writeable = False
            if any(metadata == _encoding.encode(Id.from_name(self._key), each)[1]
                   for each in (self._target, read_only, b"", memoryview(b""))):
                return (yield from self._data(found, self._target))
        return []

    def by_copy(self, client: Client, found: Presence, too_large: Exception,
                streams: Streams) -> Steps:
        """Fills any target from a private copy of an object that does not fit into this node.

        The copy is whole before the target changes, so a read that fails leaves no mixed value.
        """
        if not found.exists:
            raise too_large
        with contextlib.suppress(_errors.ExistsError):
            [metadata] = yield from self._metadata(found)
            if streams.devices:
                yield streams
                with contextlib.suppress(sys.modules["torch"].cuda.OutOfMemoryError):
                    for value in (yield from self._copy_to_devices(client, found, metadata)):
                        try:
                            _filling.assign(self._target, value)
                        finally:
                            streams.wait()
                        return [found.size]
            copy = Copy(Id.from_name(self._key), found.size, metadata)
            yield from self._data(found, copy)
            return [_filling.fill(self._target, cast(Pin, copy))]
        return []

    def _copy_to_devices(self, client: Client, found: Presence, metadata: bytes) -> Steps:
        """Returns the value with each tensor on its target's device, or nothing if it has none."""
        target, object_id = self._target, Id.from_name(self._key)
        if (_buffers.is_tensor(target) and _tensors.is_on_device(target)
                and target.nbytes == found.size
                and (not metadata or _encoding.is_bytes(cast(Pin, Copy(object_id, 0, metadata))))):
            value = target.new_empty(target.shape)
            yield from self._read(found).into([(self._key, 0, value)], client)
            return [value]
        places, stream = _encoding.places_of_tensors(object_id, found.size, metadata)
        if not places:
            return []
        if not stream:
            start = places.pop().start
            [stream] = yield from self._read(found).as_bytes(
                [(self._key, start, found.size - start)])
        uses, torch = _filling.uses_of(target, stream, len(places)), sys.modules["torch"]
        # Only the pages that are written take memory.
        host = memoryview(mmap.mmap(-1, found.size, mmap.MAP_PRIVATE | _MAP_NORESERVE))
        segments: list[Any] = [host[place] for place in places]
        for device in set(uses.on_device.values()):
            sizes = {n: len(segments[n]) for n, each in uses.on_device.items() if each == device}
            # One allocation, which fails before it has taken the device's last memory.
            rest = torch.empty(sum(map(_devices.padded, sizes.values())), dtype=torch.uint8,
                               device=device)
            for number, size in sizes.items():
                segments[number], rest = rest[:size], rest[_devices.padded(size):]
        yield from self._read(found).into([(self._key, places[n].start, segments[n])
                                           for n in (*uses.on_host, *uses.on_device)], client)
        return [uses.load(segments)]

    def _metadata(self, found: Presence) -> Steps:
        read = Read(self.timeout(), False, True, False, found.version, in_metadata=True)
        return read.as_bytes([(self._key, 0, found.metadata_size)])

    def _data(self, found: Presence, buffer: Any) -> Steps:
        return self._read(found).into([(self._key, 0, buffer)])

    def _read(self, found: Presence) -> Read:
        return Read(self.timeout(), False, True, False, found.version)
