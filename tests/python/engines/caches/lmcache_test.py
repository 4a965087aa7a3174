# SPDX-License-Identifier: Apache-2.0
"""LMCache with the guide's adapter, on two nodes: its servers, and their storage manager alone.

A chunk's bytes depend on its name. A test of a miss also has a manager that hits.
"""
import hashlib
import json
import time
import uuid

import pytest
import torch
from lmcache.v1.distributed import api, config, storage_manager

import support
from cache_guide import (  # noqa: F401
    LMCACHE_ADAPTER, PATIENT, fill_twice, nodes, small_nodes, wait_for_reports)
from cache_servers import LMCacheServer, write_llama

CHUNK = 256 << 10


def content(key):
    """These values also survive a serde that rounds them to FP8."""
    generator = torch.Generator().manual_seed(int.from_bytes(key.chunk_hash[:4], "little"))
    return torch.randint(8, (CHUNK // 2,), generator=generator)


def layout(dtype=torch.bfloat16, shape=(2, CHUNK // 4)):
    return api.MemoryLayoutDesc([torch.Size(shape)], [dtype])


def new_keys(count=4, model="org/model"):
    return [api.ObjectKey(hashlib.sha256(uuid.uuid4().bytes).digest(), model, 0)
            for _ in range(count)]


class Manager:
    """The storage manager of LMCache's server, in this process. `changes` go into the adapter."""

    def __init__(self, node, params=PATIENT, **changes):
        adapter = {**LMCACHE_ADAPTER, **changes, "adapter_params": {
            **LMCACHE_ADAPTER["adapter_params"], **params, "socket": node.socket}}
        settings = config.parse_args(["--l1-size-gb", "0.0625", "--eviction-policy", "LRU",
                                      "--l2-adapter", json.dumps(adapter)])
        settings.l1_manager_configs[0].memory_config.shm_name = ""  # as the server sets it
        self.node, self.it = node, storage_manager.StorageManager(settings)
        (_, _, self.adapter), = self.it._snapshot_adapters()

    def store(self, keys, reader_node, chunk_layout=layout()):
        before = self.adapter.get_usage().total_bytes_used
        chunks = self.it.reserve_write(keys, chunk_layout)
        for key in keys:
            chunks[key].tensor.view(-1).copy_(content(key))
        self.it.finish_write(keys, storage_manager.l1_owners_of(chunks))
        support.wait_until(lambda: self.adapter.get_usage().total_bytes_used > before)
        wait_for_reports(self.node, reader_node)

    def load(self, keys, chunk_layout=layout()):
        """Returns the number of leading hits, whose bytes must be right."""
        handle = self.it.submit_prefetch_task(
            api.PrefetchTaskSpec([api.GroupedObjectKeys(keys, 0, chunk_layout)]))
        self.it.wait_prefetch_status(handle, 2 * support.DEADLINE)
        keys = keys[:self.it.query_prefetch_status(handle).hit_cells[0].popcount()]
        with self.it.read_prefetched_results(keys) as chunks:
            assert [torch.equal(chunk.tensor.view(-1).long(), content(key))
                    for key, chunk in zip(keys, chunks or ())] == [True] * len(keys)
        self.it.finish_read_prefetched(keys)
        return len(keys)


@pytest.fixture
def start():
    """Returns a function that starts a manager."""
    def start_manager(*arguments, **options):
        managers.append(Manager(*arguments, **options))
        return managers[-1]

    managers = []
    yield start_manager
    for manager in managers:
        manager.it.close()


def test_a_server_finds_the_chunks_of_another_node(nodes):  # noqa: F811
    with LMCacheServer(nodes[0]) as first, LMCacheServer(nodes[1]) as second:
        found, sent = first.wait_until_ready().run_benchmark()  # none of these came from objd
        assert found == [0, 0] and len(set(sent)) == 2
        wait_for_reports(*nodes)
        assert second.wait_until_ready().run_benchmark() == ([2, 2], sent)
        assert second.call("GET", "/status")["is_healthy"]


@pytest.mark.parametrize("other", [layout(torch.float16), layout(shape=(CHUNK // 4, 2))],
                         ids=["dtype", "shape"])
def test_chunks_of_one_size_and_another_layout_miss(nodes, start, other):  # noqa: F811
    start(nodes[0]).store(keys := new_keys(), nodes[1])
    assert start(nodes[1]).load(keys) == 4 and start(nodes[1]).load(keys, other) == 0


def test_new_files_under_an_old_path_miss(nodes, start, tmp_path, caplog):  # noqa: F811
    keys, writer = new_keys(model=write_llama(tmp_path, 1)), start(nodes[0])
    writer.store(keys, nodes[1])
    write_llama(tmp_path, 2)
    assert start(nodes[1]).load(keys) == 0
    write_llama(tmp_path, 1)
    assert (reader := start(nodes[1])).load(keys[:2]) == 2
    write_llama(tmp_path, 2)  # the reader's engine may now start again
    support.wait_until(lambda: not reader.load(new_keys(1, str(tmp_path)))
                       and "files have changed" in caplog.text)
    assert reader.load(keys[2:]) == 0


def test_a_store_after_the_engine_has_changed_its_dtype_has_the_new_one(nodes, start):  # noqa: F811
    writer, keys = start(nodes[0]), new_keys()
    assert writer.load(keys) == 0
    writer.store(keys, nodes[1], layout(torch.float16))
    assert start(nodes[1]).load(keys) == 0
    assert start(nodes[1]).load(keys, layout(torch.float16)) == 4


def test_behind_a_serde_chunks_have_the_layout_of_the_lookups(nodes, start):  # noqa: F811
    writer, reader, other = (start(node, serde={"type": "fp8"}) for node in (*nodes, nodes[1]))
    assert writer.load(keys := new_keys()) == 0
    writer.store(keys, nodes[1])
    assert reader.load(keys) == 4 and other.load(keys, layout(torch.float16)) == 0


def test_a_full_node_keeps_the_prefix_that_every_request_uses(small_nodes, start):  # noqa: F811
    writer, reader = (start(node) for node in small_nodes)
    writer.store(unused := new_keys(), small_nodes[1])
    writer.store(prefix := new_keys(), small_nodes[1])
    fill_twice(small_nodes[0], lambda _: writer.it.touch_cached_keys(prefix))
    assert reader.load(prefix) == 4 and reader.load(unused) == 0


def test_a_delete_reaches_objd_and_lmcaches_own_count(nodes, start):  # noqa: F811
    writer = start(nodes[0])
    writer.store(keys := new_keys(), nodes[1])
    writer.adapter.delete(keys[2:])
    assert writer.adapter.get_usage().total_bytes_used == 2 * CHUNK
    assert start(nodes[1]).load(keys) == 2


def test_a_frozen_or_dead_daemon_is_a_miss_and_is_reported(small_nodes, start):  # noqa: F811
    def is_down():
        began, status = time.monotonic(), reader.it.report_status()
        assert reader.load(keys) == 0 and time.monotonic() - began < 10
        return not status["is_healthy"] and "objd" in status["l2_adapters"][0]["error"]

    start(small_nodes[0]).store(keys := new_keys(), small_nodes[1])
    reader = start(small_nodes[1], {})
    support.wait_until(lambda: reader.it.report_status()["is_healthy"])
    with support.stopped(small_nodes[1]):
        assert is_down()
    small_nodes[1].kill()
    assert is_down()
    small_nodes[1].start()
    support.wait_until(lambda: reader.load(keys) == 4)
    assert reader.it.report_status()["is_healthy"]


def test_a_configuration_with_lmcacheconnector_names_the_adapter(nodes, start):  # noqa: F811
    with pytest.raises(ImportError, match='"type": "plugin".*LMCacheAdapter'):
        start(nodes[0], type="native_plugin", class_name="LMCacheConnector")


@pytest.mark.parametrize("options, remedy", [
    ({"type": "native_plugin"}, '"type": "plugin"'),
    ({"params": {"timeout": 0}}, "adapter_params")])
def test_a_set_up_that_cannot_work_is_refused(nodes, start, options, remedy):  # noqa: F811
    with pytest.raises(ValueError, match=f"objd.*{remedy}"):
        start(nodes[0], **options)
