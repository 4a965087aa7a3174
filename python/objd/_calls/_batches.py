# SPDX-License-Identifier: Apache-2.0
"""Waits for many objects at once, in a way that Ctrl-C and close() can interrupt.

obj_get_many() and obj_wait() cannot be cancelled, and separate gets are no substitute: objd
admits the objects of one obj_get_many() together, so that callers short of memory do not deadlock.
These calls therefore run in a helper thread, in attempts of limited length. After an interruption
the helper finishes its attempt and drops the result.
"""
import functools
import itertools
import math
import operator
import threading
import warnings
from collections.abc import Callable, Iterable, Iterator
from types import EllipsisType
from typing import Any, TypeVar, cast

from objd import _core, _errors, _garbage, _reports
from objd._calls import _parts
from objd._calls._deadline import Deadline as Deadline
from objd._calls._parts import Keys, Terms, Tolerated
from objd._core import ARRIVAL_SECONDS, SHARED_PINS_MAX, Client, Id, Pin, Ticket
from objd._reads import _lookup
from objd._values import _encoding

_Key = TypeVar("_Key", bound=str | Id | Ticket)
_Result = TypeVar("_Result")
_Timeout = float | None | EllipsisType
# A pin, the status of the last attempt, or the failure that the caller tolerates.
Slot = Pin | int | Exception

_CLOSE_CHECK_SECONDS = 0.1
_ATTEMPT_SECONDS = 1.0
_WAIT_BATCH = 1024  # a quarter of a session's requests


def several(keys: Iterable[_Key]) -> tuple[_Key, ...]:
    if isinstance(keys, str):
        raise TypeError(f"keys is one name; pass a list such as [{keys!r}]")
    return tuple(keys)


def wanted_of(keys: tuple[_Key, ...], count: int | None) -> int:
    count = len(keys) if count is None else operator.index(count)
    if not 0 <= count <= len(keys):
        raise ValueError(f"count is {count}, but there are {len(keys)} keys")
    return count


def _is_number(value: Any) -> bool:
    try:
        math.isnan(value)
    except (TypeError, ValueError):
        return False
    return True


def timeout_of_get(positional: tuple[_Timeout, ...], keyword: _Timeout) -> _Timeout:
    if len(positional) > 1 or keyword is not ...:
        raise TypeError("get() takes a key and one timeout; its other arguments are keywords")
    if positional[0] is not None and positional[0] is not ... and not _is_number(positional[0]):
        raise TypeError("the second argument of get() is the timeout in seconds, not "
                        f"{type(positional[0]).__name__}: pass default= for a missing key")
    if positional[0] is None:
        warnings.warn("get(key, None) waits for ever, because the second argument is the timeout: "
                      "pass default=None for a missing key, or timeout=None to wait",
                      RuntimeWarning, stacklevel=3)
    return positional[0]


def tolerated(default: object, return_exceptions: bool) -> Tolerated:
    if return_exceptions:
        return (_errors.Error,)
    return () if default is ... else (_errors.NotFoundError,)


def values_of(slots: list[Pin | Exception], default: object, writable: bool,
              copy: bool, device: Any = None) -> list[Any]:
    has_default = default is not ...
    return [_encoding.decode(slot, writable, copy, device) if isinstance(slot, Pin)
            else default if has_default and isinstance(slot, _errors.NotFoundError) else slot
            for slot in slots]


def fail(slots: list[Slot], index: int, error: Exception, kinds: Tolerated) -> None:
    if not isinstance(error, kinds):
        raise error
    slots[index] = error


def store_results(slots: list[Slot], indices: list[int], results: list[Pin | int]) -> None:
    for index, result in zip(indices, results):
        slots[index] = result


def drop_pins(slots: list[Slot], indices: Iterable[int]) -> None:
    """Releases the pins of a batch before the next attempt.

    objd must see the whole batch to admit it together, and a waiting call must hold no pins.
    """
    for index in indices:
        if not isinstance(slots[index], Exception):
            slots[index] = _errors.OK


def _attempt(client: Client, call: Callable[[float], _Result], seconds: float,
             slices: Iterator[int]) -> _Result:
    if seconds == 0:
        return call(0)
    results: list[_Result] = []
    errors: list[Exception] = []
    done = threading.Event()

    def run(results: list[_Result]) -> None:
        try:
            results.append(call(seconds))
        except Exception as error:
            errors.append(error)
        done.set()

    thread = threading.Thread(target=run, args=(results,), name="objd wait", daemon=True)
    thread.start()
    try:
        while not done.wait(_CLOSE_CHECK_SECONDS):
            client._check_open()
            _garbage.collect_in_wait(next(slices), _core.has_pins())
        thread.join()  # a fork that follows must find no thread
        client._check_open()
        if errors:
            raise errors.pop()
        return results.pop()
    finally:
        del results  # a stored traceback must not hold pins


def pin_all(client: Client, keys: Keys, timeout: _Timeout, if_exists: bool = False) -> list[Pin]:
    """Returns a pin for each key, or raises for the first that fails and keeps none."""
    return cast(list[Pin], pin_some(client, keys, timeout, if_exists, ()))


def pin_some(client: Client, keys: Keys, timeout: _Timeout, if_exists: bool,
             kinds: Tolerated) -> list[Pin | Exception]:
    """Like pin_all(), but an exception of these kinds takes the place of its pin."""
    terms = _parts.terms_of(timeout, if_exists)
    if len(keys) <= SHARED_PINS_MAX:
        return _pin_batch(client, keys, terms, kinds)
    return _parts.run(_parts.pins(_BlockingNode(client), keys, terms, kinds))


