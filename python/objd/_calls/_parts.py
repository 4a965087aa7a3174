# SPDX-License-Identifier: Apache-2.0
"""Gets a list of keys in several calls under one deadline, for the blocking store and for `aio`.

A list may be too long for one call. A get of copies needs no room for all objects at once.

The functions are coroutines that await only their Node. That of a blocking store never suspends.
"""
import math
from collections.abc import Awaitable, Coroutine, Iterator, Sequence
from types import EllipsisType
from typing import Any, NamedTuple, Protocol, TypeVar

from objd import _errors
from objd._calls._deadline import Deadline
from objd._core import ARRIVAL_SECONDS, SHARED_PINS_MAX, Id, Pin, Ticket
from objd._reads._lookup import Presence

_Result = TypeVar("_Result")
Keys = tuple[str | Id | Ticket, ...]
Tolerated = tuple[type[Exception], ...]

_GET_BATCH = 65536  # the default of objd's client_pins_max
_BRIEF_SECONDS = 0.2  # an attempt that has time for the directory's answer on a busy machine
_SECONDS_PER_KEY = 50e-6
_WAIT_SECONDS = 1.0
_SLOW_BYTES_PER_SECOND = 100e6
_PATIENCE_MAX = 64
_PADDING_BYTES = 4096  # an object may take the rest of its last page
_SHRINK_FACTOR = 4
_ABSENT = _errors.NotFoundError, _errors.LostError
_ALL = (_errors.Error,)


class Terms(NamedTuple):
    deadline: Deadline
    if_exists: bool  # the get waits for no put
    # It asks again without `if_exists` for lost objects, since only that waits for a rebuild.
    awaits_rebuilds: bool = False


def terms_of(timeout: float | None | EllipsisType, if_exists: bool) -> Terms:
    if isinstance(timeout, EllipsisType):
        return Terms(Deadline(ARRIVAL_SECONDS), True, not if_exists)
    return Terms(Deadline(timeout), if_exists)


class Node(Protocol):
    """The calls of one store."""

    async def _pin_batch(self, keys: Keys, terms: Terms, kinds: Tolerated) -> list[Pin | Exception]:
        """Asks for the keys as one call. An exception of these kinds takes the place of its pin."""

    async def _values_of(self, slots: list[Pin | Exception], default: object, writable: bool,
                         copy: bool, device: Any) -> list[Any]:
        """Returns the value of each pin, and `default` or the exception for each other slot."""

    async def _room_bytes(self) -> int:
        """Returns the memory that objects of other nodes and of storage may take here."""

    async def lookup(self, keys: Keys, timeout: float | None) -> list[Presence]:
        """As Store.lookup()."""


def run(operation: Coroutine[Any, Any, _Result]) -> _Result:
    """Runs an operation whose Node blocks."""
    try:
        operation.send(None)
    except StopIteration as end:
        result: _Result = end.value
        return result
    raise AssertionError("a blocking call has suspended")


async def pins(node: Node, keys: Keys, terms: Terms, kinds: Tolerated) -> list[Pin | Exception]:
    """Returns a pin or a tolerated exception for each key, or raises and keeps no pin."""
    if len(keys) <= SHARED_PINS_MAX:
        return await node._pin_batch(keys, terms, kinds)
    try:
        return await _pins_in_parts(node, keys, terms, kinds, _GET_BATCH)
    except _errors.RefusedError:  # objd grants no session with so many pins
        return await _pins_in_parts(node, keys, terms, kinds, SHARED_PINS_MAX)


async def _pins_in_parts(node: Node, keys: Keys, terms: Terms, kinds: Tolerated,
                         length: int) -> list[Pin | Exception]:
    """All parts get what exists before any waits for a put, which may take all the time."""
    waits = len(keys) > length and not (terms.if_exists or terms.deadline.is_poll)
    first = terms._replace(if_exists=True) if waits else terms
    slots: list[Pin | Exception] = []
    try:
        for start in range(0, len(keys), length):
            slots += await node._pin_batch(keys[start:start + length], first,
                                           (*kinds, *_ABSENT) if waits else kinds)
        absent = [index for index in range(len(slots) if waits else 0)
                  if isinstance(slots[index], _ABSENT)]
        for start in range(0, len(absent), length):
            part = absent[start:start + length]
            _assign(slots, part, await node._pin_batch(_chosen(keys, part), terms, kinds))
        return slots
    except BaseException:
        slots.clear()  # a stored traceback must not hold pins
        raise


