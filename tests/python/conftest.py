# SPDX-License-Identifier: Apache-2.0
import pytest

import support


@pytest.fixture
def store():
    with support.start() as started:
        yield started
