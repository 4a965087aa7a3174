# SPDX-License-Identifier: Apache-2.0
"""Reads byte ranges of objects, and turns their statuses into results and exceptions."""
import operator
import time
from collections.abc import Iterable
from types import EllipsisType
from typing import Any

from objd import _core, _errors
from objd._core import ARRIVAL_SECONDS, SEARCH_SECONDS, Client, Id

Timeout = float | None | EllipsisType
_Range = tuple[str | Id, int, Any]

_SEARCH_PAUSE_SECONDS = 0.01
_OFFSET_MAX = (1 << 64) - 1


def read_bytes(client: Client, ranges: Iterable[_Range], timeout: Timeout,
               return_exceptions: bool, if_exists: bool) -> list[Any]:
    wanted = [(key, _offset(offset), _count(size, "size")) for key, offset, size in ranges]
    try:
        outcomes = _read(client, wanted, timeout, return_exceptions, if_exists)
    except _errors.Error:
        raise
    except (MemoryError, OverflowError):
        outcomes = _read_if_within(client, wanted, timeout, return_exceptions, if_exists)
    return [each if isinstance(each, Exception) else each[1] for each in outcomes]


def read_into(client: Client, ranges: Iterable[_Range], timeout: Timeout,
              return_exceptions: bool, if_exists: bool) -> list[Any]:
    wanted = [(key, _offset(offset), memoryview(buffer)) for key, offset, buffer in ranges]
    outcomes = _read(client, wanted, timeout, return_exceptions, if_exists)
    return [each if isinstance(each, Exception) else each[0] for each in outcomes]


def _count(value: int, name: str) -> int:
    value = int(operator.index(value))
    if value < 0:
        raise ValueError(f"the {name} of a range is negative: {value}")
    return value


def _offset(value: int) -> int:
    return min(_count(value, "offset"), _OFFSET_MAX)  # beyond the end of any object


def _read(client: Client, ranges: list[_Range], timeout: Timeout,
          return_exceptions: bool, if_exists: bool) -> list[Any]:
    """Returns the object's size and the buffer, or an exception, for each range."""
    if not isinstance(timeout, EllipsisType):
        outcomes = _attempt(client, ranges, timeout, not if_exists)
    elif if_exists:
        outcomes = _attempt(client, ranges, ARRIVAL_SECONDS, False)
    else:
        outcomes = _search(client, ranges)
    if not return_exceptions:
        for outcome in outcomes:
            if isinstance(outcome, Exception):
                raise outcome
    return outcomes


def _read_if_within(client: Client, ranges: list[_Range], timeout: Timeout,
                    return_exceptions: bool, if_exists: bool) -> list[Any]:
    """Like _read(), but allocates only for the ranges that end within their objects."""
    ends = _read(client, [(key, _offset(offset + size), 0) for key, offset, size in ranges],
                 timeout, return_exceptions, if_exists)
    within = [each for each, end in zip(ranges, ends) if not isinstance(end, Exception)]
    outcomes = iter(_read(client, within, timeout, return_exceptions, if_exists))
    return [end if isinstance(end, Exception) else next(outcomes) for end in ends]


def _search(client: Client, ranges: list[_Range]) -> list[Any]:
    """Asks for missing objects a little longer, since the report of a put may be on its way."""
    end = time.monotonic() + SEARCH_SECONDS
    outcomes = _attempt(client, ranges, ARRIVAL_SECONDS, False)
    while time.monotonic() < end:
        missing = [i for i, each in enumerate(outcomes) if isinstance(each, _errors.NotFoundError)]
        if not missing:
            break
        time.sleep(_SEARCH_PAUSE_SECONDS)
        again = _attempt(client, [ranges[i] for i in missing], ARRIVAL_SECONDS, False)
        for index, outcome in zip(missing, again):
            outcomes[index] = outcome
    return outcomes


def _attempt(client: Client, ranges: list[_Range], timeout: float | None, waits: bool) -> list[Any]:
    results, message = _core.read_ranges(client, ranges, timeout, waits)
    waited = waits and (timeout is None or timeout > 0)
    outcomes: list[Any] = []
    for (key, offset, _), (status, object_size, buffer) in zip(ranges, results):
        if status == 0:
            outcomes.append((object_size, buffer))
            continue
        # libobj describes only the first failure.
        error = _errors.from_status(status, message or f"the range at {offset} was not read", key,
                                    waited)
        message = ""
        if isinstance(error, _errors.RangeError):
            error.object_size = object_size
        outcomes.append(error)
    return outcomes
