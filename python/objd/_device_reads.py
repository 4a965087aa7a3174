# SPDX-License-Identifier: Apache-2.0
"""Reads byte ranges into tensors on a device. One round is uploaded while the next is read."""
from collections.abc import Callable
from typing import Any

from objd import _core, _device_bytes, _errors
from objd._core import Client, Id, Ticket
from objd._device_bytes import DeviceBytes
from objd._devices import Staging
from objd._lookup import Presence
from objd._steps import Budget, Steps

_Range = tuple[Any, int, Any, int | None]  # key, offset, target, version
_ATTEMPTS = 3  # at an object that is replaced while it is read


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
        with self._staging:
            for group in _device_bytes.groups([ranges[i][2] for i in each] for each in objects):
                indices = [index for number in group for index in objects[number]]
                some = [ranges[index] for index in indices]
                if len(_device_bytes.rounds(_device_bytes.staged_bytes(r[2]) for r in some)) > 1:
                    results = yield from self._large(some)
                else:
                    results = yield from self._round(
                        [(each, 0, each[2].nbytes) for each in some])
                for index, result in zip(indices, results):
                    outcomes[index] = result
        return outcomes

    def _round(self, cuts: list[tuple[_Range, int, int]]) -> Steps:
        self._staging.flip()
        staged = [(key, offset + start,
                   self._staging.take(end - start) if isinstance(target, DeviceBytes) else target,
                   version) for (key, offset, target, version), start, end in cuts]
        results = yield from self._attempt(staged, self._budget.left())
        for ((_, _, target, _), start, _), got in zip(cuts, results):
            self._budget.has_failed |= isinstance(got, _errors.TimedOutError)
            if isinstance(target, DeviceBytes) and not isinstance(got, Exception):
                target.copy(self._staging, start, got.buffer[:got.size], up=True)
        # A stored traceback must not hold the buffers.
        return [got if isinstance(got, Exception) else got._replace(buffer=None) for got in results]

    def _large(self, ranges: list[_Range]) -> Steps:
        """Reads one object in several calls, which name its version so that all see one put."""
        for _ in range(_ATTEMPTS):
            call = _core.LookupCall((_id_of(ranges[0][0]),), self._budget.left(), Presence, True)
            yield call
            [found] = call.take_results()
            if (call.status != _errors.OK or not found.version
                    or any(each[3] not in (None, found.version) for each in ranges)):
                break
            results = yield from self._of_version(ranges, found)
            if not any(isinstance(each, _errors.ExistsError) for each in results):
                return results
        # Without a version that lasts, only a single call sees one put.
        results = yield from self._attempt(
            [(key, offset, target.nbytes if isinstance(target, DeviceBytes) else target, version)
             for key, offset, target, version in ranges], self._budget.left())
        for (_, _, target, _), got in zip(ranges, results):
            if isinstance(target, DeviceBytes) and not isinstance(got, Exception):
                target.upload(self._staging, memoryview(got.buffer)[:got.size])
        return results

    def _of_version(self, ranges: list[_Range], found: Presence) -> Steps:
        if self._clip:
            ranges = [(key, range(found.size)[offset:].start, target, version)
                      for key, offset, target, version in ranges]
        results: list[Any] = [None] * len(ranges)
        for cuts in _device_bytes.rounds(_device_bytes.staged_bytes(each[2]) for each in ranges):
            cuts = [cut for cut in cuts if not isinstance(results[cut[0]], Exception)]
            got = yield from self._round([((*ranges[index][:3], found.version), start, end)
                                          for index, start, end in cuts])
            for (index, _, _), result in zip(cuts, got):
                results[index] = result
        return results


def _id_of(key: str | Id | Ticket) -> Id:
    return key.id if isinstance(key, Ticket) else Id.from_name(key)
