# SPDX-License-Identifier: Apache-2.0
"""Moves the bytes of one call's pages between an engine's memory and objects.

A read is a generator that yields ranges and takes their results, so a thread or a loop can run it.
Each method takes the pages that it is to move by their index in the call.
"""
import dataclasses
import itertools
import sys
import threading
from collections.abc import Generator, Iterable, Iterator, Sequence
from typing import Any

from objd._calls._writes import is_passive
from objd._device import _device_bytes
from objd._device._device_bytes import DeviceBytes
from objd._device._devices import BUFFER_BYTES, Staging, Streams
from objd._errors import NotFoundError
from objd._values import _buffers
from objd.kv import _dtypes
from objd.kv._link import Session
from objd.kv._paged import Blocks, DeviceLists, PieceLists

Outcomes = dict[int, bool | Exception]  # a hit, a miss or an error
Reads = Generator[list[tuple[str, int, memoryview]], list[int | Exception], None]
Sources = Generator[dict[int, Sequence[Any]], None, None]

_STAGED_BYTES = 4 << 20  # it stays in the CPU's cache between its two copies
_NUMBER_BYTES = 128  # for each page in a staging buffer: its block number, and padding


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

    def __init__(self, pages: list[Sequence[Any]], devices: Iterable[Any] = ()) -> None:
        self.streams = Streams(devices).branch()
        self._pages = pages
        self.sizes = [sum((part if _buffers.is_tensor(part) else _buffers.source(part)).nbytes
                          for part in page) for page in pages]

    def fill(self, held: dict[int, memoryview]) -> None:
        targets = _buffers.Targets()
        with Staging() as staging:
            for index, data in held.items():
                for part in map(targets.add, self._pages[index]):
                    _device_bytes.fill(staging, part, data[:part.nbytes])
                    data = data[part.nbytes:]
        targets.finish()

    def reads(self, session: Session, names: dict[int, str], outcomes: Outcomes) -> Reads:
        targets, ranges = _buffers.Targets(), []
        for index, name in names.items():
            offset = 0
            for part in map(targets.add, self._pages[index] or [bytearray()]):
                ranges.append((name, offset, part.tensor if isinstance(part, DeviceBytes)
                               else session.destination(part)))
                offset += part.nbytes
        results = iter((yield ranges))
        targets.finish()
        for index, name in names.items():
            own = list(itertools.islice(results, len(self._pages[index]) or 1))
            outcomes[index] = judge(name, self.sizes[index], own)

    def sources(self, indices: Iterable[int]) -> Sources:
        yield {index: self._pages[index] for index in indices}

    def detach(self) -> bool:
        """Returns False: the pages are in use until the call ends."""
        return False


class Staged:
    """Pages pass whole through a buffer, since libobj's work for a small piece exceeds its copy."""

    streams = Streams(())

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

    def sources(self, indices: Iterable[int]) -> Sources:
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


