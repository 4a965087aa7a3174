# SPDX-License-Identifier: Apache-2.0
"""Fixtures of pytest that several files import."""
import pytest

from support.cluster import private_nodes


@pytest.fixture(scope="module")
def nodes():
    with private_nodes({}, {}) as (first, second):
        yield first, second
