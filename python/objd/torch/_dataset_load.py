# SPDX-License-Identifier: Apache-2.0
"""Puts the samples of a data set, once for the cluster, and puts lost ones again.

The process that holds the *claim* does either. Under a job's scope the samples get a scope of their
own, of which each job that uses them is a member.
"""
import contextlib
import copy
import hashlib
import logging
import os
import sys
import time
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from objd import _keeper, _reports
from objd._calls._batches import Deadline
from objd._calls._writes import Items
from objd._errors import (
    Error, ExistsError, LostError, NotFoundError, NotFoundInTimeError, ReadOnlyError, TimedOutError,
    UnavailableError)
from objd._store import Store
from objd.torch import _catalog, _source_check

_LOAD_BATCH = 256
_POLL_SECONDS = 0.25
# Each put of a load waits for room as long as `timeout`, but within these limits.
_PUT_SECONDS_MIN, _PUT_SECONDS_MAX = 1.0, 60.0
# Each process looks up so many samples itself. A larger data set is checked under the claim.
_LOOKUP_BATCH = 16384
_LOOKUP_SECONDS = 2.0  # a lookup of a silent node's object takes its whole timeout
_SAMPLE_SECONDS = 60.0  # for the read of a sample that is compared

_log = logging.getLogger("objd")


def _samples(source: Sequence[Any], batch: dict[str, int]) -> Items:
    """Returns an iterator, whose items a put copies, unless the source cannot reuse a buffer."""
    items = ((key, source[index]) for key, index in batch.items())
    arrays = (getattr(sys.modules.get("numpy"), name, None) for name in ("ndarray", "memmap"))
    return dict(items) if type(source) in (list, tuple, torch.Tensor, *arrays) else items


