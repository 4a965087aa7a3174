# SPDX-License-Identifier: Apache-2.0
"""The store under Zarr's own suite, the races that it misses, and xarray."""
import asyncio
import threading

import numpy as np
import pytest
import xarray
import zarr
from zarr.core.buffer import cpu
from zarr.testing import store as suite

import objd
import support
from leftovers import await_parts, parts
from objd.fsspec import FileSystem
from objd.zarr import Store
from support import Background, private_nodes, wait_until

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")


class TestSuite(suite.StoreTests):
    store_cls = Store
    buffer_cls = cpu.Buffer

    @pytest.fixture
    def store_kwargs(self, node):
        self.node = node
        return {"store": node, "prefix": "z"}

    async def set(self, store, key, value):
        self.node.put(f"z/{key}", value.to_bytes(), replace=True)

    async def get(self, store, key):
        return self.buffer_cls.from_bytes(self.node.get_buffer(f"z/{key}"))

    def test_store_repr(self, store):
        assert repr(store) == "<objd.zarr.Store 'z'>"

    def test_store_supports_writes(self, store):
        assert store.supports_writes

    def test_store_supports_listing(self, store):
        assert store.supports_listing


def arrays_on(nodes, **options):
    near = zarr.create_array(Store(nodes[0], "a"), dtype="i4", fill_value=0, **options)
    return near, zarr.open_array(Store(nodes[1], "a"), mode="r+")


@pytest.mark.parametrize("shards", [None, (64,)])
def test_an_overwritten_chunk_never_reads_as_the_fill_value(nodes, shards):
    arrays = arrays_on(nodes, shape=(64,), chunks=(8 if shards else 64,), shards=shards,
                       compressors=None)
    arrays[0][:] = 1
    writers = [Background(lambda each=each: [each.__setitem__(..., n) for n in range(1, 101)])
               for each in arrays]
    seen = set()
    while any(each.is_alive() for each in writers):
        seen |= {tuple(set(each[:8].tolist())) for each in arrays}
    assert [each.result() for each in writers] == [[None] * 100] * 2
    assert 1 < len(seen) and seen <= {(number,) for number in range(1, 101)}


def test_another_node_sees_a_finished_write_at_once(nodes):
    near, far = (Store(each, "a") for each in nodes)

    async def main():
        for number in range(200):
            for text in (b"new", b"again"):
                await near.set(str(number), cpu.Buffer.from_bytes(text))
                assert (await far.get(str(number))).to_bytes() == text
        await near.delete("0")
        assert await far.get("0") is None

    asyncio.run(main())


def test_a_lost_chunk_is_an_error_and_not_the_fill_value():
    with private_nodes(dict(node_loss_timeout_s=2), {}) as (first, second):
        near, far = arrays_on((first, second), shape=(4,), chunks=(4,))
        by_url = zarr.open_array("objd://a", storage_options={"socket": first.socket})
        far[:] = 1
        support.kill(second)
        wait_until(lambda: b"a/c/0" in support.objctl(first, "ls", "--lost", "--partial"))
        for array in (near, by_url):
            with pytest.raises(objd.LostError):
                array[:]
        with pytest.raises(objd.LostError):
            asyncio.run(Store(first, "a").exists("c/0"))
        assert not asyncio.run(Store(first, "a", partial=True).exists("c/0"))
        near[:] = 2
        assert (by_url[:] == 2).all()


def test_no_listing_omits_the_keys_of_a_silent_node():
    with private_nodes(dict(node_loss_timeout_s=600), {}) as (first, second):
        second.put("a/key", b"1")
        store = Store(first, "a", timeout=0.1)
        with support.stopped(second):
            wait_until(lambda: first.list("a/")[0].state == "missing")
            for call in anext(store.list()), anext(store.list_dir("")):
                with pytest.raises(objd.UnavailableError, match="silent node"):
                    asyncio.run(asyncio.wait_for(call, None))


