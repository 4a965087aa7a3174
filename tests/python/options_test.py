# SPDX-License-Identifier: Apache-2.0
"""The options of put() and create()."""
import os
import pytest

import objd
import support


@pytest.mark.parametrize("options, error, cause", [
    ({"keep": True, "cache": True}, ValueError, "keep and cache"),
    ({"cache": True, "replicas": 2}, ValueError, "replicas are kept"),
    ({"keep": False, "replicas": 2}, ValueError, "replicas are kept"),
    ({"cache": True, "durable": True}, ValueError, "durable object is kept"),
    ({"keep": False, "durable": True}, ValueError, "durable object is kept"),
    ({"replicas": 0}, ValueError, "from 1 to 16"),
    ({"replicas": 1 << 40}, ValueError, "from 1 to 16"),
    ({"replicas": 1.5}, TypeError, "integer"),
    ({"ttl": 0}, ValueError, "above 0"),
    ({"ttl": float("nan")}, ValueError, "above 0"),
    ({"ttl": float("inf")}, ValueError, "100 years"),
    ({"scope": 7}, TypeError, "str"),
    ({"scope": "a\0b"}, ValueError, "NUL"),
    ({"scope": "s" * 256}, ValueError, "limit of 255"),
])
def test_bad_options_name_their_cause(store, options, error, cause):
    with pytest.raises(error, match=cause):
        store.put("x", b"bytes", **options)
    with pytest.raises(error, match=cause):
        store.create("x", 5, **options)
    assert "x" not in store


def test_a_name_that_is_too_long_to_store_works_as_an_id(store):
    store.put("n" * 1024, 1)
    name = "\u00fc" * 513
    with pytest.raises(ValueError, match="1026 bytes"):
        store.put(name, 2)
    store.put(objd.Id.from_name(name), 2)
    assert store.get_many(["n" * 1024, name]) == [1, 2]


def test_an_exclusive_draft_is_sealed_once(store):
    with store.create("x", 3, exclusive=True) as data:
        data[:] = b"abc"
    with pytest.raises(FileExistsError):
        store.put("x", b"other", exclusive=True)
    assert store.get("x") == b"abc"


def test_put_keeps_by_default_and_cache_objects_make_room():
    value = bytes(3 << 20)
    with support.start("8M") as store:
        store.put("kept", value)
        store.put("dropped", value, keep=False)
        store.put("cached", value, cache=True)
        with store.create("draft", len(value)):
            pass
        assert [key in store for key in ("kept", "dropped", "cached")] == [True, False, False]
        with pytest.raises(MemoryError, match="2 kept objects"):
            store.put("more", value, timeout=0.05)


@pytest.mark.parametrize("cluster", [False, True])
def test_objects_are_listed_by_name_with_their_options(store, cluster):
    names = [f"part/{number:03}" for number in range(300)] + ["part/\udcff"]
    for name in reversed(names):
        store.put(name, b"abc")
    store.put("007", b"abcde", cache=True, ttl=3600)
    unnamed = objd.Id.random()
    store.put(unnamed, b"")
    assert [entry.name for entry in store.list(cluster=cluster)] == ["007", *names, None]
    assert [entry.name for entry in store.list("part/", cluster=cluster)] == names
    assert [entry.name for entry in store.list(after="part/298", limit=1)] == ["part/299"]

    entry = store.describe("007", cluster=cluster)
    assert (entry.name, entry.size, entry.keep, entry.cache) == ("007", 5, False, True)
    assert 3000 < entry.ttl <= 3600
    assert entry.owner == os.geteuid()
    assert store.describe(unnamed) == objd.Entry(unnamed, None, 0, "sealed", 1, True, False, None,
                                                 None, True, 1)
    with pytest.raises(KeyError):
        store.describe("missing", cluster=cluster)


def test_delete_prefix_counts_and_needs_force_for_everything(store):
    for name in ("a/1", "a/2", "b"):
        store.put(name, 1)
    with pytest.raises(ValueError, match="force=True"):
        store.delete_prefix("")
    with pytest.raises(TypeError):
        store.delete_prefix(None, force=True)
    with pytest.raises(PermissionError), objd.connect(store.socket, read_only=True) as reader:
        reader.delete_prefix("a/")
    assert store.delete_prefix("a/") == 2
    assert store.delete_prefix("", force=True) == 1
    assert store.list() == []
