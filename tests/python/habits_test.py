# SPDX-License-Identifier: Apache-2.0
"""The store answers as a dict does, and misses can be values."""
import asyncio
import subprocess
import sys
import warnings

import numpy as np
import pytest

from support import MIB, views

TIMEOUTS = pytest.mark.parametrize("options", [{}, {"timeout": 0}, {"timeout": 0.05},
                                               {"if_exists": True}])


@pytest.fixture(params=["blocking", "awaited"])
def call(request, store):
    if request.param == "blocking":
        return lambda name, *args, **options: getattr(store, name)(*args, **options)
    return lambda name, *args, **options: asyncio.run(getattr(store.aio, name)(*args, **options))


def test_items(store):
    store["a"] = [1]
    assert store["a"] == [1]
    store["a"] = 2
    assert store["a"] == 2
    del store["a"]
    with pytest.raises(KeyError, match="'a'"):
        store["a"]
    with pytest.raises(KeyError, match="'a'"):
        del store["a"]
    with pytest.raises(TypeError, match="not iterable"):
        iter(store)


@TIMEOUTS
def test_a_default_takes_the_place_of_a_miss(store, call, options):
    store.put_many({"a": 1, "b": np.arange(3)})
    assert call("get", "a", default=None, **options) == 1
    assert call("get", "missing", default=None, **options) is None
    got = call("get_many", ["x", "a", "y", "b", "x"], default="none", **options)
    assert got[:3] == ["none", 1, "none"] and got[3].tolist() == [0, 1, 2] and got[4] == "none"


@TIMEOUTS
def test_exceptions_take_the_place_of_their_objects_and_hold_no_pin(store, call, options):
    store.put("a", np.arange(3))
    missing, array = call("get_many", ["missing", "a"], return_exceptions=True, **options)
    assert isinstance(missing, KeyError) and missing.key == "missing" and array.sum() == 3
    del array
    assert views(store, "a") == 0


class RaisesKeyError:
    def __reduce__(self):
        return {}.pop, ("inside",)


def test_a_default_hides_no_other_failure(store, call):
    store.put("bad", RaisesKeyError())
    with pytest.raises(KeyError, match="inside"):
        call("get", "bad", default=None)
    with store.create("unsealed", MIB), pytest.raises(TimeoutError):
        call("get_many", ["missing", "unsealed"], 0.2, default=None)


def test_a_positional_none_is_the_timeout_and_warns(store, call):
    store.put("a", 1)
    with pytest.warns(RuntimeWarning, match="waits for ever.*default=None"):
        assert call("get", "a", None) == 1
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert call("get", key="a", timeout=None) == call("get", "a", 5) == 1
        assert store.put_ref(2).get(None) == 2
    with pytest.raises(TypeError, match="one timeout"):
        call("get", "a", 1, timeout=1)


def test_the_package_imports_no_optional_library():
    hosts = {"torch", "pyarrow", "numpy", "fsspec", "zarr"}
    source = f"import objd, sys; print({hosts} & sys.modules.keys())"
    assert subprocess.check_output([sys.executable, "-c", source]) == b"set()\n"
