# SPDX-License-Identifier: Apache-2.0
"""Daemons that the tests of a file share, and that are empty for each."""
import pytest

import support
from leftovers import scopes
from support import private_nodes


def emptied(store):
    for name in scopes(store):
        support.objctl(store, "scope", "end", name)
    store.delete_prefix("", force=True)
    return store


@pytest.fixture(scope="module")
def daemons():
    with support.start() as alone, private_nodes({}, {}) as (first, second):
        yield alone, first, second


@pytest.fixture
def nodes(daemons):
    return emptied(daemons[1]), daemons[2]


@pytest.fixture(params=["alone", "cluster"])
def node(request, daemons):
    return emptied(daemons[0 if request.param == "alone" else 2])
