# SPDX-License-Identifier: Apache-2.0
"""Storage for torch.distributed.checkpoint.

Each save has a scope of its own, which owns an object for each shard and one commit with the
metadata. Readers find only commits. The scope becomes lasting after the commit, so objd itself
frees what a failed save leaves, even if all its processes are killed.
"""
import contextlib
import dataclasses
import io
import logging
import operator
import os
import uuid
from typing import Any

import torch
from torch.distributed.checkpoint import StorageReader, StorageWriter
from torch.distributed.checkpoint.planner import LoadItemType, WriteItemType
from torch.distributed.checkpoint.storage import WriteResult

from objd import _buffers
from objd._core import PutOptions
from objd._errors import Error, LostError, NotFoundError, TimedOutError
from objd._listing import Entry
from objd._store import Store, check_store

# Shards that are not contiguous are copied, so one batch must not hold all of them.
_BATCH_BYTES = 256 << 20

_log = logging.getLogger("objd")


def _new_scope() -> str:
    return f"checkpoint-{uuid.uuid4().hex}"


def _finished(value: object) -> Any:
    future = torch.futures.Future()
    future.set_result(value)
    return future


class _Named:
    def __init__(self, store: Store, name: str, timeout: float | None) -> None:
        check_store(store)
        if not isinstance(name, str) or not name:
            raise ValueError(f"the name of a checkpoint is a str that is not empty, not {name!r}")
        self._store = store
        self._name = name
        self._timeout = timeout

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        if checkpoint_id:
            self._name = os.fspath(checkpoint_id)

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        return bool(os.fspath(checkpoint_id))

    def _commits(self) -> list[tuple[int, Entry]]:
        """Returns the commits with their numbers, the oldest first."""
        prefix = f"{self._name}/commits/"
        found = [(str(entry.name).removeprefix(prefix), entry)
                 for entry in self._store.list(prefix, cluster=True) if entry.state != "creating"]
        return [(int(rest.partition("-")[0]), entry) for rest, entry in found
                if "/" not in rest and rest.partition("-")[0].isdigit()]


class CheckpointWriter(_Named, StorageWriter):
    """Saves under `name`, and keeps its last `keep` checkpoints. A save is atomic.

    `replicas` and `durable` are as for put(), and `timeout` is for each batch of puts. What killed
    ranks have written is freed `grace` seconds after the last rank has stopped writing.
    """

    def __init__(self, store: Store, name: str, *, keep: int = 2, replicas: int = 1,
                 durable: bool = False, timeout: float | None = 300.0, grace: float = 30.0) -> None:
        super().__init__(store, name, timeout)
        if operator.index(keep) < 1:
            raise ValueError(f"keep is {keep}: keep at least one checkpoint")
        PutOptions(name, None, False, None, None, False, replicas)  # validates the options now
        self._keep = keep
        self._replicas = replicas
        self._durable = durable
        self._grace = grace

    def delete(self) -> None:
        """Frees all checkpoints of this name."""
        self._free(self._commits())

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        if not kwargs.get("use_collectives", True):
            raise ValueError("an atomic save needs a coordinator: drop use_collectives=False")

    def prepare_local_plan(self, plan: Any) -> Any:
        return plan

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        scope = _new_scope()
        return [dataclasses.replace(plan, storage_data=(scope, rank))
                for rank, plan in enumerate(plans)]

    def write_data(self, plan: Any, planner: Any) -> Any:
        name, rank = plan.storage_data
        with self._store.scope(name, grace=self._grace) as scope:
            try:
                return _finished(self._write(plan.items, planner, name, rank))
            except BaseException:
                with contextlib.suppress(Error):
                    scope.end()
                raise

    def finish(self, metadata: Any, results: list[list[Any]]) -> None:
        metadata.storage_data = {each.index: each.storage_data for part in results for each in part}
        keys = list(metadata.storage_data.values())
        # The writer keeps no state of a save, since asynchronous ones may overlap.
        name = keys[0].split("/")[-3] if keys else _new_scope()
        with self._store.scope(name, grace=self._grace) as scope:
            try:
                self._check_shards(keys)
                earlier = self._commits()
                number = earlier[-1][0] + 1 if earlier else 0
                scope.put(f"{self._name}/commits/{number:012}-{name}", metadata, visible=True,
                          timeout=self._timeout, replicas=self._replicas, durable=self._durable)
                self._store.scope(name, lasting=True).close()
            except BaseException:
                with contextlib.suppress(Error):
                    scope.end()
                raise
        self._free(earlier[:max(len(earlier) + 1 - self._keep, 0)])

    def _free(self, commits: list[tuple[int, Entry]]) -> None:
        for _, entry in commits:
            if entry.scope:
                self._store.scope(entry.scope).end()

    def _write(self, items: list[Any], planner: Any, scope: str, rank: int) -> list[Any]:
        results = []
        batch: dict[str, list[memoryview]] = {}
        batch_bytes = 0
        for number, item in enumerate(items):
            data = planner.resolve_data(item)
            data = _buffers.source(data.getbuffer() if item.type == WriteItemType.BYTE_IO else data)
            key = f"{self._name}/shards/{scope}/{rank}/{number}"
            results.append(WriteResult(item.index, data.nbytes, key))
            batch[key] = [data]
            batch_bytes += data.nbytes
            if batch_bytes >= _BATCH_BYTES or number == len(items) - 1:
                self._store.put_buffers(batch, scope=scope, timeout=self._timeout, visible=True,
                                        replicas=self._replicas, durable=self._durable)
                batch, batch_bytes = {}, 0
        return results

    def _check_shards(self, keys: list[str]) -> None:
        for key, found in zip(keys, self._store.lookup(keys)):
            if not found:
                raise LostError("this shard is gone, so the save was given up: its node failed, or "
                                "a rank was later than `grace`", key)