class Load:
    """The opening of a data set. Its samples stay while `member` is open."""

    def __init__(self, store: Store, name: str, replicas: int, timeout: float | None) -> None:
        self.member = copy.copy(store)
        self._name = name
        self._replicas = replicas
        self._is_source_checked = False  # whether the samples are known to be the source's
        self._deadline = Deadline(timeout)
        self._seconds = min(max(self._deadline.left(), _PUT_SECONDS_MIN), _PUT_SECONDS_MAX)
        digest = hashlib.sha256(ascii((os.geteuid(), name)).encode()).hexdigest()
        self._shared_scope = f"samples-{digest[:32]}"

    def run(self, source: Sequence[Any] | None) -> int:
        """Returns the number of samples."""
        while True:
            length = self._complete(source)
            if source is not None and not self._is_source_checked:
                self._check_source(source, range(length))
            with contextlib.suppress(NotFoundError):  # its last job has ended just now
                self._join()
                return length

    def _complete(self, source: Sequence[Any] | None) -> int:
        self._is_source_checked = False
        checked = self._version("samples/checked")
        while True:
            length = self._length(source)
            if source is None:
                if length is not None and not self._version("loader"):
                    break
            elif length is not None and (self._version("samples/checked") not in (0, checked)
                                         or (length <= _LOOKUP_BATCH and not self._lost(length))):
                break
            elif self._try_to_complete(source, exists=length is not None):
                length = len(source)
                break
            if self._deadline.left() == 0:
                if length is not None:
                    break
                raise NotFoundInTimeError("no process has loaded this data set in time", self._name)
            time.sleep(min(_POLL_SECONDS, self._deadline.left()))
        return length

    def _version(self, part: str) -> int:
        return self.member.lookup([f"{self._name}/{part}"], _LOOKUP_SECONDS)[0].version

    def _length(self, source: Sequence[Any] | None) -> int | None:
        """Waits for a length that is on another node or in storage, but not for its put."""
        while True:
            try:
                length: int | None = self.member.get(f"{self._name}/length", if_exists=True,
                                                     default=None)
                break
            except LostError:
                return None
            except (TimedOutError, UnavailableError):  # its node will return, or be lost
                if self._deadline.left() == 0:
                    raise
                time.sleep(_POLL_SECONDS)
        if length is not None and source is not None and len(source) != length:
            raise self._mismatch(f"has {length} samples, but the source has {len(source)}")
        return length

    def _check_source(self, source: Sequence[Any], indices: Sequence[int]) -> None:
        """Raises if the first, the middle or the last of these samples is not the source's."""
        places = {0, len(indices) // 2, len(indices) - 1} if indices else set()
        chosen = {self._key(indices[place]): indices[place] for place in sorted(places)}
        stored = {}
        for (key, index), found in zip(chosen.items(), self.member.lookup(chosen, _LOOKUP_SECONDS)):
            if found.exists:
                # It may have been lost or put again just now.
                with contextlib.suppress(NotFoundError, LostError, ExistsError):
                    stored[index] = _catalog.read_sample(self.member, key, found, _SAMPLE_SECONDS)
        if (changed := _source_check.find_change(source, stored)) is not None:
            raise self._mismatch(f"has another sample at {changed} than the source")

    def _mismatch(self, text: str) -> ValueError:
        return ValueError(f"the data set {self._name!r} {text}: use another name, or open it "
                          "without a source and delete() it")

    def _key(self, index: int) -> str:
        return f"{self._name}/samples/{index}"

    def _batches(self, indices: Sequence[int], size: int) -> Iterator[dict[str, int]]:
        for start in range(0, len(indices), size):
            yield {self._key(index): index for index in indices[start:start + size]}

    def _lost(self, length: int) -> list[int]:
        """Includes the samples of silent nodes, since a job restarts before those count as lost."""
        return [index for batch in self._batches(range(length), _LOOKUP_BATCH)
                for index, found in zip(batch.values(), self.member.lookup(batch, _LOOKUP_SECONDS))
                if not found.exists]

    def _try_to_complete(self, source: Sequence[Any], exists: bool) -> bool:
        """Returns False if another process has the claim, which ends when that process dies."""
        with contextlib.ExitStack() as stack:
            try:
                claim = stack.enter_context(
                    self.member.scope(f"dataset-{uuid.uuid4().hex}", grace=0))
                claim.put(f"{self._name}/loader", b"", timeout=self._seconds)
            except ExistsError:
                return False
            except Error as error:
                if not exists:
                    raise
                if not isinstance(error, ReadOnlyError):
                    _log.warning("lost samples of %r cannot be put again: %s", self._name, error)
                return True
            try:
                if self._length(source) is None:
                    self._load(source, self._new_scope())
                else:
                    self._repair(source, self._stored_scope())
                self._is_source_checked = True
            finally:
                with contextlib.suppress(Error):  # objd ends it too, but a silent node delays that
                    claim.end()
        return True

    def _new_scope(self) -> str:
        job = os.environ.get("OBJD_SCOPE", "")
        if not job or job in _reports.lasting_scopes(self.member):
            return job
        return self.member.scope(self._shared_scope).name

    def _stored_scope(self) -> str:
        key = f"{self._name}/length"
        return self.member.describe(key, cluster=not self.member._contains(key)).scope or ""

    def _load(self, source: Sequence[Any], scope: str) -> None:
        store, name = self.member, self._name
        _reports.warn_of_few_nodes(store, name, self._replicas)
        store.delete_prefix(f"{name}/samples/")  # left by a load that failed
        try:
            writer = _catalog.Writer(store, scope, self._replicas, self._seconds)
            for batch in self._batches(range(len(source)), _LOAD_BATCH):
                writer.put(list(batch), _samples(source, batch))
            writer.finish(f"{name}/samples/catalog")
            self._note_check(len(source), scope)
        except BaseException:
            with contextlib.suppress(Error):  # the samples must not keep the store full
                store.delete_prefix(f"{name}/samples/")
            raise
        store.put(f"{name}/length", len(source), scope=scope, replicas=self._replicas,
                  timeout=self._seconds)

    def _repair(self, source: Sequence[Any], scope: str) -> None:
        lost = self._lost(len(source))
        # The samples of a changed source must not join the old ones.
        indices = range(len(source))
        self._check_source(source, sorted({*indices}.difference(lost)) if lost else indices)
        if lost:
            _log.warning("%d samples of %r are lost or out of reach, and are put again", len(lost),
                         self._name)
            _reports.warn_of_few_nodes(self.member, self._name, self._replicas)
            for batch in self._batches(lost, _LOAD_BATCH):
                self.member.put_many(_samples(source, batch), scope=scope, replicas=self._replicas,
                                     replace=True, timeout=self._seconds)
            with contextlib.suppress(Error):  # readers notice an outdated catalog
                writer = _catalog.Writer(self.member, scope, self._replicas, self._seconds)
                for batch in self._batches(range(len(source)), _LOOKUP_BATCH):
                    writer.add_stored(list(batch))
                writer.finish(f"{self._name}/samples/catalog")
        self._note_check(len(source), scope)

    def _note_check(self, length: int, scope: str) -> None:
        """Tells the processes that wait for the claim that they need not check again."""
        if length > _LOOKUP_BATCH:
            with contextlib.suppress(Error):
                self.member.put(f"{self._name}/samples/checked", b"", scope=scope, replace=True)

    def _join(self) -> None:
        try:
            if (scope := self._stored_scope()).startswith("samples-"):
                self.member.scope(scope)
                self._stored_scope()
                if job := os.environ.get("OBJD_SCOPE"):
                    _keeper.keep(self.member, scope, job)
        except NotFoundError:
            raise
        except (Error, OSError) as error:
            _log.warning("the data set %r may end before this job: %s", self._name, error)
