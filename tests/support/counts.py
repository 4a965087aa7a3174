# SPDX-License-Identifier: Apache-2.0
"""Times and counts that hold only on a machine that does nothing else.

A test that imports this must also be in the suite counts: see tests/meson.build.
"""
import os

from support.waiting import DEADLINE


def counts_are_checked():
    """True in the suite counts, whose tests run one at a time."""
    return "OBJ_TEST_COUNTS" in os.environ


def time_limit(alone_s):
    """Returns `alone_s` in the suite counts, and elsewhere the deadline of all tests."""
    return alone_s if counts_are_checked() else DEADLINE
