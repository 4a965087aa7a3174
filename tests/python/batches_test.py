# SPDX-License-Identifier: Apache-2.0
"""put_many(), put_buffers() and delete_many() against a real daemon."""
import sys
import tracemalloc

import numpy as np
import pytest

import objd
import support
from support import DEADLINE, MIB


def test_values_and_options(store):
    items = {"text": "a", "model": {"x": np.arange(MIB // 8), "y": np.ones(3)}, objd.Id.random(): 3}
    assert store.put_many(items, scope="job", ttl=3600) == [None] * 3
    text, model, number = store.get_many(items)
    assert (text, model["x"][-1], model["y"].sum(), number) == ("a", MIB // 8 - 1, 3, 3)
    entry = store.describe("model")
    assert (entry.name, entry.scope, entry.keep) == ("model", "job", True) and entry.ttl > 0
    assert store.put_many([]) == [] and store.delete_many([]) == []


def test_names_and_ids_of_one_batch_keep_their_own_values(store):
    keys = ["first", objd.Id.random(), objd.Id.random(), "caf\u00e9", objd.Id.random()]
    store.put_many(((key, bytes([size]) * size) for size, key in enumerate(keys)), cache=True)
    assert store.get_many(keys) == [bytes([size]) * size for size in range(5)]
    entries = [store.describe(key) for key in keys]
    assert [entry.name for entry in entries] == ["first", None, None, "caf\u00e9", None]
    assert not any(entry.keep for entry in entries)
    nowhere = objd.Presence("nowhere", 0, 0, 0)
    assert store.lookup(["absent", keys[3], "missing"]) == [
        nowhere, objd.Presence("local memory", 3, 32, entries[3].version), nowhere]


def test_lookups_and_deletes_call_no_python_function_for_each_key(store):
    """Such calls once took more time than the daemons did. A put has one, which encodes it."""
    items = {f"key{number}": b"x" for number in range(500)}
    for call, calls_max in (store.put_many, 550), (store.lookup, 50), (store.delete_many, 50):
        events = []
        sys.setprofile(lambda _, event, __: events.append(event))
        try:
            call(items)
        finally:
            sys.setprofile(None)
        assert events.count("call") < calls_max


@pytest.mark.parametrize("name", ["put_many", "put_buffers"])
def test_an_iterator_may_refill_and_resize_its_buffer(store, name):
    def lines():
        line = bytearray()
        for number in range(1, 20):
            line[:] = bytes([number]) * number
            view = memoryview(line).toreadonly()
            yield str(number), view if name == "put_many" else [view]
            del view
        line.clear()

    getattr(store, name)(lines())
    assert [store.read(str(n)) for n in range(1, 20)] == [bytes([n]) * n for n in range(1, 20)]


@pytest.mark.parametrize("form", [
    dict, list, tuple, iter, lambda pairs: dict(pairs).items(), lambda pairs: zip(*zip(*pairs))])
def test_the_values_of_containers_are_not_copied_first(store, form):
    items = form([(key, np.ones(MIB)) for key in "ab"])
    tracemalloc.start()
    try:
        store.put_many(items)
        assert tracemalloc.get_traced_memory()[1] < MIB
    finally:
        tracemalloc.stop()


def test_buffers_are_concatenated(store):
    pages = [np.full(3000, number % 256, "u1") for number in range(2000)]
    store.put_buffers([("pages", pages), ("few", [b"ab", b"", bytearray(b"c")]), ("none", [])])
    assert store.get("pages") == b"".join(pages)
    assert store.get_many(["few", "none"]) == [b"abc", b""]


def test_buffers_are_concatenated_in_the_fallback_file(tmp_path):
    with support.start(fallback_directory=tmp_path, oom_grace_period_s=0) as store:
        store.put("filler", bytes(24 * MIB))
        filler = store.get_buffer("filler")
        parts = [b"a" * 5 * MIB, b"b", b"c" * 7 * MIB]
        store.put_buffers({"joined": parts})
        assert (store.get("joined") == b"".join(parts)) is True and len(filler) == 24 * MIB


def test_each_item_has_its_outcome(store):
    store.put("taken", 0)
    items = [("a", 1), ("taken", 2), ("a", 3), ("huge", bytes(33 * MIB)), ("b", 4)]
    outcomes = store.put_many(items, return_exceptions=True)
    assert [type(each) for each in outcomes] == [
        type(None), objd.ExistsError, objd.ExistsError, objd.TooLargeError, type(None)]
    assert outcomes[1].key == "taken" and "3 of 5" in str(outcomes[1])
    assert store.get_many(["a", "taken", "b"]) == [1, 0, 4]
    with pytest.raises(objd.ExistsError):
        store.put_many({"taken": 1, "c": 5})
    assert store.get("c") == 5


@pytest.mark.parametrize("call, error", [
    ("store.put_many([('a', 1), (7, 2)])", TypeError),
    ("store.put_many([('a', 1), ('n' * 1025, 2)])", ValueError),
    ("store.put_many({'a': 1}, rebuild=print)", TypeError),
    ("store.put_buffers({'a': b'not a list'})", TypeError),
    ("store.put_buffers({'a': np.zeros((2, 2))})", TypeError),
    ("store.put_buffers({'a': [memoryview(b'abcd')[::2]]})", BufferError),
    ("store.put_buffers((key, [np.ones((2, 3)).T]) for key in 'a')", BufferError),
    ("store.delete_many('a')", TypeError),
    ("objd.connect(store.socket, read_only=True).put_many({'a': 1})", objd.ReadOnlyError),
    ("objd.connect(store.socket, read_only=True).delete_many(['a'])", objd.ReadOnlyError)])
def test_a_bad_argument_puts_nothing(store, call, error):
    with pytest.raises(error):
        eval(call)
    assert store.list() == []


def test_more_items_than_requests_and_staging_blocks(store):
    items = {str(number): bytes([number % 256]) * (5000 if number % 9 == 0 else 9)
             for number in range(6000)}
    store.put_many(items, timeout=DEADLINE)
    assert store.get_many(items) == list(items.values())
    store.delete_many([*items, "0", "missing"])
    assert store.list() == []


def test_a_batch_larger_than_the_arena_evicts_its_own_objects_without_waiting(store):
    sizes = [MIB] * 40 + [20 * MIB, 20 * MIB, 100]
    zeros = memoryview(bytes(20 * MIB))
    store.put_buffers({str(n): [zeros[:size]] for n, size in enumerate(sizes)}, cache=True,
                      timeout=0)
    assert "42" in store and "41" in store and "40" not in store


def test_a_batch_larger_than_the_arena_is_spilled(tmp_path):
    with support.start("16M", spill_directory=[tmp_path], local_fs_capacity_threshold=1) as store:
        store.put_many({str(n): np.full(MIB, n, "u1") for n in range(40)}, timeout=DEADLINE)
        assert [store.get(str(n), DEADLINE)[-1] for n in range(40)] == list(range(40))


def test_kept_objects_that_do_not_fit_fail_at_the_deadline(store):
    outcomes = store.put_many({str(n): bytes(3 * MIB) for n in range(14)}, timeout=0.2,
                              return_exceptions=True)
    assert outcomes.count(None) == len(store.list()) == 10
    assert all(isinstance(each, MemoryError) for each in outcomes if each is not None)