class Copies:
    """One get of copies. It releases each object as soon as it has copied it.

    It first asks briefly for all keys, so a batch that fits costs no other request. For the rest it
    looks up the sizes, gets what exists in slices, waits a while for the others, and repeats that.
    """

    def __init__(self, node: Node, keys: Keys, terms: Terms, kinds: Tolerated,
                 default: object, device: Any) -> None:
        self._node = node
        self._keys = keys
        self._terms = terms
        self._kinds = kinds
        self._default = default
        self._device = device
        self._values: list[Any] = []
        # The keys without a final result, in order, each with the failure of its last attempt.
        self._open: dict[int, Exception | None] = {}
        self._bytes_max = self._slice_bytes = math.inf
        self._patience = 1

    async def get(self) -> list[Any]:
        self._values = await self._attempt(range(len(self._keys)), _BRIEF_SECONDS)
        while self._open and self._has_time():
            await self._round()
        for index, error in self._open.items():
            error = error or _errors.TimedOutError("the timeout ended before its turn came",
                                                   self._keys[index])
            if not isinstance(error, self._kinds):
                raise error
            _assign(self._values, [index], await self._decode([error]))
        return self._values

    async def _round(self) -> None:
        indices = list(self._open)
        found = await self._node.lookup(_chosen(self._keys, indices), self._share(_WAIT_SECONDS))
        sizes = {index: each.size + each.metadata_size + _PADDING_BYTES
                 for index, each in zip(indices, found) if each.exists}
        if sizes:
            await self._get_slices(sizes)
        others = [index for index in indices if index not in sizes]
        if others and self._has_time():
            _assign(self._values, others, await self._attempt(others, _WAIT_SECONDS))

    async def _get_slices(self, sizes: dict[int, int]) -> None:
        for index in sizes:
            if isinstance(self._open[index], _errors.NotFoundError):
                self._open[index] = None  # it has been put since
        if self._bytes_max == math.inf and len(sizes) > 1:
            await self._measure_room()
        open_before = len(self._open)
        for part, size in self._slices(sizes):
            if not self._has_time():
                return
            seconds = self._patience * (_BRIEF_SECONDS + size / _SLOW_BYTES_PER_SECOND)
            _assign(self._values, part, await self._attempt(part, seconds))
            if all(index in self._open for index in part):
                # Views may hold the room. If even one object does not come, the cause is another.
                self._slice_bytes = size / _SHRINK_FACTOR if len(part) > 1 else self._bytes_max
        if len(self._open) == open_before:
            self._patience = min(2 * self._patience, _PATIENCE_MAX)

    async def _measure_room(self) -> None:
        """Leaves half of the room to other calls."""
        try:
            self._bytes_max = self._slice_bytes = await self._node._room_bytes() / 2
        except _errors.Error:
            return  # the attempts report the cause for each key

    def _slices(self, sizes: dict[int, int]) -> Iterator[tuple[list[int], int]]:
        part: list[int] = []
        total = 0
        for index, size in sizes.items():
            if part and total + size > self._slice_bytes:
                yield part, total
                part, total = [], 0
            part.append(index)
            total += size
        yield part, total

    async def _attempt(self, part: Sequence[int], seconds: float) -> list[Any]:
        """Returns a result for each of these keys, and notes those that need another attempt."""
        deadline = Deadline(self._share(seconds + len(part) * _SECONDS_PER_KEY))
        terms = self._terms._replace(deadline=deadline)
        slots = await pins(self._node, _chosen(self._keys, part), terms, _ALL)
        try:
            if self._open or {*map(type, slots)} != {Pin}:
                for place, index in enumerate(part):
                    self._note(index, None if type(slots[place]) is Pin else slots[place], part)
            return await self._decode(slots)
        finally:
            slots.clear()  # a stored traceback must not hold pins

    def _note(self, index: int, error: object, part: Sequence[int]) -> None:
        if isinstance(error, _errors.TooLargeError) and len(part) > 1:
            self._open[index] = None
        elif isinstance(error, _errors.TimedOutError):
            self._open[index] = error
        elif isinstance(error, Exception) and not isinstance(error, self._kinds):
            raise error
        else:
            self._open.pop(index, None)

    def _decode(self, slots: list[Pin | Exception]) -> Awaitable[list[Any]]:
        return self._node._values_of(slots, self._default, False, True, self._device)

    def _has_time(self) -> bool:
        return self._terms.deadline.left() > 0

    def _share(self, seconds: float) -> float:
        """One attempt leaves time for others, but none so little that the directory is late."""
        left = self._terms.deadline.seconds()
        return left if left < 2 * _BRIEF_SECONDS else min(seconds, left / 2)


def _chosen(keys: Keys, indices: Sequence[int]) -> Keys:
    return keys if len(indices) == len(keys) else tuple([keys[index] for index in indices])


def _assign(slots: list[Any], indices: Sequence[int], results: list[Any]) -> None:
    for index, result in zip(indices, results):
        slots[index] = result
