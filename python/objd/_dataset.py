# SPDX-License-Identifier: Apache-2.0
"""A data set for PyTorch whose samples are objects."""
import contextlib
import operator
import uuid
from collections.abc import Callable, Iterable, Sequence, Sized
from typing import Any

import torch

from objd import _batches, _catalog, _encoding, _naming, _samples
from objd._batches import Deadline
from objd._core import Pin
from objd._errors import Error, ExistsError, NotFoundInTimeError
from objd._naming import Name, StoreLike

_LOAD_BATCH = 256
_LOOK_AHEAD_SECONDS = 0.1
_POLL_SECONDS = 0.5  # how soon a waiting process notices that the loading one has died
# Each put of a load waits for room as long as `timeout`, but within these limits.
_PUT_SECONDS_MIN, _PUT_SECONDS_MAX = 1.0, 60.0


class Dataset(torch.utils.data.Dataset):
    """The samples under `name`. One process of the cluster copies them from `source`, once.

    The others wait up to `timeout` for it, and one of them takes over if it dies. Without a source
    the process only waits. `transform` is applied to each sample that is read. Samples are
    copy-on-write, so it may work in place.
    """

    def __init__(self, store: StoreLike = None, name: Name = ...,
                 source: Sequence[Any] | None = None, *,
                 transform: Callable[[Any], Any] | None = None, replicas: int = 1,
                 timeout: float | None = 3600.0) -> None:
        store, name = _naming.store_and_name(store, name, "a data set")
        if source is not None and not isinstance(source, Sized):
            raise TypeError(f"a {type(source).__name__} is no source: pass a sequence, or a data "
                            "set that has a length and takes indices")
        if transform is not None and not callable(transform):
            raise TypeError(f"transform is a function, not {type(transform).__name__}")
        self._store = store
        self._name = name
        # Subclasses often have an attribute `transform`, which they apply themselves.
        self.__transform = transform
        self._decoder = _samples.Decoder()
        deadline = Deadline(timeout)
        seconds = min(max(deadline.left(), _PUT_SECONDS_MIN), _PUT_SECONDS_MAX)
        while (length := self._stored_length()) is None:
            if source is not None and self._try_to_load(source, replicas, seconds):
                continue
            if deadline.left() == 0:
                raise NotFoundInTimeError("no process has loaded this data set in time", name)
            store.wait([f"{name}/length"], timeout=min(_POLL_SECONDS, deadline.left()))
        if source is not None and len(source) != length:
            raise ValueError(f"the data set {name!r} has {length} samples, but the source has "
                             f"{len(source)}: use another name, or delete() the old one")
        self._length: int = length
        self.__catalog = _catalog.read_if_needed(store, f"{name}/samples/catalog")

    def __init_subclass__(cls, **options: Any) -> None:
        """A DataLoader prefers __getitems__(), which must not skip a subclass's __getitem__()."""
        super().__init_subclass__(**options)
        nearest = next(vars(each) for each in cls.__mro__
                       if vars(each).keys() & {"__getitem__", "__getitems__"})
        if "__getitems__" not in nearest:
            setattr(cls, "__getitems__", Dataset._one_by_one)

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, index: int) -> Any:
        sample = (self._store.get(self._key(index), writable=True) if self.__catalog is None
                  else _encoding.decode(self.__fetch([index])[0], True))
        return sample if self.__transform is None else self.__transform(sample)

    def __getitems__(self, indices: Iterable[int]) -> list[Any]:
        samples = self._decoder.decode(self.__fetch(list(indices)))
        return samples if self.__transform is None else list(map(self.__transform, samples))

    def prefetch(self, indices: Iterable[int]) -> None:
        """Starts to bring these samples to this node, in order, and returns at once.

        If the data set exceeds this node's memory, it only looks up where they are.
        """
        if self.__catalog is None:
            self._store.prefetch(self._keys(indices))
        else:
            self._store.lookup(self._keys(indices), _LOOK_AHEAD_SECONDS)

    def delete(self) -> None:
        """Frees the samples on all nodes. The name can then be loaded again."""
        self._store.delete(f"{self._name}/length")
        self._store.delete_prefix(f"{self._name}/samples/")

    def __fetch(self, indices: list[int]) -> list[Pin]:
        if self.__catalog is None:
            return _batches.pin_all(self._store, self._keys(indices), ...)
        return self.__catalog.read(self._store, self._keys(indices), indices)

    def _one_by_one(self, indices: Iterable[Any]) -> list[Any]:
        """The subclass may give indices another meaning, so the prefetch is only a guess."""
        indices = list(indices)
        Dataset.prefetch(self, [index for index in indices
                                if type(index) is int and 0 <= index < self._length])
        return [self[index] for index in indices]

    def _stored_length(self) -> Any:
        """Waits for a length that is on another node or in storage, but not for its put."""
        return self._store.get(f"{self._name}/length", if_exists=True, default=None)

    def _keys(self, indices: Iterable[int]) -> tuple[str, ...]:
        prefix, length = f"{self._name}/samples/", self._length
        return tuple([f"{prefix}{index}" if type(index) is int and 0 <= index < length
                      else self._key(index) for index in indices])

    def _key(self, index: int) -> str:
        if not -self._length <= (index := operator.index(index)) < self._length:
            raise IndexError(f"the data set {self._name!r} has {self._length} samples, and none "
                             f"at {index}")
        return f"{self._name}/samples/{index % self._length}"

    def _try_to_load(self, source: Sequence[Any], replicas: int, seconds: float) -> bool:
        """Returns False if another process is loading. The claim ends when its process dies."""
        with self._store.scope(f"dataset-{uuid.uuid4().hex}", grace=0) as claim:
            try:
                claim.put(f"{self._name}/loader", b"", exclusive=True, timeout=seconds)
            except ExistsError:
                return False
            try:
                if self._stored_length() is None:
                    self._load(source, replicas, seconds)
            finally:
                with contextlib.suppress(Error):  # objd ends it too, but a silent node delays that
                    claim.end()
        return True

    def _load(self, source: Sequence[Any], replicas: int, seconds: float) -> None:
        store, name = self._store, self._name
        store.delete_prefix(f"{name}/samples/")  # left by a load that failed
        try:
            self._put_samples(source, replicas, seconds)
        except BaseException:
            with contextlib.suppress(Error):  # the samples must not keep the store full
                store.delete_prefix(f"{name}/samples/")
            raise
        store.put(f"{name}/length", len(source), replicas=replicas, exclusive=True, timeout=seconds)

    def _put_samples(self, source: Sequence[Any], replicas: int, seconds: float) -> None:
        writer = _catalog.Writer(self._store, replicas, seconds)
        for start in range(0, len(source), _LOAD_BATCH):
            indices = range(start, min(start + _LOAD_BATCH, len(source)))
            samples = {f"{self._name}/samples/{index}": source[index] for index in indices}
            writer.put(samples)
        writer.finish(f"{self._name}/samples/catalog")
