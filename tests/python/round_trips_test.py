# SPDX-License-Identifier: Apache-2.0
"""A get returns what was put, for random arrays, frames and containers; see round_trips.py."""
import pytest

import round_trips
import support
from generated import Generator


@pytest.fixture(scope="module")
def store():
    with support.start("128M") as started:
        yield started


@pytest.mark.parametrize("way", round_trips.WAYS)
def test_values_come_back(store, way):
    round_trips.check_values(store, Generator, way)


@pytest.mark.parametrize("way", round_trips.BATCHES)
def test_buffers_come_back(store, way):
    round_trips.check_buffers(store, Generator, way)
