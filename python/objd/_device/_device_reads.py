# SPDX-License-Identifier: Apache-2.0
"""Reads byte ranges into tensors on a device. One round is uploaded while the next is read.

The host targets of the same call are staged too, because a read that is abandoned may write later.
"""
from collections.abc import Callable
from typing import Any

from objd import _core, _errors
from objd._calls._steps import Budget, Steps
from objd._core import Client, Id, Ticket
from objd._device import _device_bytes
from objd._device._device_bytes import DeviceBytes
from objd._device._devices import Staging
from objd._reads._lookup import Presence

_Range = tuple[Any, int, Any, int | None]  # key, offset, target, version
_ATTEMPTS = 3  # at an object that is replaced while it is read
_FETCH_SECONDS = 10.0  # views may hold the room that a copy on this node needs


class DeviceRead:
    """`attempt` reads ranges of objects that exist into host memory, in one call."""

    def __init__(self, client: Client | None, budget: Budget, clip: bool,
                 attempt: Callable[[list[_Range], float | None], Steps]) -> None:
        self._staging = Staging(client)
        self._budget = budget
        self._clip = clip
        self._attempt = attempt

    def run(self, ranges: list[_Range], outcomes: list[Any]) -> Steps:
        """Reads the ranges whose outcome is no exception, and replaces that outcome."""
        by_id: dict[Id, list[int]] = {}
        for index, (key, *_) in enumerate(ranges):
            if not isinstance(outcomes[index], Exception):
                by_id.setdefault(_id_of(key), []).append(index)
        objects = list(by_id.values())
        unread = {index for each in objects for index in each}
        try:
            with self._staging:
                for group in _device_bytes.groups([ranges[i][2].nbytes for i in each]
                                                  for each in objects):
                    indices = [index for number in group for index in objects[number]]
                    some = [ranges[index] for index in indices]
                    if len(_device_bytes.rounds(each[2].nbytes for each in some)) > 1:
                        results = yield from self._large(some, outcomes[indices[0]])
                    else:
                        results = yield from self._round([(r, 0, r[2].nbytes) for r in some])
                    for index, result in zip(indices, results):
                        outcomes[index] = result
                        unread.remove(index)
        except _errors.TimedOutError as error:  # objd is silent
            for index in unread:
                outcomes[index] = _errors.TimedOutError(error.args[0], ranges[index][0])
        return outcomes

    def _round(self, cuts: list[tuple[_Range, int, int]]) -> Steps:
        self._staging.flip()
        staged = [(key, offset + start, self._staging.take(end - start), version)
                  for (key, offset, _, version), start, end in cuts]
        results = yield from self._attempt(staged, self._budget.left())
        for ((_, _, target, _), start, _), got in zip(cuts, results):
            if isinstance(got, Exception):
                self._budget.has_failed |= isinstance(got, _errors.TimedOutError)
            elif isinstance(target, DeviceBytes):
                target.copy(self._staging, start, got.buffer[:got.size], up=True)
            elif got.size:
                target.cast("B")[start:start + got.size] = got.buffer[:got.size]
        # A stored traceback must not hold the buffers.
        return [got if isinstance(got, Exception) else got._replace(buffer=None) for got in results]

    def _large(self, ranges: list[_Range], probed: Any) -> Steps:
        """Reads one object in several calls, which name its version so that all see one put."""
        if version := next((each[3] for each in ranges if each[3]), None):
            return (yield from self._of_version(ranges, version, probed.object_size))
        for _ in range(_ATTEMPTS):
            call = _core.LookupCall((_id_of(ranges[0][0]),), self._budget.left(), Presence, True)
            yield call
            [found] = call.take_results()
            if call.status != _errors.OK or not found.version:
                break
            results = yield from self._of_version(ranges, found.version, found.size)
            if not any(isinstance(each, _errors.ExistsError) for each in results):
                return results
        # Without a version that lasts, only a pin or a single call sees one put.
        if results := (yield from self._of_pin(ranges, probed)):
            return results
        results = yield from self._attempt(
            [(key, offset, target.nbytes, None) for key, offset, target, _ in ranges],
            self._budget.left())
        for (_, _, target, _), got in zip(ranges, results):
            if not isinstance(got, Exception):
                _device_bytes.fill(self._staging, target, memoryview(got.buffer)[:got.size])
        return results

    def _of_pin(self, ranges: list[_Range], probed: Any) -> Steps:
        """Returns nothing if this node cannot get the object, or if that has become too short."""
        left = self._budget.left()
        seconds = _FETCH_SECONDS if left is None else min(_FETCH_SECONDS, left / 2)
        yield (call := _core.get_call((ranges[0][0],), seconds, True))
        if call.status != _errors.OK:
            return []
        with call.take_results()[0].view() as data:
            if not self._clip and any(each[1] + each[2].nbytes > len(data) for each in ranges):
                return []
            for _, offset, target, _ in ranges:
                _device_bytes.fill(self._staging, target, data[offset:][:target.nbytes])
            return [probed._replace(object_size=len(data))] * len(ranges)

    def _of_version(self, ranges: list[_Range], version: int, size: int) -> Steps:
        ranges = [(key, range(size)[offset:].start if self._clip else offset, target,
                   own or version) for key, offset, target, own in ranges]
        results: list[Any] = [None] * len(ranges)
        for cuts in _device_bytes.rounds(each[2].nbytes for each in ranges):
            cuts = [cut for cut in cuts if not isinstance(results[cut[0]], Exception)]
            got = yield from self._round([(ranges[i], start, end) for i, start, end in cuts])
            for (index, _, _), result in zip(cuts, got):
                results[index] = result
        return results


def _id_of(key: str | Id | Ticket) -> Id:
    return key.id if isinstance(key, Ticket) else Id.from_name(key)
