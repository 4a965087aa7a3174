# SPDX-License-Identifier: Apache-2.0
"""The writer for torch.distributed.checkpoint. _saves.py says how a save becomes a checkpoint.

Saves of one writer may overlap, and PyTorch passes no argument that names a save. But it runs each
save in one thread, so what belongs to a save is kept with that thread, and never in the writer.
"""
import contextlib
import dataclasses
import logging
import operator
import os
import threading
import traceback
from typing import Any, NamedTuple

import torch
from torch.distributed.checkpoint import StorageWriter, staging
from torch.distributed.checkpoint.storage import WriteResult

from objd import _naming
from objd._core import PutOptions
from objd._errors import Error
from objd._naming import Name, StoreLike
from objd._replicas import Replicas
from objd.torch import _planners
from objd.torch._commits import count_objects
from objd.torch._packs import Packer
from objd.torch._saves import UNNUMBERED, Save, Saves, give_up

_log = logging.getLogger("objd")


def finished(value: object) -> Any:
    future = torch.futures.Future()
    future.set_result(value)
    return future


def check_id(checkpoint_id: str | os.PathLike[str] | None, name: str) -> None:
    """`keep` and the choice of the newest checkpoint need all saves of a run under one name."""
    if checkpoint_id and (given := os.fspath(checkpoint_id)) != name:
        raise _refusal(f"checkpoint_id is {given!r}, but the storage has the name {name!r}: drop "
                       "checkpoint_id, and pass step= to tell the saves of one name apart")


def _refusal(text: str) -> ValueError:
    """It is logged too, since a program may never look at the future of an async_save()."""
    _log.error("%s", text)
    return ValueError(text)


def _is_called_by_async_save() -> bool:
    """PyTorch tells a writer nothing about the thread or process that it has started for it."""
    return any(frame.f_globals.get("__name__", "").startswith("torch.distributed.checkpoint._async")
               for frame, _ in traceback.walk_stack(None))


class _ThreadState(threading.local):
    staged: tuple[str, Save] | None = None  # as async_save() has started it in another thread
    start: "tuple[CheckpointWriter, Save] | None" = None
    order: "_Order | None" = None  # the last one that has reached this thread
    is_in_background = False  # whether this thread's save runs beside the training


_thread = _ThreadState()


@dataclasses.dataclass
class _Order:
    """Tells a rank which save it writes.

    It travels in the plan. A planner that caches plans hands the writer an earlier plan instead,
    so an order also announces itself to the thread that makes or unpickles it.
    """

    name: str
    save: Save
    replicas: Replicas
    rank: int
    is_done: bool = False

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        _thread.order = self


class _Written(NamedTuple):
    """What a rank tells the coordinator about a shard."""

    key: str
    offset: int
    dtype: Any  # None unless it is a tensor with elements


class _Staged(dict[str, Any]):
    """The copy of an asynchronous save's state, which knows when async_save() was called.

    The thread or process that saves it may be late by seconds. It begins by calling items().
    """

    def __init__(self, state: dict[str, Any], name: str, save: Save) -> None:
        super().__init__(state)
        self._start = name, save
        self._stager = os.getpid(), threading.get_ident()

    def items(self) -> Any:
        if self._stager != (os.getpid(), threading.get_ident()):
            _thread.staged = self._start
        return super().items()


