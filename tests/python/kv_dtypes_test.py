# SPDX-License-Identifier: Apache-2.0
"""A page is read only as the dtypes that it was written with, and has the bytes that were given.

hosts/serving_test.py has the same for tensors.
"""
import array
import ctypes
import itertools

import numpy as np
import pytest

import objd.kv
from kv_pages import TIMEOUTS
from objd.kv import _calls
from stand_ins import OnlyDlpack
from support import wait_until

PIECES, SIZE = 8, 4096
FORMS = {
    "array": lambda cache, page: [page],
    "halves": lambda cache, page: [np.split(page, 2)],
    "pieces": lambda cache, page: [np.split(page, PIECES)],
    "memoryview": lambda cache, page: [memoryview(page)],
    "memoryviews": lambda cache, page: [list(map(memoryview, np.split(page, PIECES)))],
    "dlpack": lambda cache, page: [OnlyDlpack(page)],
    "layout": lambda cache, page: cache.register_layout(page.reshape(PIECES, 1, -1)).blocks([0]),
}


def page_of(dtype, byte=0):
    return np.full(SIZE, byte, "u1").view(dtype)


def share(caches, key, pages):
    assert caches[0].write([key], pages).result() == [True]
    wait_until(lambda: caches[1].exists([key]).result() == [True])


@pytest.mark.parametrize("is_held", [False, True])
@pytest.mark.parametrize("written", FORMS)
def test_each_form_of_a_page_hits_only_with_its_dtype(caches, written, is_held, caplog):
    reader = caches[1]
    share(caches, "k", FORMS[written](caches[0], page_of("f2", 7)))
    with reader.hold(["k"] * is_held) as held:
        assert all(held.result())
        for (name, form), dtype in itertools.product(FORMS.items(), ["i2", "f4", "f2"]):
            page = page_of(dtype)
            assert reader.read(["k"], form(reader, page)).result() == [dtype == "f2"], name
            assert page.tobytes() == bytes([7 * (dtype == "f2")]) * SIZE
    assert "written as float16, and its page is int16" in caplog.text


@pytest.mark.parametrize("one, other, hits", [
    (page_of("f4"), bytearray(SIZE), True),
    (page_of("f4"), page_of("u1"), True),
    (page_of("i1"), page_of("u1"), False),
    (page_of("i1"), page_of("?"), False),
    (page_of("<f4"), page_of(">f4"), False),
    (page_of("f4"), array.array("f", bytes(SIZE)), True),
    (page_of("f4"), array.array("i", bytes(SIZE)), False),
    (page_of("i8"), (ctypes.c_int64 * (SIZE // 8))(), True),
    (page_of("f8"), (ctypes.c_int64 * (SIZE // 8))(), False),
    ([page_of("f2"), page_of("i2")], [bytearray(SIZE), *np.split(page_of("i2"), 2)], True),
    ([page_of("f2"), page_of("i2")], [page_of("i2"), page_of("f2")], False),
    ([page_of("f2")] * 2 + [page_of("i2")], [page_of("f2")] + [page_of("i2")] * 2, False)],
    ids=itertools.count())
def test_which_dtypes_agree(caches, one, other, hits):
    for key, written, read in ("there", one, other), ("back", other, one):
        share(caches, key, [written])
        assert caches[1].read([key], [read]).result() == [hits]


def test_a_write_replaces_only_a_page_of_another_dtype(caches):
    writer, reader = caches
    share(caches, "k", [page_of("f2", 1)])
    for dtype, byte, stored in ("f2", 2, 1), ("i2", 3, 3), ("i2", 4, 3):
        assert reader.write(["k"], [page_of(dtype, byte)]).result() == [True]
        assert writer.read(["k"], [page := page_of(dtype)]).result() == [True]
        assert page.tobytes() == bytes([stored]) * SIZE


def test_a_page_that_is_replaced_after_its_check_misses(caches, monkeypatch):
    async def replace_and_read(*arguments, read=_calls.Calls._read_stored):
        assert caches[0].write(["k"], [page_of("i2", 2)]).result() == [True]
        await read(*arguments)

    share(caches, "k", [page_of("f2", 1)])
    monkeypatch.setattr(_calls.Calls, "_read_stored", replace_and_read)
    assert caches[1].read(["k"], [page_of("f2")]).result() == [False]


def test_a_page_without_a_label_is_read_as_any_dtype(nodes):
    nodes[0].put_buffers({"kv/old/k": [page_of("f2", 1)]}, cache=True)
    with objd.kv.PrefixCache("old", nodes[1], **TIMEOUTS) as cache:
        assert cache.read(["k"], [page := page_of("f2")]).result() == [True] and page.all()
        assert cache.clear()


def test_an_array_of_objects_is_no_page(caches):
    objects = np.full(SIZE // 8, None)
    share(caches, "k", [bytes(SIZE)])
    for form in FORMS["array"], FORMS["pieces"]:
        assert caches[1].write(["new"], form(None, objects)).result() == [False]
        assert caches[1].read(["k"], form(None, objects)).result() == [False]


@pytest.mark.parametrize("form", ["array", "pieces", "memoryview", "dlpack"])
def test_a_generator_may_reuse_its_page(caches, form):
    def pages():
        for number in range(len(keys)):
            page[:] = number
            yield from FORMS[form](None, page)

    keys, page, found = list("01234"), page_of("f2"), np.zeros((5, SIZE // 2), "f2")
    assert all(caches[0].write(keys, pages()).result())
    assert all(caches[0].read(keys, found).result()) and (found.T == range(5)).all()
    assert not any(caches[0].read(keys, found.view("i2")).result())
