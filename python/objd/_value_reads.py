# SPDX-License-Identifier: Apache-2.0
"""Reads the values of get_into() by ranges, which need no room on this node."""
import contextlib
import sys
import time
from types import EllipsisType
from typing import Any, cast

from objd import _encoding, _errors, _filling
from objd._core import ARRIVAL_SECONDS, Id, Pin, Ticket
from objd._devices import Streams
from objd._lookup import Presence
from objd._ranges import Read, Timeout
from objd._steps import Steps

# For less, a lookup and a read of the metadata take longer than the copy that they save.
_ARRAY_BYTES_MIN = 2 << 20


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
        # The object may be replaced or deleted meanwhile, and an older daemon reads no metadata.
        with contextlib.suppress(_errors.ExistsError, _errors.NotFoundError, _errors.RefusedError):
            [metadata] = yield from self._metadata(found)
            read_only = self._target.view()
            read_only.flags.writeable = False
            if any(metadata == _encoding.encode(Id.from_name(self._key), each)[1]
                   for each in (self._target, read_only, b"", memoryview(b""))):
                return (yield from self._data(found, self._target))
        return []

    def by_copy(self, found: Presence, too_large: Exception,
                streams: Streams | None = None) -> Steps:
        """Fills any target from a private copy of an object that does not fit into this node."""
        if not found.exists:
            raise too_large
        with contextlib.suppress(_errors.ExistsError):
            [metadata] = yield from self._metadata(found)
            copy = Copy(Id.from_name(self._key), found.size, metadata)
            yield from self._data(found, copy)
            if streams is not None and streams.devices:
                yield streams
            return [_filling.fill(self._target, cast(Pin, copy))]
        return []

    def _metadata(self, found: Presence) -> Steps:
        read = Read(self.timeout(), False, True, False, found.version, in_metadata=True)
        return read.as_bytes([(self._key, 0, found.metadata_size)])

    def _data(self, found: Presence, buffer: Any) -> Steps:
        read = Read(self.timeout(), False, True, False, found.version)
        return read.into([(self._key, 0, buffer)])
