# SPDX-License-Identifier: Apache-2.0
import os

import pytest

import support
from kv_pages import caches  # noqa: F401
from support.fixtures import nodes  # noqa: F401


@pytest.fixture
def store(request):
    trace = os.environ.get("OBJD_TRANSPORT_TRACE", os.devnull)
    traced_bytes = os.path.getsize(trace)
    with support.start() as started:
        yield started
    assert {"node", "nodes"} & {*request.fixturenames} or os.path.getsize(trace) == traced_bytes, \
        "runs over verbs leave out cases with this fixture; call support.start() instead"
