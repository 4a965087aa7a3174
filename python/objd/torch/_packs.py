# SPDX-License-Identifier: Apache-2.0
"""Stores the shards of one rank. Small ones are packed together into one object."""
import time
from typing import Any

from objd import _reports, _tensors
from objd._calls._batches import Deadline
from objd._device._devices import as_integers
from objd._errors import StoreFullError, TimedOutError, TooLargeError, UnavailableError
from objd._replicas import Replicas, do_others_lack_room
from objd._store import Store
from objd.torch._saves import Save, Saves

# A shard of this size is broadcast by itself, so a reader that wants only it gets no others.
_ALONE_BYTES = 4 << 20
_PACK_BYTES_MAX = 256 << 20
_PACKS_IN_MEMORY = 4  # a checkpoint that is larger than memory is spilled pack by pack
# Shards that are not contiguous are copied, so one batch must not hold all of them.
_BATCH_BYTES = 256 << 20
_ALIGNMENT = 64
# A put gets this long, and time for its bytes, before the packer asks whether room can come.
_PATIENCE_SECONDS = 1.0
_SLOW_BYTES_PER_SECOND = 50e6
_OTHERS_SECONDS = 4.0  # for which other nodes may lack room while no save is leaving
_USABLE_SHARE = 0.95  # of a node's memory; the rest may be scattered

_Batch = dict[str, list[Any]]  # of memoryviews, and of tensors on a device


def _size(batch: _Batch) -> int:
    return sum(part.nbytes for parts in batch.values() for part in parts)


class Packer:
    """`member` is a member of the save's scope. The shards must not change until flush()."""

    def __init__(self, saves: Saves, save: Save, replicas: Replicas, rank: int,
                 member: Store) -> None:
        self._saves = saves
        self._save = save
        self._replicas = replicas
        self._rank = rank
        self._member = member
        self._node = _reports.Node(member)
        self._pack_bytes_max = min(_PACK_BYTES_MAX, self._node.capacity_bytes // _PACKS_IN_MEMORY)
        self._count = 0
        self._batch: _Batch = {}
        self._batch_bytes = 0
        self._pack = ""  # the key of the pack that takes further shards
        self._pack_bytes = 0

    def add(self, data: Any, is_lent: bool = False) -> tuple[str, int]:
        """Returns the key of the shard's object, and its offset there.

        With `is_lent`, a tensor on a device may change after this call.
        """
        if is_lent and not isinstance(data, memoryview):
            if data.nbytes >= _ALONE_BYTES:
                key = self._new_object()
                self._put({key: [*self._batch.pop(key), data]})
                return key, 0
            data = as_integers(_tensors.resolved(data)).clone()
        if data.nbytes >= _ALONE_BYTES:
            key, offset = self._new_object(), 0
        else:
            padding = -self._pack_bytes % _ALIGNMENT
            if not self._pack or self._pack_bytes + padding + data.nbytes > self._pack_bytes_max:
                self._pack, self._pack_bytes = self._new_object(), 0
            elif padding:
                self._batch[self._pack].append(memoryview(bytes(padding)))
                self._pack_bytes += padding
            key, offset = self._pack, self._pack_bytes
            self._pack_bytes += data.nbytes
        self._batch[key].append(data)
        self._batch_bytes += data.nbytes
        if self._batch_bytes - self._pack_bytes >= _BATCH_BYTES:
            self._put({name: self._batch.pop(name) for name in list(self._batch)
                       if name != self._pack})
            self._batch_bytes = self._pack_bytes
        return key, offset

    def flush(self) -> None:
        self._put(self._batch)

    def _new_object(self) -> str:
        key = self._saves.shard_key(self._save, self._rank, self._count)
        self._count += 1
        self._batch[key] = []
        return key

    def _put(self, batch: _Batch) -> None:
        """Puts in attempts that grow longer, and gives up when waiting cannot bring room."""
        saves, replicas = self._saves, self._replicas
        deadline = Deadline(saves.timeout)
        passes = replicas.count + saves.durable
        seconds = _PATIENCE_SECONDS + _size(batch) * passes / _SLOW_BYTES_PER_SECOND
        while batch:
            is_last, began = seconds >= deadline.left(), time.monotonic()
            outcomes = self._member.put_buffers(batch, return_exceptions=True,
                                                replicas=replicas.count,
                                                timeout=min(seconds, deadline.left()),
                                                **saves.put_options(self._save))
            batch = {key: batch[key] for key, error in zip(batch, outcomes) if error is not None}
            if (error := next(filter(None, outcomes), None)) is None:
                return
            if isinstance(error, StoreFullError) and not isinstance(error, TooLargeError):
                if is_last or self._is_too_small(_size(batch), error, seconds):
                    raise self._explain(error)
            elif is_last or not isinstance(error, (TimedOutError, UnavailableError)):
                raise error
            else:
                has_waited = time.monotonic() - began >= seconds / 2
                if not (replicas.reconsider(self._member, error) or has_waited):
                    raise error
            seconds *= 2

    def _explain(self, error: StoreFullError) -> StoreFullError:
        count, saves = self._replicas.count, self._saves
        copies = "" if count == 1 else f" Each has {count} copies; replicas=1 saves only one."
        return StoreFullError(
            f"a save needs room beside the keep={saves.keep} checkpoints before it: lower `keep`, "
            f"or give objd more memory or storage.{copies} {error}", saves.name)

    def _is_too_small(self, size: int, error: StoreFullError, waited_seconds: float) -> bool:
        """Other ranks are likely to put as many replicas here as this one puts elsewhere."""
        if self._saves.is_leaving(self._save):
            return False
        if do_others_lack_room(error) and waited_seconds >= _OTHERS_SECONDS:
            return True
        before, node = self._node, _reports.Node(self._member)
        self._node = node
        return (node.kept_bytes + size * self._replicas.count > node.capacity_bytes * _USABLE_SHARE
                and node.given_bytes == before.given_bytes and not node.can_spill(size))
