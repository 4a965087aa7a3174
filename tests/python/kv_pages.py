# SPDX-License-Identifier: Apache-2.0
"""Four pages, and two prefix caches that have them."""
import uuid

import numpy as np
import pytest

from objd.kv import PrefixCache
from support import DEADLINE

PAGE = 128 << 10
PAGES = [np.random.default_rng(seed).bytes(PAGE) for seed in range(4)]
KEYS = ["a", "b", "c", "d"]
TIMEOUTS = {"timeout": DEADLINE, "lookup_timeout": DEADLINE}


@pytest.fixture
def caches(nodes):
    name = uuid.uuid4().hex
    with PrefixCache(name, nodes[0].socket, **TIMEOUTS) as writer, \
            PrefixCache(name, nodes[1].socket, **TIMEOUTS) as reader:
        assert writer.write(KEYS, PAGES).result() == [True] * 4
        yield writer, reader


def slots(memory):
    return [memoryview(memory)[start:start + PAGE] for start in range(0, len(memory), PAGE)]
