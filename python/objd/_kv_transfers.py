# SPDX-License-Identifier: Apache-2.0
"""Moves the bytes of one call's pages between an engine's memory and objects.

A read is a generator that yields ranges and takes their results, so a thread or a loop can run it.
Each method takes the pages that it is to move by their index in the call.
"""
import itertools
import threading
from collections.abc import Generator, Iterable, Iterator, Sequence
from typing import Any

from objd import _buffers
from objd._errors import NotFoundError
from objd._kv_link import Session
from objd._paged import Blocks, PieceLists

Outcomes = dict[int, bool | Exception]  # a hit, a miss or an error
Reads = Generator[list[tuple[str, int, memoryview]], list[int | Exception], None]

_STAGED_BYTES = 4 << 20  # it stays in the CPU's cache between its two copies


def judge(name: str, size: int, results: Iterable[int | Exception]) -> bool | Exception:
    """Compares the sizes too, because a read into too short a buffer reports no error."""
    for result in results:
        if isinstance(result, Exception):
            return False if isinstance(result, NotFoundError) else result
        if result != size:
            return ValueError(f"{name!r} has {result} bytes, and its page {size}: give each model "
                              "and layout a namespace of its own")
    return True


class Direct:
    """libobj reads and writes each part of a page itself."""

    def __init__(self, pages: list[Sequence[Any]]) -> None:
        self._pages = pages
        self.sizes = [sum((part if _buffers.is_tensor(part) else _buffers.source(part)).nbytes
                          for part in page) for page in pages]

    def fill(self, held: dict[int, memoryview]) -> None:
        targets = _buffers.Targets()
        for index, data in held.items():
            for part in map(targets.add, self._pages[index]):
                if part.nbytes:
                    part.cast("B")[:], data = data[:part.nbytes], data[part.nbytes:]
        targets.finish()

    def reads(self, session: Session, names: dict[int, str], outcomes: Outcomes) -> Reads:
        targets, ranges = _buffers.Targets(), []
        for index, name in names.items():
            offset = 0
            for part in map(targets.add, self._pages[index] or [bytearray()]):
                ranges.append((name, offset, session.destination(part)))
                offset += part.nbytes
        results = iter((yield ranges))
        targets.finish()
        for index, name in names.items():
            own = list(itertools.islice(results, len(self._pages[index]) or 1))
            outcomes[index] = judge(name, self.sizes[index], own)

    def sources(self, indices: Iterable[int]) -> Iterator[dict[int, Sequence[Any]]]:
        yield {index: self._pages[index] for index in indices}

    def detach(self) -> bool:
        """Returns False: the pages are in use until the call ends."""
        return False


class Staged:
    """Pages pass whole through a buffer, since libobj's work for a small piece exceeds its copy."""

    def __init__(self, pages: Blocks | PieceLists) -> None:
        self._pages = pages
        self._lock = threading.Lock()
        self._is_detached = False
        self.sizes = pages.sizes()

    def fill(self, held: dict[int, memoryview]) -> None:
        if not self._copy(held, gathers=False):
            held.clear()

    def reads(self, session: Session, names: dict[int, str], outcomes: Outcomes) -> Reads:
        for batch in self._batches(names):
            results = yield [(names[index], 0, whole) for index, whole in batch.items()]
            own = {index: judge(names[index], self.sizes[index], [result])
                   for index, result in zip(batch, results)}
            if not self._copy({index: batch[index] for index in own if own[index] is True}, False):
                return
            outcomes.update(own)

    def sources(self, indices: Iterable[int]) -> Iterator[dict[int, Sequence[Any]]]:
        """Each batch is valid until the next."""
        for batch in self._batches(indices):
            if not self._copy(batch, gathers=True):
                return
            yield {index: [whole] for index, whole in batch.items()}

    def detach(self) -> bool:
        self._is_detached = True
        with self._lock:
            return True

    def _copy(self, wholes: dict[int, memoryview], gathers: bool) -> bool:
        with self._lock:
            if self._is_detached:
                return False
            self._pages.copy(wholes.items(), gathers)
            return True

    def _batches(self, indices: Iterable[int]) -> Iterator[dict[int, memoryview]]:
        sizes = {index: self.sizes[index] for index in indices}
        buffer = memoryview(bytearray(max([min(sum(sizes.values()), _STAGED_BYTES),
                                           *sizes.values()])))
        batch: dict[int, memoryview] = {}
        rest = buffer
        for index, size in sizes.items():
            if size > len(rest):
                yield batch
                batch, rest = {}, buffer
            batch[index], rest = rest[:size], rest[size:]
        if batch:
            yield batch


Transfer = Direct | Staged


def transfer_of(pages: Blocks | Iterable[Any]) -> Transfer:
    """It runs in the caller's thread."""
    if isinstance(pages, Blocks):
        return Staged(pages)
    parts: list[Sequence[Any]] = [list(page) if isinstance(page, (list, tuple)) else [page]
                                  for page in pages]
    lists = PieceLists.of(parts)
    return Direct(parts) if lists is None else Staged(lists)