def copies(client: Client, keys: Keys, timeout: _Timeout, if_exists: bool, kinds: Tolerated,
           default: object, device: Any) -> list[Any]:
    terms = _parts.terms_of(timeout, if_exists)
    return _parts.run(_parts.Copies(_BlockingNode(client), keys, terms, kinds, default,
                                    device).get())


class _BlockingNode:
    """The _parts.Node of a blocking store."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def _pin_batch(self, keys: Keys, terms: Terms, kinds: Tolerated) -> list[Pin | Exception]:
        return _pin_batch(self._client, keys, terms, kinds)

    async def _values_of(self, slots: list[Pin | Exception], default: object, writable: bool,
                         copy: bool, device: Any) -> list[Any]:
        return values_of(slots, default, writable, copy, device)

    async def _room_bytes(self) -> int:
        return _reports.Node(self._client).room_for_copies()

    async def lookup(self, keys: Keys, timeout: float | None) -> list[_lookup.Presence]:
        return _lookup.lookup(self._client, keys, timeout, is_use=False)


def _pin_batch(client: Client, keys: Keys, terms: Terms, kinds: Tolerated) -> list[Pin | Exception]:
    client._check_open()
    if not keys:
        return []
    # The first attempt takes what is in memory, and needs no thread.
    results, message = client._get_many(keys, 0, terms.if_exists)
    slots = cast(list[Any], results)
    try:
        if message:
            _pin_rest(client, keys, slots, message, terms, kinds)
        return slots
    except BaseException:
        slots.clear()  # a stored traceback must not hold pins
        raise


def _pin_rest(client: Client, keys: Keys, slots: list[Slot], message: str, terms: Terms,
              kinds: Tolerated) -> None:
    """Goes on after the first attempt, until each slot has a pin or an exception."""
    deadline, if_exists, awaits_rebuilds = terms
    seconds, slices = 0.0, itertools.count(1)
    while True:
        failed = {index: status for index, status in enumerate(slots) if isinstance(status, int)}
        final = set(failed.values()) - {_errors.OK, _errors.TIMEOUT}
        if not if_exists or seconds == 0:
            final.discard(_errors.NOT_FOUND)
        if if_exists and awaits_rebuilds and _errors.LOST in final:
            final.remove(_errors.LOST)
            if_exists = seconds == 0  # the first attempt has called nothing absent
        if final:
            for index in [index for index, status in failed.items() if status in final]:
                error = _errors.from_status(failed.pop(index), message, keys[index])
                fail(slots, index, error, kinds)
        if not failed:
            return
        if _errors.OK in failed.values():  # the session had no pins left, and was replaced
            seconds = min(seconds, deadline.seconds())
        elif deadline.is_poll or (seconds > 0 and deadline.left() == 0):
            for index, status in failed.items():
                error = _errors.from_status(status, message, keys[index], waited=seconds > 0)
                fail(slots, index, error, kinds)
            return
        else:
            if len(failed) < len(slots):
                drop_pins(slots, range(len(slots)))
            if seconds == 0 or _errors.NOT_FOUND in failed.values():
                seconds = _ATTEMPT_SECONDS
            else:  # all exist, so a long attempt ends when they arrive
                seconds = max(ARRIVAL_SECONDS, 2 * seconds)
            seconds = min(seconds, deadline.seconds())
        message = _fill(client, keys, slots, seconds, if_exists, slices)


def _fill(client: Client, keys: Keys, slots: list[Slot], seconds: float, if_exists: bool,
          slices: Iterator[int]) -> str:
    """Asks once for the slots that have no pin. Returns the message of the failures."""
    empty = [index for index, slot in enumerate(slots) if isinstance(slot, int)]
    is_whole = len(empty) == len(slots)  # as it mostly is, and slices cost far less than loops
    asked = keys if is_whole else tuple(keys[index] for index in empty)
    call = functools.partial(client._get_many, asked, if_exists=if_exists)
    results, message = _attempt(client, call, seconds, slices)
    if is_whole:
        slots[:] = results
    else:
        store_results(slots, empty, results)
    return message


def wait(client: Client, keys: tuple[_Key, ...], count: int,
         timeout: float | None) -> tuple[list[_Key], list[_Key]]:
    """Returns the keys whose objects are here and the others, once `count` are or time is up."""
    deadline = Deadline(timeout)
    flags = client._wait(keys, 0, 0)
    seconds, slices = _ATTEMPT_SECONDS, itertools.count(1)
    while flags.count(1) < count:
        missing = [index for index, flag in enumerate(flags) if not flag]
        for start in range(0, len(missing), _WAIT_BATCH):
            batch = missing[start:start + _WAIT_BATCH]
            wanted = max(min(count - flags.count(1), len(batch)), 0)
            call = functools.partial(client._wait, tuple(keys[index] for index in batch), wanted)
            found = _attempt(client, call, min(seconds, deadline.left()), slices)
            for index, flag in zip(batch, found):
                flags[index] = flag
        if deadline.left() == 0:
            break
        # A slow transfer needs a long attempt, but other batches must not wait behind one.
        if len(missing) <= _WAIT_BATCH or count == len(keys):
            seconds *= 2
    return ([key for key, flag in zip(keys, flags) if flag],
            [key for key, flag in zip(keys, flags) if not flag])
