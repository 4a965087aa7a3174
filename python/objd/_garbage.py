# SPDX-License-Identifier: Apache-2.0
"""Runs the garbage collector for calls that may be waiting for room.

Python collects by its own allocations, and does not know that a few small values in reference
cycles hold the whole store. A collection releases their pins and drafts, and drops their Refs.
"""
import gc
import time

# Collections take at most a tenth of the time, but one falls within the default timeout of a put.
_PAUSE_FACTOR = 10
_PAUSE_SECONDS_MIN, _PAUSE_SECONDS_MAX = 0.2, 5.0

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
