# SPDX-License-Identifier: Apache-2.0
"""A data set for PyTorch whose samples are objects."""
import operator
import os
from collections.abc import Callable, Iterable, Sequence, Sized
from types import EllipsisType
from typing import Any, cast

import torch

from objd import _naming
from objd._calls import _batches
from objd._core import Pin
from objd._naming import Name, StoreLike
from objd._values import _encoding
from objd.torch import _catalog, _samples
from objd.torch._dataset_load import Load

_LOOK_AHEAD_SECONDS = 0.1


class Dataset(torch.utils.data.Dataset):
    """The samples under `name`. One process of the cluster copies them from `source`, once.

    The others wait up to `timeout` for it, and one of them takes over if it dies. Without a source
    the process only waits; with one, it puts lost samples again. `transform` is applied to each
    sample that is read. Samples are copy-on-write, so it may work in place.
    """

    def __init__(self, store: StoreLike = None, name: Name | Sequence[Any] = ...,
                 source: Sequence[Any] | None = None, *,
                 transform: Callable[[Any], Any] | None = None, replicas: int = 1,
                 timeout: float | None = 3600.0) -> None:
        """`Dataset(name, source)` works too. `replicas` is as for Store.put().

        Raises ValueError if the name has another number of samples than the source, or another
        first, middle or last one. The samples of a random source are not compared. Each put waits
        `timeout` for room, but 1 to 60 s.
        """
        if source is None and isinstance(store, (str, os.PathLike)) and not isinstance(
                name, (str, bytes, os.PathLike, EllipsisType, type(None))):
            name, source = ..., cast(Sequence[Any], name)  # as in Dataset("digits", source)
        store, name = _naming.store_and_name(store, cast(Name, name), "a data set")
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
        load = Load(store, name, replicas, timeout)
        self._length = load.run(source)
        self.__member = load.member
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

    def _keys(self, indices: Iterable[int]) -> tuple[str, ...]:
        prefix, length = f"{self._name}/samples/", self._length
        return tuple([f"{prefix}{index}" if type(index) is int and 0 <= index < length
                      else self._key(index) for index in indices])

    def _key(self, index: int) -> str:
        if not -self._length <= (index := operator.index(index)) < self._length:
            raise IndexError(f"the data set {self._name!r} has {self._length} samples, and none "
                             f"at {index}")
        return f"{self._name}/samples/{index % self._length}"