def test_a_chunk_that_a_crash_may_have_taken_is_an_error():
    with support.Cluster(transport=support.TRANSPORT, net_devices="lo") as cluster:
        cluster.reserve_directories()
        first, second = (cluster.add(ready_by="nodes") for _ in range(2))
        far = zarr.create_array(Store(second.store, "g"), name="old", shape=(4,), chunks=(2,),
                                dtype="i4")
        zarr.open_array(Store(first.store, "g"), path="old")[:2] = 1
        first.store.delete("nothing")
        assert list(far[:]) == [1, 1, 0, 0]
        first.kill()
        first.start()
        with pytest.raises(objd.LostError, match="partial"):
            far[:]
        assert not zarr.open_array(Store(second.store, "g", partial=True), path="old")[:].any()
        new = zarr.create_array(Store(second.store, "g"), name="new", shape=(4,), chunks=(2,),
                                dtype="i4")
        new[0] = 1
        assert list(new[:]) == [1, 0, 0, 0]


def test_values_that_fsspec_has_stored_in_parts(node):
    data = np.arange(1, 3001)
    options = {"socket": node.socket, "part_size": 1000}
    zarr.create_array("objd://a", data=data, chunks=(100,), shards=(1000,), compressors=None,
                      storage_options=options)
    store = Store(node, "/a/")
    array = zarr.open_array(store, mode="r+")
    assert (array[:] == data).all() and array[1234] == 1235
    assert array.nbytes_stored() == FileSystem(**options).du("a") and len(parts(node)) == 27
    array[:1000] = 7
    array[1000:2000] = 0
    await_parts(node, 9)
    asyncio.run(store.clear())
    await_parts(node)
    assert node.list() == []


def test_a_value_that_looks_like_a_manifest_is_none(node):
    manifest, store = b"\x93objdfs\0" + bytes([100, *bytes(7), 10, *bytes(15)]), Store(node, "a")
    asyncio.run(store.set("key", cpu.Buffer.from_bytes(manifest)))
    assert asyncio.run(store.get("key")).to_bytes() == store.get_sync("key").to_bytes() == manifest


def test_bad_arguments_are_refused(store):
    with pytest.raises(ValueError, match="prefix"):
        Store(store, "/")
    with pytest.raises(TypeError, match="objd.Store"):
        Store(7, "a")


def test_the_daemon_is_named_in_any_way(store, monkeypatch):
    monkeypatch.setenv("OBJD_SOCKET", store.socket)
    assert Store(store, "a") == Store(store.socket, "a") == objd.zarr.ZarrStore("a")


def test_xarray_by_store_and_by_url(nodes):
    near, far = ({"socket": each.socket} for each in nodes)
    table = xarray.Dataset({"v": (("x", "y"), np.arange(12.0).reshape(3, 4))}, {"x": [1, 2, 3]})
    table.to_zarr(Store(nodes[0], "set"))
    assert xarray.open_zarr("objd://set", storage_options=far, chunks=None).equals(table)
    (2 * table).to_zarr("objd://set", mode="w", storage_options=near)
    assert xarray.open_zarr(Store(nodes[1], "set"), chunks=None).equals(2 * table)


def test_a_cancelled_set_stores_no_later_bytes(nodes, monkeypatch):
    async def cancel_and_reuse():
        task = asyncio.create_task(store.set("k", cpu.Buffer.from_bytes(data)))
        await asyncio.to_thread(has_begun.wait, support.DEADLINE)
        task.cancel()
        await asyncio.wait([task])
        data[:] = b"bad"
        may_end.set()

    def late_set(key, value, set_sync=Store.set_sync):
        has_begun.set()
        may_end.wait(support.DEADLINE)
        set_sync(store, key, value)

    store, data = Store(nodes[0], "a"), bytearray(b"new")
    has_begun, may_end = threading.Event(), threading.Event()
    FileSystem(nodes[0], part_size=2).pipe("a/k", b"in parts")  # only a thread replaces such a file
    monkeypatch.setattr(store, "set_sync", late_set)
    asyncio.run(cancel_and_reuse())
    assert nodes[0].read("a/k") == b"new"


def test_options_may_be_text(nodes):
    store = Store(nodes[0], "a", read_only="no", replicas="2", durable="no", partial="no")
    zarr.create_group(store)
    assert nodes[0].describe("a/zarr.json").replicas == 2 and store._files.partial is False