class OnDevice:
    """Batches of whole pages cross the bus, while libobj moves the batch before or after."""

    def __init__(self, pages: Blocks | DeviceLists, devices: Iterable[Any]) -> None:
        self.streams = Streams(devices).branch()
        self.sizes = pages.sizes()
        self._pages = pages
        self._size_min = max(self.sizes, default=0) + _NUMBER_BYTES
        self._lock = threading.Lock()
        self._is_detached = self._has_copied = False

    def fill(self, held: dict[int, memoryview]) -> None:
        with Staging(None, self._size_min) as staging:
            for memory, batch in self._batches(staging, held):
                for index, place in batch.items():
                    memory[place] = held[index]
                if not self._copy(staging, list(batch), memory, up=True):
                    return held.clear()
                staging.flip()

    def reads(self, session: Session, names: dict[int, str], outcomes: Outcomes) -> Reads:
        # Misses then take no room in a batch, and a frozen objd costs no buffer.
        results = yield [(name, 0, memoryview(bytearray())) for name in names.values()]
        own = {index: judge(names[index], self.sizes[index], [result])
               for index, result in zip(names, results)}
        outcomes.update({index: each for index, each in own.items() if each is not True})
        with Staging(session.store, self._size_min) as staging:
            for memory, batch in self._batches(staging, [n for n in own if own[n] is True]):
                results = yield [(names[index], 0, memory[place]) for index, place in batch.items()]
                own = {index: judge(names[index], self.sizes[index], [result])
                       for index, result in zip(batch, results)}
                for is_hit, group in itertools.groupby(own, lambda index: own[index] is True):
                    run = list(group)
                    part = memory[batch[run[0]].start:batch[run[-1]].stop]
                    if is_hit and not self._copy(staging, run, part, up=True):
                        return
                staging.flip()
                outcomes.update(own)

    def sources(self, indices: Iterable[int]) -> Sources:
        """Each batch is valid until the next."""
        previous: dict[int, Sequence[Any]] = {}
        with Staging(None, self._size_min) as staging:
            for memory, batch in self._batches(staging, indices):
                if not self._copy(staging, list(batch), memory, up=False):
                    break
                staging.flip()
                if previous:
                    yield previous
                previous = {index: [memory[place]] for index, place in batch.items()}
            staging.flip()
            if previous:
                yield previous

    def detach(self) -> bool:
        self._is_detached = True
        with self._lock:
            if self._has_copied:
                self.streams.wait()
            return True

    def _copy(self, staging: Staging, indices: list[int], memory: memoryview, up: bool) -> bool:
        with self._lock, sys.modules["torch"].inference_mode():
            if self._is_detached:
                return False
            self._has_copied = True
            try:
                self._pages.copy_on_device(staging, indices, memory, up)
            except BaseException:
                self.streams.wait()  # the buffer may not know of the stream yet
                raise
            return True

    def _batches(self, staging: Staging,
                 indices: Iterable[int]) -> Iterator[tuple[memoryview, dict[int, slice]]]:
        """Yields memory, and the place of each page in it. The caller flips after each batch."""
        batch: dict[int, slice] = {}
        end = 0
        for index in indices:
            if end + self.sizes[index] + (len(batch) + 1) * _NUMBER_BYTES > staging.size:
                yield staging.take(end), batch
                batch, end = {}, 0
            batch[index] = slice(end, end + self.sizes[index])
            end += self.sizes[index]
        if batch:
            yield staging.take(end), batch


Transfer = Direct | Staged | OnDevice


@dataclasses.dataclass(frozen=True, slots=True)
class InPlace:
    """Pages from an iterator that never reuses their memory, so that a write need not copy them."""

    pages: Iterable[Any]

    def __iter__(self) -> Iterator[Any]:
        return iter(self.pages)


def transfer_of(pages: Blocks | Iterable[Any], is_write: bool) -> tuple[Transfer, list[bytes]]:
    """Also returns the label of each page. It runs in the caller's thread."""
    if isinstance(pages, Blocks):
        layout = pages.layout
        return (OnDevice(pages, layout._devices) if layout._has_device else Staged(pages),
                [layout._label] * len(pages.numbers))
    ndarray = getattr(sys.modules.get("numpy"), "ndarray", None)
    iterator = iter(pages)
    # Any other iterable may fill one buffer again for each page.
    must_copy = is_write and not (is_passive(iterator) or type(pages) in (ndarray, InPlace)
                                  or _buffers.is_tensor(pages))
    parts: list[Sequence[Any]] = []
    labels = []
    for page in iterator:
        parts.append(list(page) if isinstance(page, (list, tuple)) else [page])
        labels.append(_dtypes.label_of(parts[-1]))
        if must_copy:
            parts[-1] = [part.detach().clone() if _buffers.is_tensor(part)
                         else bytearray(_buffers.source(part)) for part in parts[-1]]
    return _transfer_of_lists(parts), labels


def _transfer_of_lists(parts: list[Sequence[Any]]) -> Transfer:
    lists = PieceLists.of(parts)
    if lists is not None:
        return Staged(lists)
    tensor: Any = getattr(sys.modules.get("torch"), "Tensor", ())
    devices = {part.device if isinstance(part, tensor) and not part.is_cpu else None
               for page in parts for part in page}
    if len(devices) == 1 and None not in devices \
            and all(0 < size <= BUFFER_BYTES for size in DeviceLists(parts).sizes()):
        return OnDevice(DeviceLists(parts), devices)
    return Direct(parts, devices - {None})
