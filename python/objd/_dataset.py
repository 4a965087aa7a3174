# SPDX-License-Identifier: Apache-2.0
"""A data set for PyTorch whose samples are objects."""
import contextlib
import operator
import uuid
from collections.abc import Iterable, Sequence, Sized
from typing import Any

import torch

from objd import _batches, _encoding
from objd._batches import Deadline
from objd._errors import Error, ExistsError, NotFoundInTimeError
from objd._store import Store, check_store

_LOAD_BATCH = 256
_POLL_SECONDS = 0.5  # how soon a waiting process notices that the loading one has died


class Dataset(torch.utils.data.Dataset):
    """The samples under `name`. One process of the cluster copies them from `source`, once.

    The others wait up to `timeout` for it, and one of them takes over if it dies. Without a source
    the process only waits. Samples are copy-on-write, so transforms may work in place.
    """

    def __init__(self, store: Store, name: str, source: Sequence[Any] | None = None, *,
                 replicas: int = 1, timeout: float | None = 3600.0) -> None:
        check_store(store)
        if not isinstance(name, str) or not name:
            raise ValueError(f"the name of a data set is a str that is not empty, not {name!r}")
        if source is not None and not isinstance(source, Sized):
            raise TypeError(f"a {type(source).__name__} is no source: pass a sequence, or a data "
                            "set that has a length and takes indices")
        self._store = store
        self._name = name
        deadline = Deadline(timeout)
        seconds = 0.0
        while (length := store.get(f"{name}/length", timeout=seconds, default=None)) is None:
            if source is not None and self._try_to_load(source, replicas):
                continue
            if deadline.left() == 0:
                raise NotFoundInTimeError("no process has loaded this data set in time", name)
            seconds = _POLL_SECONDS
        if source is not None and len(source) != length:
            raise ValueError(f"the data set {name!r} has {length} samples, but the source has "
                             f"{len(source)}: use another name, or delete the prefix '{name}/'")
        self._length: int = length

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, index: int) -> Any:
        return self._store.get(self._key(index), writable=True)

    def __getitems__(self, indices: Iterable[int]) -> list[Any]:
        pins = _batches.pin_all(self._store, self._keys(indices), ...)
        return _encoding.decode_alike(pins) if pins else []

    def prefetch(self, indices: Iterable[int]) -> None:
        """Starts to bring these samples to this node, in order, and returns at once."""
        self._store.prefetch(self._keys(indices))

    def _keys(self, indices: Iterable[int]) -> tuple[str, ...]:
        prefix, length = f"{self._name}/samples/", self._length
        return tuple([f"{prefix}{index}" if type(index) is int and 0 <= index < length
                      else self._key(index) for index in indices])

    def _key(self, index: int) -> str:
        if not -self._length <= (index := operator.index(index)) < self._length:
            raise IndexError(f"the data set {self._name!r} has {self._length} samples, and none "
                             f"at {index}")
        return f"{self._name}/samples/{index % self._length}"

    def _try_to_load(self, source: Sequence[Any], replicas: int) -> bool:
        """Returns False if another process is loading. The claim ends when its process dies."""
        store, name = self._store, self._name
        with store.scope(f"dataset-{uuid.uuid4().hex}", grace=0) as claim:
            try:
                claim.put(f"{name}/loader", b"", exclusive=True)
            except ExistsError:
                return False
            if store.get(f"{name}/length", default=None) is not None:
                return True
            store.delete_prefix(f"{name}/samples/")  # left by a load that failed
            try:
                self._put_samples(source, replicas)
            except BaseException:
                with contextlib.suppress(Error):  # the samples must not keep the store full
                    store.delete_prefix(f"{name}/samples/")
                raise
            store.put(f"{name}/length", len(source), replicas=replicas, exclusive=True)
        return True

    def _put_samples(self, source: Sequence[Any], replicas: int) -> None:
        for start in range(0, len(source), _LOAD_BATCH):
            indices = range(start, min(start + _LOAD_BATCH, len(source)))
            samples = {f"{self._name}/samples/{index}": source[index] for index in indices}
            self._store.put_many(samples, replicas=replicas, timeout=60)
