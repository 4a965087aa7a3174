# SPDX-License-Identifier: Apache-2.0
"""Values that a program has dropped, or keeps a small part of, do not fill the store."""
import asyncio
import ctypes
import gc

import numpy as np
import pytest

import objd
import support
from support import MIB, views, wait_until

LARGE = np.ones(20 * MIB, "u1")


@pytest.fixture(autouse=True)
def without_collections(monkeypatch):
    monkeypatch.setattr(objd._garbage, "has_references", False)
    monkeypatch.setattr(objd._garbage, "_next", 0)
    gc.disable()
    yield
    gc.enable()
    gc.collect()


def drop_in_cycle(value):
    cycle = [value]
    cycle.append(cycle)


def deleted_array(store):
    store.put("old", LARGE)
    array = store.get("old")
    store.delete("old")
    return array


@pytest.mark.parametrize("garbage", [deleted_array, lambda store: store.put_ref(LARGE),
                                     lambda store: store.create("draft", LARGE.size)])
@pytest.mark.parametrize("put", [
    lambda store: store.put("new", LARGE), lambda store: store.put_many({"new": LARGE}),
    lambda store: store.create("new", LARGE.size).seal(),
    lambda store: asyncio.run(store.aio.put("new", LARGE))])
def test_a_put_that_waits_for_room_collects(store, garbage, put):
    drop_in_cycle(garbage(store))
    put(store)
    assert "new" in store


@pytest.mark.parametrize("get", [
    lambda store: store.get("far", 10), lambda store: store.get_many(["far"], 10)[0],
    lambda store: store.get_newer("far", 0, 10)[0],
    lambda store: asyncio.run(store.aio.get("far", 10))])
def test_a_get_that_waits_for_room_collects(nodes, get):
    nodes[0].put("far", LARGE)
    try:
        drop_in_cycle(deleted_array(nodes[1]))
        assert get(nodes[1]).size == LARGE.size
    finally:
        nodes[0].delete("far")


def test_a_put_that_does_not_wait_succeeds_when_it_is_repeated(store):
    drop_in_cycle(deleted_array(store))
    wait_until(lambda: store.put_many({"new": LARGE}, timeout=0, return_exceptions=True) == [None])


def test_collections_are_rare_and_need_a_cause(store, monkeypatch):
    calls = []
    monkeypatch.setattr(gc, "collect", lambda: calls.append(1))
    assert store.get("none", 0.5, default=0) == 0 and not calls
    store.put("old", LARGE)
    with pytest.raises(MemoryError):
        store.put("new", LARGE, timeout=3)
    assert 1 <= len(calls) <= 7


@pytest.mark.parametrize("writable", [False, True])
def test_a_tiny_field_does_not_pin_its_object(store, writable):
    store.put("k", {"a": np.arange(4), "frames": np.ones(MIB), "b": np.ones(9000), "c": np.ones(0)})
    value = store.get("k", writable=writable)
    assert views(store, "k") == 1
    del value["frames"]
    assert views(store, "k") == 0
    store.delete("k")
    support.churn(store)
    assert [each.sum() for each in value.values()] == [6, 9000, 0]
    assert all(each.flags.writeable == writable and each.ctypes.data % 64 == 0
               for each in value.values())


def test_an_object_of_many_equal_parts_is_not_copied(store):
    store.put("k", [np.ones(1000) for _ in range(100)])
    first = store.get("k")[0]
    assert views(store, "k") == 1 and first.sum() == 1000


@pytest.mark.parametrize("value", [np.frombuffer(bytes(MIB), "u1"), memoryview(bytes(MIB))])
def test_a_copy_pins_nothing(store, value):
    store.put("k", value)
    copies = [store.get("k", copy=True), store.get_many(["k"], copy=True)[0],
              store.get_versioned("k", copy=True)[0], store.get_newer("k", copy=True)[0],
              asyncio.run(store.aio.get("k", copy=True)),
              objd.Ref(store, objd.Id.from_name("k")).get(copy=True)]
    assert views(store, "k") == 0
    for each in copies:
        assert bytes(each) == bytes(MIB)
        each[0] = 1


@pytest.mark.parametrize("size", [8, MIB])
def test_native_code_that_writes_to_an_array_changes_only_that_array(store, size):
    store.put("k", [np.zeros(size, "u1"), np.zeros(3, "u1")])
    store.put("alone", np.zeros(size, "u1"))
    store.get_into("k", replaced := [None, None])
    for array in [*store.get("k"), store.get("alone"), *replaced]:
        assert not array.flags.writeable and not array.any()
        ctypes.memset(array.ctypes.data, 7, array.size)
        assert (array == 7).all()
    assert not any(map(np.any, [*store.get("k"), store.get("alone")]))


@pytest.mark.parametrize("default", [[], {}, "", np.zeros(2)])
def test_a_default_in_the_place_of_the_timeout_is_named(store, default):
    with pytest.raises(TypeError, match="default="):
        store.get("k", default)
