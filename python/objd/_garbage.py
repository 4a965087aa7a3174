# SPDX-License-Identifier: Apache-2.0
"""Runs the garbage collector for calls that may be waiting for room, and finalizers that wait.

Python collects by its own allocations, and does not know that a few small values in reference
cycles hold the whole store. A collection releases their pins and drafts, and drops their Refs.
"""
import _thread
import gc
import time
from collections.abc import Callable

# Collections take at most a tenth of the time, but one falls within the default timeout of a put.
_PAUSE_FACTOR = 10
_PAUSE_SECONDS_MIN, _PAUSE_SECONDS_MAX = 0.2, 5.0
_FINALIZER_SECONDS = 0.1

has_references = False  # whether this process has made a Ref
_next = 0.0


def collect() -> None:
    """Does nothing shortly after the last collection."""
    global _next
    if (began := time.monotonic()) >= _next:
        gc.collect()
        pause = _PAUSE_FACTOR * (time.monotonic() - began)
        _next = time.monotonic() + min(max(pause, _PAUSE_SECONDS_MIN), _PAUSE_SECONDS_MAX)


def collect_in_wait(slices: int, has_cause: bool) -> None:
    """Takes the tenths of a second that a call has waited, and collects each time they double.

    A put always has cause. A get mostly waits for its object, so it has cause only beside pins.
    """
    if slices.bit_count() == 1 and (has_cause or has_references):
        collect()


def give_back(release: Callable[[], object]) -> None:
    """Runs the part of a finalizer that waits for objd in a thread, for the sake of an event loop.

    The short wait keeps it in order with the loop's next call, unless objd is silent. The start of
    a threading.Thread would take locks that a finalizer's thread may hold.
    """
    def run() -> None:
        try:
            release()
        finally:
            running.release()

    running = _thread.allocate_lock()
    running.acquire()
    try:
        _thread.start_new_thread(run, ())
    except RuntimeError:  # the process has too many threads, or is ending
        run()
    running.acquire(timeout=_FINALIZER_SECONDS)
