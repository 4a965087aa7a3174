# SPDX-License-Identifier: Apache-2.0
"""No call copies bytes from or into a buffer of pointers.

The stored bytes are zeros, so that a read which is wrongly accepted does not end the process.
"""
import asyncio
import ctypes

import numpy as np
import pytest

import support
from kv_pages import TIMEOUTS
from objd.kv import PrefixCache


class Node(ctypes.Structure):
    _fields_ = [("number", ctypes.c_int), ("next", ctypes.POINTER(ctypes.c_int))]


class Packed(ctypes.Structure):
    _pack_, _layout_ = 1, "ms"
    _fields_ = [("flag", ctypes.c_char), ("names", ctypes.c_char_p * 2)]


class Either(ctypes.Union):
    _fields_ = [("number", ctypes.c_long), ("address", ctypes.c_void_p)]


class Derived(Node):
    _fields_ = [("more", ctypes.c_int)]


class Plain(ctypes.Union):
    _fields_ = [("Oz", ctypes.c_long), ("text", ctypes.c_wchar * 2)]


RECORD = np.dtype([("first", "i8"), ("text", object), ("last", "i8")])
POINTERS = {
    "objects": lambda: np.array(["a", "b"], object),
    "records": lambda: np.zeros(2, RECORD),
    "nested records": lambda: np.zeros(2, [("inner", RECORD, (2,))]),
    "the fields around an object": lambda: np.zeros(2, RECORD)[["first", "last"]],
    "a view of objects": lambda: memoryview(np.array(["a", "b"], object)),
    "objects cast to bytes": lambda: memoryview(np.array(["a", "b"], object)).cast("B"),
    "bytes cast to pointers": lambda: memoryview(bytearray(16)).cast("P"),
    "py_object": ctypes.py_object * 2, "c_char_p": ctypes.c_char_p,
    "c_wchar_p": ctypes.c_wchar_p * 2, "c_void_p": ctypes.c_void_p * 2,
    "function": ctypes.CFUNCTYPE(None), "structure": Node,
    "packed": Packed, "unions": Either * 2, "derived": Derived}
if hasattr(getattr(np, "dtypes", None), "StringDType"):
    POINTERS["strings"] = lambda: np.array(["a", "b"], np.dtypes.StringDType())


@pytest.fixture(scope="module")
def store():
    with support.start() as started:
        yield started


@pytest.mark.parametrize("name", POINTERS)
def test_a_buffer_of_pointers_is_refused(store, name):
    buffer = POINTERS[name]()
    store.put("zeros", bytes(getattr(buffer, "nbytes", 0) or ctypes.sizeof(buffer)), replace=True)
    calls = [("put_buffers", {"refused": [b"first", buffer]}),
             ("read_ranges_into", [("zeros", 0, buffer)]), ("get_into", "zeros", buffer)]
    if name != "strings":
        calls.append(("put", "refused", memoryview(buffer)))
    for call, *arguments in calls:
        with pytest.raises(TypeError, match="pointers"):
            getattr(store, call)(*arguments)
        with pytest.raises(TypeError, match="pointers"):
            asyncio.run(getattr(store.aio, call)(*arguments))
    assert "refused" not in store


@pytest.mark.parametrize("buffer", [
    np.ones(2, "c8"), np.ones(2, np.clongdouble), np.ones(2, np.uintp), np.array(["Oz"]),
    np.ones(2, [("O", "c16"), ("z&P", "u1")]), np.ones(1, RECORD)["first"], Plain(7)], ids=range(7))
def test_other_buffers_are_not_mistaken_for_pointers(store, buffer):
    store.put_buffers({"taken": [buffer]}, replace=True)
    assert store.read("taken") == bytes(memoryview(buffer))


@pytest.mark.parametrize("count", [1, 20])  # many small parts are copied in another way
def test_a_page_with_pointers_is_refused(store, count):
    page = [np.zeros(2) for _ in range(count)] + [POINTERS["objects"]()]
    with PrefixCache(f"pages{count}", store.socket, **TIMEOUTS) as cache:
        assert cache.write(["key"], [page]).result() == [False]
        assert cache.write(["key"], [bytes(16 * count + 16)]).result() == [True]
        assert cache.read(["key"], [page]).result() == [False]
    assert page[-1].tolist() == ["a", "b"]


def test_get_into_fills_an_array_of_objects_with_a_stored_one(store):
    store.put("texts", np.array(["a", "b"], object))
    store.get_into("texts", target := np.empty(2, object))
    assert target.tolist() == ["a", "b"]
