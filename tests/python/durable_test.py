# SPDX-License-Identifier: Apache-2.0
"""What a node alone finds in its storage after a kill or a clean stop."""
import asyncio
import os
import signal

import pytest

import objd
import support


def names(store):
    return {entry.name for entry in store.list()}


def test_every_form_of_a_durable_put_survives_a_kill(tmp_path):
    with support.start(spill_directory=tmp_path) as store:
        store.put("small", b"1", durable=True)
        store.put("large", bytes(3 * support.MIB), durable=True)
        store.put_many({"many": 2}, durable=True)
        store.put_buffers({"buffers": [b"3", b"4"]}, durable=True)
        asyncio.run(store.aio.put("awaited", 5, durable=True))
        with store.create("draft", 10, durable=True):
            pass
        store.put("kept", 6)
        pid = support.status(store)["pid"]
        os.kill(pid, signal.SIGKILL)
        support.wait_until(lambda: not support.is_running(pid))
    with support.start(spill_directory=tmp_path) as store:
        assert names(store) == {"small", "large", "many", "buffers", "awaited", "draft"}
        assert all(entry.durable and entry.keep for entry in store.list())
        assert store.get("many") == 2


def test_a_node_without_storage_refuses_a_durable_put(store):
    with pytest.raises(objd.UnavailableError, match="spill_directory"):
        store.put("a", 1, durable=True)
    assert "a" not in store


@pytest.mark.parametrize("setting, survivors", [
    (None, {"kept"}), ("true", {"kept", "cached"}), ("false", set())])
def test_a_clean_stop_writes_what_drain_to_disk_says(tmp_path, setting, survivors):
    with support.start(spill_directory=tmp_path, drain_to_disk=setting) as store:
        store.put("kept", 1)
        store.put("cached", 2, cache=True)
    with support.start(spill_directory=tmp_path) as store:
        assert names(store) == survivors
