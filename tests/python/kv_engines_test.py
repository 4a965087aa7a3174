# SPDX-License-Identifier: Apache-2.0
"""The plug-ins, loaded with the guide's options and called as LMCache and SGLang call them.

Neither engine runs here. The classes below stand for the parts of them that a plug-in meets.
"""
import abc
import collections
import concurrent.futures
import ctypes
import enum
import importlib
import json
import mmap
import os
import pathlib
import re
import select
import sys
import types
import uuid
import weakref

import numpy as np
import pytest

import support
from support import DEADLINE, wait_until

GUIDE = (pathlib.Path(__file__).resolve().parents[2] / "docs/guide/serving.md").read_text()
TIMEOUTS = {"timeout": DEADLINE, "lookup_timeout": DEADLINE}


def from_guide(option):
    """Returns the JSON that the guide passes with this option, and the class that it names."""
    settings = json.loads(re.search(rf"{option} \\\n\s*'([^']*)'", GUIDE)[1])
    module = importlib.import_module(settings["module_path"])
    return settings, getattr(module, settings["class_name"])


class LMCache:
    """It polls the descriptor without reading it, and needs one completion for each id."""

    def __init__(self, socket):
        settings, kind = from_guide("--l2-adapter")
        assert settings["type"] == "native_plugin"
        self.plugin = kind(**{**settings["adapter_params"], **TIMEOUTS, "socket": str(socket)})
        self.descriptor = self.plugin.event_fd()

    def finish(self, *ids):
        done = {}
        while len(done) < len(ids):
            assert select.select([self.descriptor], [], [], DEADLINE)[0]
            for number, is_ok, error, results in self.plugin.drain_completions():
                assert number in ids and number not in done and is_ok == (error == "")
                done[number] = is_ok, results
        assert not select.select([self.descriptor], [], [], 0)[0]
        return [done[number] for number in ids]

    def call(self, name, *arguments):
        return self.finish(getattr(self.plugin, f"submit_batch_{name}")(*arguments))[0]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.plugin.close()


def chunks(*fills):
    return [memoryview((ctypes.c_ubyte * 70_000)(*[fill] * 70_000)) for fill in fills]


def chunk_keys(count):
    return [f"org/model@{0:08x}@0@{uuid.uuid4().hex}" for _ in range(count)]


def test_lmcache_stores_on_one_node_and_loads_on_another(nodes):
    keys, loaded = chunk_keys(3), chunks(0, 0, 0)
    with LMCache(nodes[0].socket) as first, LMCache(nodes[1].socket) as second:
        assert first.call("set", keys[:2], chunks(1, 2)) == (True, [True, True])
        wait_until(lambda: second.call("exists", keys) == (True, [True, True, False]))
        assert second.call("get", keys, loaded) == (False, [True, True, False])
        assert [bytes(each) for each in loaded[:2]] == [bytes(each) for each in chunks(1, 2)]
        assert second.call("get", keys[:2], loaded[:2]) == (True, [True, True])
        assert second.call("set", keys, loaded) == (True, [True] * 3)
        assert second.call("delete", keys[:1]) == (True, [True])
        assert first.call("exists", keys[:2]) == (True, [False, True])
    with pytest.raises(OSError):
        os.fstat(second.descriptor)


def test_lmcache_gets_one_completion_for_each_of_many_submits(store):
    with LMCache(store.socket) as engine:
        views = chunks(1)
        ids = [engine.plugin.submit_batch_set([key], views) for key in chunk_keys(100)]
        ids += [engine.plugin.submit_batch_exists([]), engine.plugin.submit_batch_get(["a"], [])]
        assert engine.finish(*ids) == [(True, [True])] * 100 + [(True, []), (False, [False])]


def test_lmcache_misses_until_there_is_a_daemon(tmp_path):
    keys = chunk_keys(1)
    with LMCache(tmp_path / "objd.sock") as engine:
        assert engine.call("exists", keys) == (True, [False])
        assert engine.call("set", keys, chunks(1)) == (False, [False])
        assert engine.call("get", keys, chunks(0)) == (False, [False])
        with support.start(socket=tmp_path / "objd.sock"):
            assert engine.call("set", keys, chunks(1)) == (True, [True])


