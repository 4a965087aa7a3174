# SPDX-License-Identifier: Apache-2.0
"""The reader for torch.distributed.checkpoint."""
import collections
import contextlib
import copy
import dataclasses
import functools
import logging
import operator
import os
import time
import traceback
import weakref
from collections.abc import Callable, Generator, Iterator
from typing import Any

import torch.distributed as dist
import torch.distributed.checkpoint as dcp

from objd import _naming, _reports
from objd._calls._batches import Deadline
from objd._errors import Error, NotFoundError
from objd._naming import Name, StoreLike
from objd._store import Store
from objd.torch import _export, _following, _planners, _tensor_reads
from objd.torch._checkpoint import check_id, finished
from objd.torch._saves import Checkpoint, Save, Saves
from objd.torch._shard_reads import ShardReads

_RETRY_SECONDS = 1.0

_log = logging.getLogger("objd")
# What load_newer() has loaded last, by a reader's arguments, since each call may have a new reader.
_followed: dict[tuple[object, ...], Save] = {}


def _agree(wait: _following.Wait, is_group: bool, group: Any) -> Save | Exception:
    """The first rank waits for all. It reports each round, or their group would time out."""
    outcome: list[Save | Exception | None] = [None]
    while (found := outcome[0]) is None:
        if not is_group or dist.get_rank(group) == 0:
            outcome[0] = wait.round()
        if is_group:
            first = 0 if group is None else dist.get_global_rank(group, 0)
            dist.broadcast_object_list(outcome, first, group)
    return found


