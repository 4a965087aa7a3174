# SPDX-License-Identifier: Apache-2.0
"""Reads the samples of a data set by ranges, which leave no copies on this node.

Only data is read directly. The *catalog* of a data set therefore has the metadata of each
sample, with the size and version that it belongs to.
"""
import array
import contextlib
import pickle
import struct
from collections.abc import Sequence
from typing import Any, cast

from objd import _reports
from objd._calls import _batches, _writes
from objd._core import Id, Pin
from objd._errors import Error, ExistsError, RangeError
from objd._reads import _ranges
from objd._reads._lookup import Presence
from objd._reads._value_reads import Copy
from objd._store import Store
from objd._values import _encoding

_TOTAL = struct.Struct("<Q")  # the bytes of all samples; a stored catalog begins with it
_METADATA_BYTES_MAX = 16 << 20  # of all distinct metadata, which each reader holds
_SECONDS = 1.0  # a data set works without its catalog, so nothing waits long for it
_NO_ID = Id(bytes(16))


class Writer:
    """Puts the samples in their order, and then their catalog."""

    def __init__(self, store: Store, scope: str, replicas: int, timeout: float) -> None:
        self._store = store
        self._scope = scope
        self._replicas = replicas
        self._timeout = timeout
        self._numbers: dict[bytes, int] = {}  # of each distinct metadata, without its id
        self._metadata_bytes = 0
        self._kinds, self._sizes, self._versions = (array.array(code) for code in "IQQ")

    def put(self, keys: list[str], samples: _writes.Items) -> None:
        self._store._write(_writes.puts(samples, self._encode, self._timeout, scope=self._scope,
                                        replicas=self._replicas), False)
        for found in self._store.lookup(keys, _SECONDS):
            self._sizes.append(found.size)
            self._versions.append(found.version)

    def add_stored(self, keys: list[str]) -> None:
        """Like put(), for samples that exist."""
        found = self._store.lookup(keys)
        stored = _read_metadata(self._store, keys, found, self._timeout)
        for key, each, metadata in zip(keys, found, stored):
            self._add_metadata(Id.from_name(key), metadata)
            self._sizes.append(each.size)
            self._versions.append(each.version)

    def finish(self, key: str) -> None:
        if self._metadata_bytes > _METADATA_BYTES_MAX:
            return
        tables = list(self._numbers), self._kinds, self._sizes, self._versions
        with contextlib.suppress(Error):
            self._store.put(key, _TOTAL.pack(sum(self._sizes)) + pickle.dumps(tables, 5),
                            scope=self._scope, replicas=self._replicas, replace=True,
                            timeout=_SECONDS)

    def _encode(self, object_id: Id, value: object) -> tuple[list[_encoding.Part], bytes]:
        parts, metadata = _encoding.encode(object_id, value)
        self._add_metadata(object_id, metadata)
        return parts, metadata

    def _add_metadata(self, object_id: Id, metadata: bytes) -> None:
        if self._metadata_bytes <= _METADATA_BYTES_MAX:
            common = metadata.replace(bytes(object_id), bytes(_NO_ID), 1)
            if common not in self._numbers:
                self._metadata_bytes += len(common)
            self._kinds.append(self._numbers.setdefault(common, len(self._numbers)))


class Catalog:
    def __init__(self, stored: bytes) -> None:
        tables = pickle.loads(memoryview(stored)[_TOTAL.size:])
        self._metadata, self._kinds, self._sizes, self._versions = tables

    def read(self, store: Store, keys: Sequence[str], indices: Sequence[int]) -> list[Pin]:
        """Gets the samples instead if one was put again after the load."""
        copies = [Copy(_NO_ID, self._sizes[index], self._metadata[self._kinds[index]])
                  for index in indices]
        try:
            store.read_ranges_into([(key, 0, copy) for key, copy in zip(keys, copies)],
                                   if_version=[self._versions[index] for index in indices])
        except (ExistsError, RangeError):
            return _batches.pin_all(store, tuple(keys), ...)
        return cast(list[Pin], copies)


def read_sample(store: Store, key: str, found: Presence, timeout: float) -> Any:
    """Reads one sample without a catalog. Its tensors stay on the host."""
    [metadata] = _read_metadata(store, [key], [found], timeout)
    copy = Copy(Id.from_name(key), found.size, metadata)
    store.read_ranges_into([(key, 0, copy)], timeout, if_exists=True, if_version=found.version)
    return _encoding.decode(cast(Pin, copy), True, device="cpu")


def _read_metadata(store: Store, keys: list[str], found: list[Presence],
                   timeout: float) -> list[bytes]:
    read = _ranges.Read(timeout, False, True, False, [each.version for each in found],
                        in_metadata=True)
    ranges = [(key, 0, each.metadata_size) for key, each in zip(keys, found)]
    return cast(list[bytes], _ranges.run(store, read.as_bytes(ranges)))


def read_if_needed(store: Store, key: str) -> Catalog | None:
    """Returns None if the samples fit into this node's memory, or have no readable catalog."""
    with contextlib.suppress(Error):
        [total] = _TOTAL.unpack(store.read_range(key, 0, _TOTAL.size, _SECONDS, if_exists=True))
        if total > _reports.Node(store).capacity_bytes:
            return Catalog(store.read(key, if_exists=True))
    return None
