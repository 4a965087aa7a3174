# SPDX-License-Identifier: Apache-2.0
"""Paces the compare-and-set loop of update()."""
import os

from objd import _errors
from objd._calls import _batches

_FIRST_PAUSE_SECONDS = 0.0005  # about one attempt across nodes
_PAUSE_SECONDS_MAX = 0.05
# With a timeout of 0, a get would report an object on another node as missing.
_LEAST_SECONDS = 0.001


class Attempts:
    """The attempts of one update, under one timeout."""

    def __init__(self, key: object, timeout: float | None) -> None:
        self._key = key
        self._deadline = _batches.Deadline(timeout)
        self._pause_max = _FIRST_PAUSE_SECONDS

    def seconds(self) -> float:
        """Returns the timeout of the next call."""
        return max(self._deadline.left(), _LEAST_SECONDS)

    def pause_after(self, conflict: _errors.Error) -> float:
        """Returns the seconds until the next attempt, or raises if there must be none."""
        if conflict.outcome_unknown:
            raise conflict
        # Competing writers need different pauses, but may all have given `random` the same seed.
        pause = self._pause_max * os.urandom(1)[0] / 255
        self._pause_max = min(2 * self._pause_max, _PAUSE_SECONDS_MAX)
        if self._deadline.left() <= pause:
            raise _errors.TimedOutError("other writers came first until the timeout ended, and the "
                                        "update has changed nothing", self._key) from conflict
        return pause
