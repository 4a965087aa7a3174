# SPDX-License-Identifier: Apache-2.0
"""Reads byte ranges of objects, and turns their statuses into results and exceptions."""
import dataclasses
import functools
import operator
from collections.abc import Iterable
from types import EllipsisType
from typing import Any, NamedTuple

from objd import _errors
from objd._calls._steps import Budget, StagedRead, Steps as Steps, run as run  # noqa: F401
from objd._core import ARRIVAL_SECONDS, Client, Id, RangeCall
from objd._device import _device_bytes
from objd._device._device_reads import DeviceRead
from objd._reads import _allocations
from objd._values import _buffers

Timeout = float | None | EllipsisType
Versions = int | Iterable[int | None] | None
_Given = tuple[str | Id, int, Any]
_Range = tuple[str | Id, int, Any, int | None]  # with the version that it must have

_OFFSET_MAX = (1 << 63) - 1  # beyond the end of any object


class _Got(NamedTuple):
    object_size: int
    size: int
    buffer: Any


@dataclasses.dataclass(frozen=True, slots=True)
class Read:
    """The options of one call."""

    timeout: Timeout
    return_exceptions: bool
    if_exists: bool
    clip: bool
    if_version: Versions = None
    miss_fast: bool = False  # only with if_exists
    in_metadata: bool = False
    is_staged: bool = False  # the caller gives its buffers up after an exception

    def as_bytes(self, ranges: Iterable[_Given]) -> Steps:
        wanted = self._with_versions(
            [(key, self._offset(offset), self._size(size)) for key, offset, size in ranges])
        try:
            outcomes = yield from self._read(wanted)
        except _errors.Error:
            raise
        except (MemoryError, OverflowError):
            outcomes = yield from (self._read_clipped(wanted) if self.clip
                                   else self._read_if_within(wanted))
        return [each.buffer[:each.size] if isinstance(each, _Got) else each for each in outcomes]

    def into(self, ranges: Iterable[_Given], client: Client | None = None) -> Steps:
        """`client` registers the staging buffers of targets on a device."""
        targets, ranges = _buffers.Targets(), list(ranges)
        _allocations.check(buffer for _, _, buffer in ranges)
        wanted = self._with_versions(
            [(key, self._offset(offset), targets.add(buffer)) for key, offset, buffer in ranges])
        outcomes = yield from (self._read_to_devices(wanted, client) if targets.has_device
                               else self._read(wanted))
        targets.finish()
        return [each.object_size if isinstance(each, _Got) else each for each in outcomes]

    def _with_versions(self, ranges: list[_Given]) -> list[_Range]:
        if self.if_version is None or not isinstance(self.if_version, Iterable):
            return [(*each, self.if_version) for each in ranges]
        versions = list(self.if_version)
        if len(versions) != len(ranges):
            raise ValueError(f"if_version has {len(versions)} entries for {len(ranges)} ranges: "
                             "pass one for each range, or a single int")
        return [(*each, version) for each, version in zip(ranges, versions)]

    def _offset(self, value: int) -> int:
        value = int(operator.index(value))
        if value < 0 and not self.clip:
            raise ValueError(f"the offset of a range is negative: {value}; with clip=True it "
                             "counts from the end")
        return max(-_OFFSET_MAX, min(value, _OFFSET_MAX))

    def _size(self, value: int | None) -> int:
        if value is None and self.clip:
            return _OFFSET_MAX  # no buffer is so large, so _read_clipped() takes it
        if value is None:
            raise TypeError("the size of a range is None; with clip=True it reads to the end")
        value = int(operator.index(value))
        if value < 0:
            raise ValueError(f"the size of a range is negative: {value}")
        return value

    def _read(self, ranges: list[_Range]) -> Steps:
        """Returns a _Got or an exception for each range."""
        if isinstance(self.timeout, EllipsisType):
            outcomes = yield from self._attempt(ranges, ARRIVAL_SECONDS, False)
        else:
            outcomes = yield from self._attempt(ranges, self.timeout, not self.if_exists)
        return self._checked(outcomes)

    def _read_to_devices(self, ranges: list[_Range], client: Client | None) -> Steps:
        """Like _read(). It finds the objects first, so that it holds no buffers while it waits."""
        streams = _device_bytes.streams_of(each[2] for each in ranges)
        on_host = [each for each in ranges if isinstance(each[2], memoryview)]
        RangeCall(on_host, 0, False, False, False, False)  # validates these buffers now
        budget = Budget(ARRIVAL_SECONDS if isinstance(self.timeout, EllipsisType) else self.timeout)
        ends = yield from self._read(
            [(key, 0 if self.clip else self._offset(offset + target.nbytes), 0, version)
             for key, offset, target, version in ranges])
        yield streams
        attempt = dataclasses.replace(self, is_staged=True)._attempt
        read = DeviceRead(client, budget, self.clip, functools.partial(attempt, waits=False))
        return self._checked((yield from read.run(ranges, ends)))

    def _checked(self, outcomes: list[Any]) -> list[Any]:
        if not self.return_exceptions:
            for outcome in outcomes:
                if isinstance(outcome, Exception):
                    raise outcome
        return outcomes

    def _read_if_within(self, ranges: list[_Range]) -> Steps:
        """Like _read(), but allocates only for the ranges that end within their objects."""
        budget = None if isinstance(self.timeout, EllipsisType) else Budget(self.timeout)
        ends = yield from self._read([(key, self._offset(offset + size), 0, version)
                                      for key, offset, size, version in ranges])
        within = [each for each, end in zip(ranges, ends) if isinstance(end, _Got)]
        read = dataclasses.replace(self, timeout=budget.left()) if budget else self
        outcomes = iter((yield from read._read(within)))
        return [next(outcomes) if isinstance(end, _Got) else end for end in ends]

    def _read_clipped(self, ranges: list[_Range]) -> Steps:
        """Like _read(), but allocates only what the objects have. Repeats if one has grown."""
        budget = None if isinstance(self.timeout, EllipsisType) else Budget(self.timeout)
        outcomes = yield from self._read([(key, 0, 0, version) for key, _, _, version in ranges])
        while True:
            sizes = {index: _clipped_size(ranges[index], each)
                     for index, each in enumerate(outcomes) if isinstance(each, _Got)}
            read = dataclasses.replace(self, timeout=budget.left()) if budget else self
            again = yield from read._read(
                [(*ranges[index][:2], size, ranges[index][3]) for index, size in sizes.items()])
            for index, outcome in zip(sizes, again):
                outcomes[index] = outcome
            if all(_clipped_size(ranges[index], outcomes[index]) <= size
                   for index, size in sizes.items()):
                return outcomes

    def _attempt(self, ranges: list[_Range], timeout: float | None, waits: bool) -> Steps:
        call = RangeCall(ranges, timeout, waits, self.clip, self.miss_fast, self.in_metadata)
        yield StagedRead(call, timeout) if self.is_staged else call
        if len(results := call.take_results() or []) < len(ranges):
            raise _errors.TimedOutError("objd does not answer (stopped or overloaded?)")
        message = call.message
        has_time = timeout is None or timeout > 0
        outcomes: list[Any] = []
        for (key, offset, _, _), (status, *got) in zip(ranges, results):
            if status == _errors.OK:
                outcomes.append(_Got(*got))
                continue
            # libobj describes only the first failure.
            text, message = message or f"the range at {offset} was not read", ""
            error = _errors.from_status(status, text, key, waits and has_time)
            if isinstance(error, _errors.RangeError):
                error.object_size = got[0]
            outcomes.append(error)
        return outcomes


def _clipped_size(wanted: _Range, outcome: _Got | Exception) -> int:
    _, offset, size, _ = wanted
    return len(range(outcome.object_size)[offset:][:size]) if isinstance(outcome, _Got) else 0
