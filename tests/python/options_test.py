# SPDX-License-Identifier: Apache-2.0
"""The options of put() and create()."""
import pytest

import objd
import support


@pytest.mark.parametrize("options, error, cause", [
    ({"keep": True, "cache": True}, ValueError, "keep and cache"),
    ({"cache": True, "replicas": 2}, ValueError, "replicas are kept"),
    ({"keep": False, "replicas": 2}, ValueError, "replicas are kept"),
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