class CheckpointReader(dcp.StorageReader):
    """Loads the newest checkpoint of `name`, or that of `step`, or the one `back` saves before.

    It loads in any sharding, and saves do not free the checkpoint meanwhile. One that is lost or
    out of reach raises. The metadata is unpickled. A reader serves one load at a time.
    """

    def __init__(self, store: StoreLike = None, name: Name = ..., *, step: int | None = None,
                 back: int = 0, timeout: float | None = 300.0) -> None:
        """`timeout` is for each batch of reads."""
        if operator.index(back) < 0:
            raise ValueError(f"back is {back}: pass 0 for the newest checkpoint, 1 for the next")
        self._saves = Saves(*_naming.store_and_name(store, name, "a checkpoint"), timeout)
        self._step = None if step is None else operator.index(step)
        self._back = back
        self._agreed: Save | None = None  # which the first rank of load_newer() holds for all
        self._loaded: Save | None = None  # by load_newer()
        self._save = Save("")
        self._metadata: Any = None
        self._release: Callable[[], object] | None = None
        self._failure: Any = None

    def exists(self) -> bool:
        """Returns whether there is a checkpoint to load. Raises if it is lost or out of reach."""
        if self._saves.find(self._choose) is not None:
            return True
        self._saves.check_absence()
        return False

    def checkpoints(self) -> list[Checkpoint]:
        """Returns a Checkpoint for each save, the newest first, so an index is a `back`."""
        return self._saves.describe()

    def load_newer(self, state_dict: dict[str, Any], after: int | None = None, *,
                   timeout: float | None = None, planner: Any = None, process_group: Any = None,
                   no_dist: bool = False) -> int:
        """Waits for a step above `after`, loads the newest one in place, and returns its step.

        If the run has gone back from `after`, its lower step is loaded. A step that is lost or out
        of reach is skipped. All ranks of the group call it, and load the same step. After `timeout`
        they all raise TimeoutError, and have then changed nothing. Beside a silent node that takes
        at least 2 s. The wait may outlast the timeout of the group. The other arguments are those
        of PyTorch's load().
        """
        is_group = not no_dist and dist.is_available() and dist.is_initialized()
        deadline, failure = Deadline(timeout), None
        while True:
            choose = functools.partial(self._choose_newer, after, deadline if failure else None)
            with contextlib.closing(_following.Wait(self._saves, choose, deadline)) as wait:
                outcome = _agree(wait, is_group, process_group)
                if isinstance(outcome, Exception):
                    raise failure or outcome  # TimeoutError would say that nothing has changed
                if outcome.step is None:
                    raise ValueError(f"the checkpoint of {self._saves.name!r} has no step: pass "
                                     "step= to its CheckpointWriter")
                self._agreed = outcome
                try:
                    dcp.load(state_dict, storage_reader=self, planner=planner,
                             process_group=process_group, no_dist=not is_group)
                    self._loaded = _followed[self._arguments()] = outcome
                    return outcome.step
                except dcp.CheckpointException as error:
                    causes = [cause for cause, _ in error.failures.values()]
                    if not all(isinstance(each, _following.UNREADABLE) for each in causes):
                        raise
                    if is_group and error.args[0] == "read_metadata":  # only this rank knows
                        raise
                    _log.warning("a load has failed, and is tried again: %s", causes[0])
                    failure = error
                finally:
                    self._agreed = None
            time.sleep(min(_RETRY_SECONDS, deadline.left()))

    def tensors(self, prefix: str = "") -> Generator[tuple[str, Any], None, None]:
        """Yields (name, tensor) for the names that begin with `prefix`, without the prefix.

        Each is a new, whole tensor on the CPU. Raises ValueError if there is none. The call chooses
        its checkpoint at the first tensor, and saves do not free that until the generator ends or
        is closed. Processes that must read the same step pass `step` to the reader.

        It needs private memory for one tensor and one shard. The processes of a node share the
        copies that it fetches. If the model is larger than the node's memory, a process that falls
        far behind fetches them again.
        """
        with self._opened() as source:
            chosen = _tensor_reads.select(_tensor_reads.of_checkpoint(source.metadata), prefix)
            reads = _tensor_reads.TensorReads(source.store, chosen, source.timeout)
            with contextlib.closing(reads):
                yield from reads

    def export(self, folder: str | os.PathLike[str], *,
               storage_options: dict[str, Any] | None = None) -> None:
        """Writes a folder that PyTorch's load() opens, at a path or a URL of fsspec.

        The files have about 4 GiB. Each appears when it is whole, and `.metadata` comes last.
        Raises FileExistsError if the folder has a checkpoint.

        `storage_options` are those of fsspec. The call writes past a cache such as `simplecache::`.
        PyTorch does not load every chained URL, so give it the plain one.
        """
        with self._opened() as source:
            _export.to_folder(source, folder, storage_options)

    def export_safetensors(self, path: str | os.PathLike[str], prefix: str = "", *,
                           storage_options: dict[str, Any] | None = None) -> None:
        """Writes the tensors whose names begin with `prefix` into one file, without the prefix.

        The tensors are whole, and other values are left out. The file appears when it is complete.
        Paths, URLs, caches and `storage_options` are as for export().
        """
        with self._opened() as source:
            _export.to_safetensors(source, path, prefix, storage_options)

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        check_id(checkpoint_id, self._saves.name)

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        return bool(os.fspath(checkpoint_id))

    def read_metadata(self, *args: Any, **kwargs: Any) -> Any:
        """PyTorch's load() drops an Exception, and then asks again for the rank's own metadata.

        That second call raises the cause as a CheckpointException, which load() lets through.
        """
        failure, self._failure = self._failure, None
        if failure is not None and "rank" in kwargs:
            raise dcp.CheckpointException("read_metadata", {kwargs["rank"]: failure})
        self._end_load()
        member = copy.copy(self._saves.store)
        try:
            self._save = self._agreed or self._hold(member, checks_shards=False)
            metadata = self._saves.metadata(self._save)
        except Exception as error:
            member.close()
            _log.error("the checkpoint cannot be loaded: %s", str(error))
            # This goes to the other ranks, and Python 3.13 cannot pickle frames.
            self._failure = error, traceback.StackSummary()
            raise
        # A load that fails in its planner tells the reader nothing, but drops the metadata.
        self._release = weakref.finalize(metadata, member.close)
        return metadata

    def set_up_storage_reader(self, metadata: Any, is_coordinator: bool, *args: Any,
                              **kwargs: Any) -> None:
        self._metadata = copy.copy(metadata)

    def prepare_local_plan(self, plan: Any) -> Any:
        node = _reports.Node(self._saves.store).id
        demand = {} if node is None else self._reads(plan).demand()
        return dataclasses.replace(plan, storage_data=(self._save.scope, node, demand))

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        if len({plan.storage_data[0] for plan in plans}) > 1:
            raise Error("the ranks found different checkpoints, since a save has just ended: load "
                        "again, or use load_newer()", self._saves.name)
        if self._agreed is None:  # load_newer() has checked its own
            self._saves.check(self._save)
        demands: dict[object, collections.Counter[str]] = collections.defaultdict(
            collections.Counter)
        for _, node, demand in (plan.storage_data for plan in plans):
            demands[node].update(demand)
        return [dataclasses.replace(plan, storage_data=demands[plan.storage_data[1]])
                for plan in plans]

    def read_data(self, plan: Any, planner: Any) -> Any:
        try:
            with self._saves.reading(self._save):
                self._reads(plan).run(planner, plan.storage_data or {},
                                      in_place=_planners.loads_in_place(planner))
        finally:
            self._end_load()
        return finished(None)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_release": None, "_failure": None}

    def _choose(self, saves: list[Save]) -> Save | None:
        newest_first = saves[::-1]
        while self._step is not None and newest_first and newest_first[0].step != self._step:
            del newest_first[0]
        return newest_first[self._back] if self._back < len(newest_first) else None

    def _hold(self, member: Store, checks_shards: bool = True) -> Save:
        save = self._saves.find(self._choose, member, checks_shards=checks_shards)
        if save is not None:
            return save
        steps = [each.step for each in self.checkpoints()]
        detail = "" if self._step is None else f", of the steps {steps}"
        raise NotFoundError(f"{len(steps)} checkpoints have this name{detail}", self._saves.name)

    def _choose_newer(self, after: int | None, retries_end: Deadline | None,
                      highest_step: int | None, saves: list[Save]) -> Save | None:
        save = self._choose(saves)
        if save is None or (retries_end is not None and retries_end.left() == 0):
            return None
        if after is None or save.step is None or save.step > after:
            return save
        for last in self._loaded, _followed.get(self._arguments()):
            if last is not None and last.step == after:
                return None if save == last else save
        has_gone_back = save is saves[-1] and highest_step is not None \
            and save.step < after <= highest_step
        return save if has_gone_back and save != self._loaded else None

    def _arguments(self) -> tuple[object, ...]:
        return self._saves.store.socket, self._saves.name, self._step, self._back

    @contextlib.contextmanager
    def _opened(self) -> Iterator[_export.Source]:
        saves = self._saves
        with copy.copy(saves.store) as member:
            save = self._hold(member)
            source = _export.Source(saves.store, saves.metadata(save), saves.timeout)
            with saves.reading(save):
                yield source

    def _reads(self, plan: Any) -> ShardReads:
        return ShardReads(self._saves.store, self._metadata, plan.items, self._saves.timeout)

    def _end_load(self) -> None:
        release, self._release = self._release, None
        if release is not None:
            release()