HiCacheStorage = abc.ABCMeta("HiCacheStorage", (), {
    name: abc.abstractmethod(lambda: None)
    for name in ("get", "set", "exists", "batch_get", "batch_set")})
Policy = enum.Enum("Policy", {"ALL": "all_pages", "TRAILING": "trailing_pages"}, type=str)
Transfer = collections.namedtuple("Transfer", "name keys host_indices hit_policy",
                                  defaults=[None, Policy.ALL])
TOKENS, SLOTS = 16, 8
HASHES = ["h0", "h1", "h2", "h3"]


class HostPool:
    """Has `parts` regions, such as K and V, each with a piece of every page."""

    page_size, layout, dtype = TOKENS, "page_first", "torch.uint8"

    def __init__(self, parts=2, seed=None, dtype="torch.float8_e4m3fn", is_shared=False):
        self.device_pool = types.SimpleNamespace(dtype=dtype)
        self.allocator = types.SimpleNamespace()
        memory = bytearray(parts * SLOTS * TOKENS * 256)
        if is_shared:
            file = os.memfd_create("pool")
            weakref.finalize(self, os.close, file)
            os.ftruncate(file, len(memory))
            memory = mmap.mmap(file, 0)
            self.allocator = types.SimpleNamespace(fds=[file], mms=[memory])
        self.slots = np.frombuffer(memory, "u1").reshape(parts, SLOTS, -1)
        if seed is not None:
            self.slots[:] = np.random.default_rng(seed).integers(256, size=self.slots.shape)

    def get_page_buffer_meta(self, indices):
        parts = [part for token in indices[::TOKENS] for part in self.slots[:, token // TOKENS]]
        return [part.ctypes.data for part in parts], [part.nbytes for part in parts]


class LogicalPool(HostPool):
    """Has no memory. The model's pages are all in its other pools."""

    def get_page_buffer_meta(self, indices):
        return None


def indices(*slots):
    return np.concatenate([np.arange(TOKENS) + slot * TOKENS for slot in slots])


@pytest.fixture
def sglang(monkeypatch):
    """Returns a function that starts one rank."""
    package = types.ModuleType("sglang.srt.mem_cache")
    package.hicache_storage = types.SimpleNamespace(HiCacheStorage=HiCacheStorage,
                                                    PoolTransferResult=lambda *fields: fields)
    monkeypatch.setitem(sys.modules, package.__name__, package)
    settings, kind = from_guide("--hicache-storage-backend-extra-config")
    assert issubclass(kind, HiCacheStorage) and settings["backend_name"]
    model, started = f"org/{uuid.uuid4().hex}", []

    def start(socket, pool, extra=None, **changes):
        config = {"tp_rank": 0, "tp_size": 2, "pp_rank": 0, "pp_size": 1, "attn_cp_rank": 0,
                  "attn_cp_size": 1, "is_mla_model": False, "model_name": model,
                  "extra_config": {**settings, **TIMEOUTS, "socket": str(socket), **(extra or {})}}
        started.append(kind(types.SimpleNamespace(**{**config, **changes}), {}))
        started[-1].register_mem_pool_host(pool)
        return started[-1]

    yield start
    for backend in started:
        backend.close()


@pytest.mark.parametrize("parts, is_shared", [(1, False), (2, True), (6, False)])
def test_sglang_reads_the_pages_of_another_node(nodes, sglang, parts, is_shared):
    source, target = HostPool(parts, seed=1), HostPool(parts, is_shared=is_shared)
    first, second = sglang(nodes[0].socket, source), sglang(nodes[1].socket, target)
    assert first.batch_set_v1(["h0", "h1", "h3"], indices(5, 0, 2), None) == [True] * 3
    wait_until(lambda: second.exists("h3") and second.batch_exists(HASHES, None) == 2)
    assert second.batch_get_v1(HASHES, indices(1, 7, 3, 4), None) == [True, True, False, True]
    assert np.array_equal(target.slots[:, [1, 7, 4]], source.slots[:, [5, 0, 2]])
    assert not target.slots[:, [0, 2, 5, 6]].any()
    assert support.status(nodes[1])["buffers"]["bytes"] == is_shared * target.slots.nbytes
    assert len(nodes[0].list("kv/sglang")) == 3
    assert second.clear() and first.batch_exists(HASHES) == 0


def test_sglang_shares_pages_only_where_their_bytes_are_the_same(store, sglang):
    def hits(pool=None, **changes):
        return sglang(store.socket, pool or HostPool(), **changes).batch_exists(["h0"])

    for is_mla in (False, True):
        writer = sglang(store.socket, HostPool(), is_mla_model=is_mla)
        assert writer.batch_set_v1(["h0"], indices(0)) == [True]
    assert hits() == hits(is_mla_model=True, tp_rank=3, tp_size=4) == 1
    by_layer = HostPool()
    by_layer.layout = "layer_first"
    for change in [{"tp_rank": 1}, {"tp_size": 4}, {"pp_rank": 1}, {"pp_size": 2},
                   {"attn_cp_rank": 1}, {"attn_cp_size": 2}, {"model_name": "other"},
                   {"extra": {"namespace": "tuned"}}, {"extra": {"interface_v1": 0}},
                   {"pool": by_layer}, {"pool": HostPool(dtype="torch.float8_e5m2")}]:
        assert hits(**change) == 0, change


def test_sglang_calls_from_three_threads(store, sglang):
    pool = HostPool(seed=2)
    backend = sglang(store.socket, pool)
    assert backend.batch_set_v1(["h0"], indices(0)) == [True]
    calls = [lambda _: backend.batch_exists(["h0"]) == 1,
             lambda _: backend.batch_get_v1(["h0"], indices(1)) == [True],
             lambda number: backend.batch_set_v1([f"new{number}"], indices(2)) == [True]]
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        assert all(threads.map(lambda call: all(map(call, range(100))), calls))
    assert np.array_equal(pool.slots[:, 0], pool.slots[:, 1])


def test_sglang_without_the_v1_interface_passes_flat_pages(store, sglang):
    backend = sglang(store.socket, HostPool(), {"interface_v1": 0})
    assert backend.batch_set(["h0"], [np.arange(9)]) and backend.set("h1", np.ones(9, int))
    found, missing = backend.batch_get(["h0", "h2"], [np.zeros(9, int), np.zeros(9, int)])
    assert list(found) == list(range(9)) and missing is None
    assert backend.get("h1", np.zeros(9, int)).all()


def test_sglang_finds_the_prefix_that_all_pools_of_a_hybrid_model_have(store, sglang):
    backend, states = sglang(store.socket, HostPool()), HostPool(3, seed=3)
    backend.register_mem_host_pool_v2(states, "mamba")
    backend.register_mem_host_pool_v2(HostPool(1), "indexer")
    assert all(backend.batch_set_v1(HASHES, indices(0, 1, 2, 3)))
    last, each = Transfer("mamba", ["any"], None, Policy.TRAILING), Transfer("indexer", None)
    assert backend.batch_exists_v2(HASHES, [last]) == (0, {})
    assert backend.batch_set_v2([Transfer("mamba", ["h1", "h3"], indices(0, 1)),
                                 Transfer("indexer", HASHES[:3], indices(0, 1, 2))]) \
        == {"mamba": [True] * 2, "indexer": [True] * 3}
    assert [backend.batch_exists_v2(HASHES, pools)[0] for pools in (None, [last], [each])] \
        == [4, 4, 3]
    assert backend.batch_exists_v2(HASHES, [last, each]) == (2, {"kv": 2, "mamba": 2, "indexer": 2})
    assert backend.batch_get_v2([Transfer("mamba", ["h1"], indices(6))]) == {"mamba": [True]}
    assert np.array_equal(states.slots[:, 6], states.slots[:, 0])


@pytest.mark.parametrize("name, is_sharded", [
    ("mamba", True), ("of_a_later_release", True), ("indexer", False), ("deepseek_v4_c4", False)])
def test_sglang_ranks_with_mla_share_only_what_the_first_writes(store, sglang, name, is_sharded):
    name = enum.Enum("PoolName", {"POOL": name}, type=str).POOL

    def start(rank, side):
        backend = sglang(store.socket, HostPool(), is_mla_model=True, tp_rank=rank)
        backend.register_mem_host_pool_v2(side, name)
        return backend

    sources = [HostPool(seed=rank) for rank in (0, 1)]
    transfers = [Transfer(name, ["h0"], indices(0))]
    assert start(0, sources[0]).batch_set_v1(["h0"], indices(0)) == [True]
    for rank in range(1 + is_sharded):
        assert start(rank, sources[rank]).batch_set_v2(transfers) == {name: [True]}
    for rank in (0, 1):
        backend = start(rank, target := HostPool())
        assert backend.batch_exists_v2(["h0"], transfers)[0] == 1
        assert backend.batch_get_v2(transfers) == {name: [True]}
        assert np.array_equal(target.slots[:, 0], sources[rank * is_sharded].slots[:, 0])


def test_sglang_caches_a_model_whose_first_pool_has_no_memory(nodes, sglang):
    pools = HostPool(seed=4), HostPool()
    first, second = (sglang(node.socket, LogicalPool()) for node in nodes)
    transfers = [Transfer("deepseek_v4_c4", HASHES[:2], indices(0, 1))]
    for backend, pool in zip((first, second), pools):
        backend.register_mem_host_pool_v2(pool, "deepseek_v4_c4")
    assert first.batch_set_v1(HASHES[:2], indices(0, 1)) == [True] * 2
    first.batch_set_v2(transfers)
    wait_until(lambda: second.batch_exists_v2(HASHES, transfers)[0] == 2)
    assert second.batch_get_v1(HASHES[:3], indices(0, 1, 2)) == [True, True, False]
    second.batch_get_v2(transfers)
    assert np.array_equal(pools[0].slots[:, :2], pools[1].slots[:, :2]) and first.clear()


def test_sglang_gets_each_batch_once_in_its_own_metrics(store, sglang, monkeypatch, caplog):
    module = types.ModuleType("sglang.srt.observability.metrics_collector")
    module.StorageMetrics = type("StorageMetrics", (), {})
    monkeypatch.setitem(sys.modules, module.__name__, module)
    backend = sglang(store.socket, HostPool(), {"namespaces": "misspelt"})
    assert ["namespaces" in each.message for each in caplog.records] == [True]
    backend.batch_set_v1(HASHES[:3], indices(0, 1, 2))
    backend.batch_get_v1(HASHES[1:], indices(0, 1, 2))
    stats, page = backend.get_stats(), 2 * TOKENS * 256
    assert isinstance(stats, module.StorageMetrics)
    assert (stats.backup_pgs, stats.prefetch_pgs, stats.hits, stats.misses) == ([3], [2], 2, 1)
    assert (stats.bytes_written, stats.bytes_read) == (3 * page, 2 * page)
    assert [rate > 0 for rate in stats.backup_bandwidth + stats.prefetch_bandwidth] == [True] * 2
    assert backend.get_stats().prefetch_pgs == []


def test_sglang_gets_no_exception(tmp_path, sglang):
    backend = sglang(tmp_path / "objd.sock", HostPool(is_shared=True))
    assert backend.batch_exists(HASHES) == 0 and not backend.clear()
    assert backend.batch_get_v1(["h0"], indices(0)) == backend.batch_set_v1(["h0"], indices(0)) \
        == [False]
    with support.start(socket=tmp_path / "objd.sock"):
        assert backend.batch_set_v1(["h0"], indices(0)) == [True]
        for wrong in (indices(0, 1), indices(SLOTS), None):
            assert backend.batch_get_v1(["h0"], wrong) == [False]
        assert backend.batch_get_v2([Transfer("none", ["h0"], indices(0))]) == {"none": [False]}
        assert backend.get("h0") is None and not backend.set("h1")
