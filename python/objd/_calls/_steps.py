# SPDX-License-Identifier: Apache-2.0
"""Runs an operation that the blocking store and `store.aio` share.

The operation is a generator that yields each call to make, and each pause in seconds. Before it
first waits for a device it yields the caller's Streams. An event loop then resumes it in threads.
"""
import contextlib
import time
import weakref
from collections.abc import Callable, Generator
from typing import Any, NamedTuple

from objd import _core, _errors
from objd._calls import _awaiting
from objd._core import Call, Client, RangeCall
from objd._device._devices import Streams


class StagedRead(NamedTuple):
    """A read into staging buffers, which is abandoned with them if objd is silent.

    libobj would wait without end, since objd may still write to registered memory. The call keeps
    its buffers until it ends, and the operation finds it without results.
    """

    call: RangeCall
    timeout: float | None


Steps = Generator[Call | StagedRead | Streams | float, None, list[Any]]

_TURNS = 2  # transfers of a loop that hold staging buffers, for each store and direction
_LEAST_SECONDS = 1.0
_SILENCE_SECONDS = 10.0  # beyond its timeout, as for every call of libobj
_turns: "weakref.WeakValueDictionary[object, Any]" = weakref.WeakValueDictionary()


class Budget:
    """Shares one timeout among calls. Until one has failed, each gets enough to move its bytes."""

    def __init__(self, timeout: float | None) -> None:
        self.has_failed = False
        self._timeout = timeout
        self._began = time.monotonic()

    def left(self) -> float | None:
        if self._timeout is None or not self._timeout > 0:
            return self._timeout
        least = 0.001 if self.has_failed else min(self._timeout, _LEAST_SECONDS)
        return max(self._began + self._timeout - time.monotonic(), least)

    def is_spent(self) -> bool:
        return self._timeout is not None and time.monotonic() >= self._began + self._timeout


def run(client: Client, steps: Steps) -> list[Any]:
    try:
        while True:
            step = next(steps)
            if isinstance(step, RangeCall):
                _core.run_range_call(client, step)
            elif isinstance(step, Call):
                _core.run_call(client, step)
            elif isinstance(step, StagedRead):
                with contextlib.suppress(_errors.TimedOutError):
                    _core.run_call(client, step.call)
            elif not isinstance(step, Streams):
                time.sleep(step)
    except StopIteration as end:
        return list(end.value)
    finally:
        steps.close()


async def run_async(client: Client, steps: Steps, is_put: bool = False) -> list[Any]:
    import asyncio  # slow to import, but the caller has already imported it

    while not isinstance(step := _advance(steps), (list, Streams)):
        await _wait_for(client, step)
    if isinstance(streams := step, list):
        return streams
    lane = asyncio.get_running_loop(), client, is_put
    async with _turns.setdefault(lane, asyncio.Semaphore(_TURNS)):
        try:
            while not isinstance(step := await _in_thread(streams, _advance, steps), list):
                await _wait_for(client, step)
            return step
        except GeneratorExit:  # the loop has ended
            raise
        except BaseException:
            await _in_thread(streams, steps.close)
            raise


def on_devices(streams: Streams, function: Callable[..., Any], *arguments: Any) -> Steps:
    """The operation that only calls a function which waits for devices."""
    yield streams
    return [function(*arguments)]


def _advance(steps: Steps) -> Any:
    try:
        return next(steps)
    except StopIteration as end:
        return list(end.value)


async def _wait_for(client: Client, step: Any) -> None:
    import asyncio

    if isinstance(step, Call):
        await _awaiting.run(client, [step], fills_memory=isinstance(step, RangeCall))
    elif isinstance(step, StagedRead):
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(_awaiting.run(client, [step.call]), None if step.timeout is None
                                   else step.timeout + _SILENCE_SECONDS)
    elif not isinstance(step, Streams):
        await asyncio.sleep(step)


async def _in_thread(streams: Streams, *call: Any) -> Any:
    """A cancelled task waits for the function, which uses the caller's tensors."""
    import asyncio

    future = asyncio.get_running_loop().run_in_executor(None, streams.run, *call)
    try:
        return await _awaiting.to_end(future)
    finally:
        del future, call  # a cycle with the exception would hold pins
