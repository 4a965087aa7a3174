# SPDX-License-Identifier: Apache-2.0
"""Puts objects that have parts on a device. One round is stored while the next is downloaded."""
import itertools
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from objd import _core, _errors
from objd._calls._steps import Budget, Steps
from objd._core import Call, Client, Id, PutOptions
from objd._device import _device_bytes
from objd._device._device_bytes import Cut, DeviceBytes
from objd._device._devices import Staging

_Keys = tuple[str | Id, ...]
_CUT_OFF = _errors.UnavailableError, _errors.TimedOutError
_TOO_LATE = "the timeout ended before its turn came"


def put(client: Client, keys: _Keys, objects: list[tuple[list[Any], bytes]], timeout: float | None,
        options_of: Callable[[str | Id | None], PutOptions],
        outcomes_of: Callable[[_Keys, Call], list[Exception | None]]) -> Steps:
    """Returns None or an exception for each key."""
    budget = Budget(timeout)
    plans = []
    for group in _device_bytes.groups(map(_device_bytes.staged_bytes, each[0]) for each in objects):
        parts = [part for index in group for part in objects[index][0]]
        plans.append((group, parts, _device_bytes.rounds(map(_device_bytes.staged_bytes, parts))))
    yield _device_bytes.streams_of(part for parts, _ in objects for part in parts)
    outcomes: list[Exception | None] = []
    is_cut_off = False  # each further call would wait for other nodes beyond the deadline
    with Staging() as staging:
        for are_small, run in itertools.groupby(plans, lambda plan: len(plan[2]) == 1):
            alike = list(run)
            small = _downloads(staging, ((parts, rounds[0]) for _, parts, rounds in alike))
            for group, parts, rounds in alike:
                names = keys[group[0]:group[-1] + 1]
                if is_cut_off and budget.is_spent():
                    outcomes += [_errors.TimedOutError(_TOO_LATE, key) for key in names]
                    continue
                if are_small:
                    views = iter(next(small))
                    staged = [([next(views) for _ in objects[index][0]], objects[index][1])
                              for index in group]
                    yield (call := _core.put_call(names, staged, budget.left(), options_of(None)))
                    outcomes += outcomes_of(names, call)
                else:
                    size = sum(part.nbytes if hasattr(part, "nbytes") else len(part)
                               for part in parts)
                    call = _core.CreateCall(client, names[0], size, objects[group[0]][1],
                                            budget.left(), options_of(names[0]))
                    yield call
                    outcomes += yield from _fill(
                        names[0], call, _downloads(staging, ((parts, each) for each in rounds)))
                budget.has_failed |= any(each and not isinstance(each, _errors.ExistsError)
                                         for each in outcomes[group[0]:])
                is_cut_off |= any(isinstance(each, _CUT_OFF) for each in outcomes[group[0]:])
    return outcomes


def download(part: DeviceBytes) -> bytearray:
    """Returns the bytes that a tensor has after the work on the current stream."""
    data, rounds = bytearray(part.nbytes), _device_bytes.rounds([part.nbytes])
    with Staging() as staging:
        downloads = _downloads(staging, (([part], cuts) for cuts in rounds))
        for [view], [(_, start, end)] in zip(downloads, rounds):
            _core.copy_into(memoryview(data)[start:end], view)
    return data


def _fill(key: str | Id, create: Call, downloads: Iterator[list[Any]]) -> Steps:
    if create.status != _errors.OK:
        return [_errors.from_status(create.status, create.message, key)]
    [reservation], offset = create.take_results(), 0
    try:
        for views in downloads:
            for view in views:
                offset = reservation.write(offset, view)
            yield 0.0  # here a task can be cancelled
        reservation.seal()
    except _errors.ClosedError:
        raise
    except _errors.Error as error:
        return [error.with_traceback(None)]
    finally:
        reservation.abort()
    return [None]


def _downloads(staging: Staging,
               rounds: Iterable[tuple[list[Any], list[Cut]]]) -> Iterator[list[Any]]:
    """Yields the bytes of each round's cuts, which are valid until the next round is asked for."""
    previous = None
    for parts, cuts in rounds:
        views = []
        for index, start, end in cuts:
            if isinstance(view := parts[index], DeviceBytes):
                view = staging.take(end - start)
                parts[index].copy(staging, start, view, up=False)
            views.append(view)
        staging.flip()
        if previous is not None:
            yield previous
        previous = views
    staging.flip()
    yield previous or []