class CheckpointReader(_Named, StorageReader):
    """Loads the newest checkpoint of `name`, or the one `back` saves before it, in any sharding.

    It reads byte ranges, and leaves no shard on this node. The metadata is unpickled.
    """

    def __init__(self, store: Store, name: str, *, back: int = 0,
                 timeout: float | None = 300.0) -> None:
        super().__init__(store, name, timeout)
        if operator.index(back) < 0:
            raise ValueError(f"back is {back}: pass 0 for the newest checkpoint, 1 for the next")
        self._back = back
        self._commit = ""
        self._metadata: Any = None

    def exists(self) -> bool:
        """Returns whether there is a checkpoint to load."""
        return len(self._commits()) > self._back

    def read_metadata(self) -> Any:
        try:
            commits = self._commits()
            if len(commits) <= self._back:
                raise NotFoundError(f"{len(commits)} checkpoints have this name", self._name)
            self._commit = str(commits[-1 - self._back][1].name)
            return self._store.get(self._commit, timeout=self._timeout, if_exists=True)
        except Exception as error:  # PyTorch 2.10 drops it, and says only "metadata is None"
            _log.error("the checkpoint cannot be loaded: %s", str(error))
            raise

    def set_up_storage_reader(self, metadata: Any, is_coordinator: bool, *args: Any,
                              **kwargs: Any) -> None:
        self._metadata = metadata

    def prepare_local_plan(self, plan: Any) -> Any:
        return dataclasses.replace(plan, storage_data=self._commit)

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        if len({plan.storage_data for plan in plans}) > 1:
            raise Error("the ranks found different checkpoints, since a save has just ended: load "
                        "again", self._name)
        return plans

    def read_data(self, plan: Any, planner: Any) -> Any:
        direct = []
        for item in plan.items:
            key = self._metadata.storage_data[item.storage_index]
            if item.type == LoadItemType.BYTE_IO:
                data = self._store.read_range(key, 0, None, self._timeout, if_exists=True,
                                              clip=True)
                planner.load_bytes(item, io.BytesIO(data))
                continue
            target = planner.resolve_tensor(item).detach()
            part = self._part_of_shard(item)
            offset = part.storage_offset() * part.element_size()
            if part.is_contiguous() and target.is_contiguous() and target.is_cpu \
                    and part.dtype == target.dtype:
                direct.append((item, (key, offset, target)))
            elif target.numel() > 0:
                target.copy_(self._span(key, offset, part).as_strided(part.shape, part.stride()))
                planner.commit_tensor(item, target)
        self._store.read_ranges_into([each for _, each in direct], self._timeout, if_exists=True)
        for item, (_, _, target) in direct:
            planner.commit_tensor(item, target)
        return _finished(None)

    def _span(self, key: str, offset: int, part: Any) -> Any:
        """Returns the elements from the part's first to its last. A local shard is not copied."""
        count = 1 + sum((size - 1) * step for size, step in zip(part.shape, part.stride()))
        with contextlib.suppress(NotFoundError, TimedOutError):
            shard = self._store.get(key, timeout=0, writable=True)
            return torch.frombuffer(shard, dtype=part.dtype, count=count, offset=offset)
        staged = torch.empty(count, dtype=part.dtype, device="cpu")
        self._store.read_ranges_into([(key, offset, staged)], self._timeout, if_exists=True)
        return staged

    def _part_of_shard(self, item: Any) -> Any:
        """Returns a meta tensor with the offset and strides of the wanted elements."""
        stored = self._metadata.state_dict_metadata[item.storage_index.fqn]
        shape = next(chunk.sizes for chunk in stored.chunks
                     if chunk.offsets == item.storage_index.offset)
        part = torch.empty(shape, dtype=stored.properties.dtype, device="meta")
        for axis, (start, length) in enumerate(zip(item.storage_offsets, item.lengths)):
            part = part.narrow(axis, start, length)
        return part
