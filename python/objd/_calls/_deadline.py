# SPDX-License-Identifier: Apache-2.0
"""One timeout that several calls share."""
import math
import time

_LEAST_SECONDS = 0.001


class Deadline:
    def __init__(self, timeout: float | None) -> None:
        if timeout is not None and math.isnan(timeout):
            raise ValueError("timeout is NaN: pass seconds, or None for no limit")
        self.is_poll = timeout is not None and timeout <= 0
        self._end = math.inf if timeout is None else time.monotonic() + timeout

    def left(self) -> float:
        return max(self._end - time.monotonic(), 0.0)

    def seconds(self) -> float:
        """Returns the timeout of the next get, which is 0 only if the caller's was.

        With 0, a get asks no directory, and calls an object on another node absent.
        """
        return 0.0 if self.is_poll else max(self._end - time.monotonic(), _LEAST_SECONDS)
