# SPDX-License-Identifier: Apache-2.0
"""objd's defaults on a host with eight fast mock cards, and a slow one with its address."""
import os
import re
import subprocess
import sys

import mock_cards
import pytest

import support
from support import DEADLINE, MIB, wait_until

NODE = {"listen": "127.0.0.1:0", "same_host": "off", "poll_us": 0}


@pytest.fixture(autouse=True)
def healthy_cards():
    mock_cards.set_conditions(down=0, limits_memory=0)


def test_gets_use_all_fast_cards_that_are_up(monkeypatch):
    monkeypatch.setenv("NCCL_IB_TC", "106")
    with support.start("64M", **NODE) as reader:
        status = support.status(reader)
        assert status["cluster"]["transport"].count("traffic class 106") == 9
        with support.start("64M", directory=status["cluster"]["directory"], **NODE) as holder:
            def cards_of_a_get():
                before = [mock_cards.bytes_of(card, status["pid"]) for card in range(9)]
                holder.put("x", bytes(24 * MIB))
                reader.get("x", DEADLINE)
                holder.delete("x")
                return [card for card in range(9)
                        if mock_cards.bytes_of(card, status["pid"]) - before[card] >= MIB // 2]
            wait_until(lambda: cards_of_a_get() == list(range(8)))
            mock_cards.set_conditions(down=1)
            wait_until(lambda: cards_of_a_get() == list(range(1, 8)))


@pytest.mark.parametrize("locked_mib, rails", [(64, 1), (160, 3), (400, 8)])
def test_as_many_cards_are_used_as_locked_memory_allows(locked_mib, rails):
    mock_cards.set_conditions(limits_memory=locked_mib * MIB)
    program = """if True:
        import objd, support
        store = objd.start('16M', objects_max=1000, listen='127.0.0.1:0')
        print(support.status(store)['cluster']['transport'])"""
    unprivileged = ["setpriv", "--bounding-set=-ipc_lock"] if os.geteuid() == 0 else []
    text = subprocess.check_output([*unprivileged, sys.executable, "-c", program],
                                   text=True, cwd=os.path.dirname(__file__))
    assert len(re.findall(r"mock[0-7]:1 RoCE", text)) == rails, text
    assert ("locked memory allows no further port" in text) == (rails < 8)
