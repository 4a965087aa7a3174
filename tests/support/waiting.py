# SPDX-License-Identifier: Apache-2.0
"""The deadlines of all tests. Only a failing test waits that long."""
import time

DEADLINE = 30  # seconds, for one call


class WaitedInVain(AssertionError):
    """Not a TimeoutError, which a test may expect from objd."""


def wait_until(condition, seconds=2 * DEADLINE, what="the condition"):
    """Returns the first true value of `condition`."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise WaitedInVain(f"waited {seconds} s for {what}")
        time.sleep(0.01)
    return value