class CheckpointWriter(StorageWriter, staging.BlockingAsyncStager):
    """Saves under `name`, and keeps its newest `keep` checkpoints. A save is atomic.

    A save that begins after another has returned is the newer one. Saves that overlap are ordered
    by `step`, or else by their start.
    """

    def __init__(self, store: StoreLike = None, name: Name = ..., *, step: int | None = None,
                 keep: int = 2, replicas: int | None = None, durable: bool = False,
                 timeout: float | None = 300.0, grace: float = 30.0) -> None:
        """`step` is the step of this writer's saves, so make a writer for each step.

        A save frees all but the newest `keep` checkpoints. One that is being loaded is freed after
        that load. `timeout` is for each batch of puts. What killed ranks have written is freed
        `grace` seconds after the last rank has stopped writing.

        A checkpoint has two replicas, or one while only one node can take it. A number for
        `replicas` is as for Store.put(), and so is `durable`.
        """
        staging.BlockingAsyncStager.__init__(self)
        store, name = _naming.store_and_name(store, name, "a checkpoint")
        if operator.index(keep) < 1:
            raise ValueError(f"keep is {keep}: keep at least one checkpoint")
        if replicas is not None:
            PutOptions(name, None, False, None, None, False, replicas)  # validates it now
        self._saves = Saves(store, name, timeout, keep, replicas, durable, grace)
        self._step = None if step is None else operator.index(step)
        self._made = Save.start()

    def delete(self) -> None:
        """Frees all checkpoints of this name, and what is left of lost ones."""
        self._saves.delete()

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        check_id(checkpoint_id, self._saves.name)

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        return bool(os.fspath(checkpoint_id))

    def stage(self, state_dict: dict[str, Any]) -> dict[str, Any]:
        """async_save() calls this in its caller's thread, unless it is given another stager."""
        save = self._saves.start()
        if not hasattr(staging, "DefaultStager"):
            return _Staged(super().stage(state_dict), self._saves.name, save)
        # async_save() would have used this one. It keeps its copy until it is closed.
        stager = staging.DefaultStager(staging.StagingOptions(False, False, False, False))
        try:
            return _Staged(stager.stage(state_dict), self._saves.name, save)
        finally:
            stager.close()
            with contextlib.suppress(AttributeError):  # PyTorch 2.10's close() omits this
                stager._state_dict_stager.close()

    def storage_meta(self) -> None:
        """This is the first call of each save, before any of the planner's."""
        _thread.start = self, self._start()
        _thread.staged = None

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        if not is_coordinator:
            _thread.start = None
        if not kwargs.get("use_collectives", True):
            raise ValueError("an atomic save needs a coordinator: drop use_collectives=False")

    def prepare_local_plan(self, plan: Any) -> Any:
        return plan

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        start, _thread.start = _thread.start, None
        save = start[1] if start and start[0] is self else Save.start()
        save, replicas = self._saves.plan(dataclasses.replace(save, step=self._step))
        orders = [_Order(self._saves.name, save, replicas, rank) for rank in range(len(plans))]
        _thread.order = orders[0]  # nothing is pickled without a process group
        return [dataclasses.replace(plan, storage_data=order) for plan, order in zip(plans, orders)]

    def write_data(self, plan: Any, planner: Any) -> Any:
        orders = [each for each in (_thread.order, plan.storage_data)
                  if isinstance(each, _Order) and not each.is_done]
        if not orders:
            raise Error("the planner has dropped the writer's part of the plan: keep "
                        "`storage_data` in finish_plan()", self._saves.name)
        order = orders[-1] if orders[-1].save == orders[0].save else orders[0]  # or it is cached
        order.is_done = True
        saves, results = self._of(order.name), []
        with saves.writing(order.save, _thread.is_in_background) as member:
            packer = Packer(saves, order.save, order.replicas, order.rank, member)
            for item, data, dtype, is_lent in _planners.resolve(planner, plan.items):
                written = _Written(*packer.add(data, is_lent), dtype if data.nbytes else None)
                results.append(WriteResult(item.index, data.nbytes, written))
            packer.flush()
        _thread.order = order  # for finish(), also if the planner has made a save of its own
        return finished(results)

    def finish(self, metadata: Any, results: list[list[Any]]) -> None:
        order = _thread.order
        shards = [(each.index, each.storage_data, each.size_in_bytes)
                  for part in results for each in part]
        places = {index: (written.key, written.offset, size) for index, written, size in shards}
        keys = {key for key, _, _ in places.values()}
        if order is None or any(order.save.scope not in key for key in keys):
            raise Error("the ranks have written different saves: give each of the saves that "
                        "overlap a process group of its own", self._saves.name)
        save = dataclasses.replace(order.save, objects=count_objects(keys),
                                   size=sum(size for _, _, size in places.values()))
        saves = self._of(order.name)
        dtypes = [(index.fqn, written.dtype) for index, written, _ in shards if written.dtype]
        try:
            # A planner that caches plans passes the same metadata to saves that overlap.
            own = _planners.with_dtypes(metadata, dtypes)
        except TypeError:
            give_up(saves.store, save)
            raise
        saves.commit(save, dataclasses.replace(own, storage_data=places), order.replicas)
        metadata.storage_data = places

    def _start(self) -> Save:
        if _thread.staged:
            _thread.is_in_background = True
            staged_name, save = _thread.staged
            is_own = staged_name == self._saves.name
            return save if is_own else dataclasses.replace(save, number=UNNUMBERED)
        save, made = self._saves.start(), self._made
        _thread.is_in_background = _is_called_by_async_save()
        if not _thread.is_in_background:
            return save
        # With another stager, the last sign of async_save() was the making of this step's writer.
        if self._step is None:
            raise _refusal(f"a save of {self._saves.name!r} with an async_stager could pass for "
                           "newer than a later one: make a CheckpointWriter with step= for each "
                           "save, or drop async_stager")
        return dataclasses.replace(save, process=made.process, monotonic_ns=made.monotonic_ns)

    def _of(self, name: str) -> Saves:
        return dataclasses.replace(self._saves, name=name)
