# SPDX-License-Identifier: Apache-2.0
"""Values in memory that the caller may write: writable=True, get_into() and DLPack objects."""
import asyncio

import numpy as np
import pandas as pd
import pytest

import objd
import support
from released import values
from stand_ins import OnlyDlpack
from support import MIB, Child, churn, private_mib, views


@pytest.mark.parametrize("count", [0, 10, MIB])
@pytest.mark.parametrize("was_writable", [True, False])
def test_writes_reach_neither_the_object_nor_other_readers(store, count, was_writable):
    array = np.ones(count, "u4")
    array.flags.writeable = was_writable
    store.put("a", {"x": array})
    first, second = (value["x"] for value in store.get_many(["a", "a"], writable=True))
    first += 1
    assert (first == 2).all() and (second == 1).all() and (store.get("a")["x"] == 1).all()
    assert count == 0 or first.ctypes.data % 64 == 0


def test_a_large_writable_array_is_no_copy_and_pins_its_object(store):
    store.put("a", np.ones(16 * MIB, "u1"), cache=True)
    before = private_mib()
    array = store.get("a", writable=True)
    array[0] = 2
    assert array.sum(dtype="u4") == 16 * MIB + 1 and private_mib() - before < 4
    churn(store)
    assert views(store, "a") == 1 and array[1:].all()
    del array
    assert views(store, "a") == 0


def test_a_writable_array_lies_on_huge_pages_as_its_object_does():
    with objd.start("32M", huge_pages="transparent") as store:
        store.put_many({str(number): np.ones(5 * MIB + 9000, "u1") for number in range(3)})
        for key in "012":
            shared, private = store.get(key), store.get(key, writable=True)
            assert (private.ctypes.data - shared.ctypes.data) % (2 * MIB) == 0 and private.all()
            private[3 * MIB] = 0
            assert shared.all() and private.sum() == len(private) - 1


@pytest.mark.parametrize("size", [256 << 10, MIB, 3 * MIB + 1])
def test_a_private_mapping_covers_whole_huge_pages_and_leaves_none_of_them(store, size):
    def private_ranges():
        with open("/proc/self/maps") as maps:
            return {tuple(int(end, 16) for end in line.split()[0].split("-"))
                    for line in maps if " rw-p " in line and "memfd:" in line}

    store.put("before", bytes(5000))
    before = private_ranges()
    with store.create("a", size) as data:
        outliving = np.frombuffer(data, "u1")
    del outliving, data
    store.put("b", np.ones(size, "u1"))
    array = store.get("b", writable=True)
    (start, end), = private_ranges() - before
    assert start % (2 * MIB) == end % (2 * MIB) == 0 and end - start < size + 4 * MIB
    del array
    assert private_ranges() == before


def test_frames_and_foreign_objects_can_be_writable(store):
    store.put("frame", pd.DataFrame({"x": [1.0, None] * 20000}))
    frame = store.get("frame", writable=True)
    frame.fillna(0, inplace=True)
    assert frame["x"].notna().all() and store.get("frame")["x"].isna().any()
    store.put("raw", memoryview(bytes(MIB)))
    raw = asyncio.run(store.aio.get("raw", writable=True))
    raw[0] = 1
    assert store.get("raw")[0] == 0


def test_the_number_of_private_mappings_is_limited(store):
    store.put("a", np.zeros(1 << 16, "u1"))
    held = [store.get("a", writable=True) for _ in range(16384 + 10)]
    held[-1][:] = 1
    assert views(store, "a") == 16384 and not held[-2].any()


def test_a_writable_value_of_the_fallback_file(tmp_path):
    with support.start(fallback_directory=tmp_path, oom_grace_period_s=0) as store:
        store.put("filler", np.zeros(24 * MIB, "u1"))
        filler = store.get("filler")
        store.put("a", np.ones(12 * MIB, "u1"))
        store.get("a", writable=True)[:] = 2
        inherited = store.get("a")

        def child():
            assert (inherited == 1).all() and not filler.any()
            yield

        with Child(child) as forked:
            forked.step()


def test_get_into_fills_the_arrays_of_a_structure(store):
    store.put("a", {"w": [np.arange(6).reshape(2, 3)], "step": 7, "unwanted": 1})
    array = np.zeros((3, 2), int).T
    target = {"w": [array], "step": 0}
    assert store.get_into("a", target) == store.describe("a").size
    assert array.tolist() == [[0, 1, 2], [3, 4, 5]] and target["w"][0] is array
    assert target["step"] == 7 and "unwanted" not in target and views(store, "a") == 0


@pytest.mark.parametrize("bad, message", [
    ({"b": np.zeros(3)}, r"\['b'\] is a ndarray of float64 with shape \(3,\), but"),
    ({"b": np.zeros(2, "f4")}, "float32"), ({"c": np.zeros(2)}, "lacks, such as 'c'"),
    ({"b": [np.zeros(2)]}, "has 1 items"), ({"b": {"x": np.zeros(2)}}, "is a mapping")])
def test_a_target_that_does_not_match_is_left_as_it_is(store, bad, message):
    store.put("a", {"a": np.ones(2), "b": np.ones(2)})
    target = {"a": np.zeros(2), **bad}
    with pytest.raises(ValueError, match=message):
        store.get_into("a", target)
    assert not target["a"].any()


def test_get_into_gives_a_buffer_the_bytes(store):
    store.put("a", b"abcd")
    buffer, array = bytearray(6), np.zeros(2, "u2")
    assert store.get_into("a", buffer) == 4 and buffer == b"abcd\0\0"
    assert asyncio.run(store.aio.get_into("a", array)) == 4 and array.tobytes() == b"abcd"
    for read in (store.get_into, lambda *args: asyncio.run(store.aio.get_into(*args))):
        with pytest.raises(objd.RangeError, match="4 bytes, and the buffer only 3"):
            read("a", bytearray(3))
        with pytest.raises(KeyError):
            read("missing", buffer)


def test_the_buffer_calls_take_dlpack_objects(store):
    grid, target = np.arange(12, dtype="i4").reshape(3, 4), np.zeros(4, "i4")
    store.put_buffers({"a": [OnlyDlpack(grid[1:]), OnlyDlpack(grid[:0]), b"end"]})
    assert store.get("a") == grid[1:].tobytes() + b"end"
    store.read_ranges_into([("a", 16, OnlyDlpack(target))])
    assert target.tolist() == [8, 9, 10, 11]
    with pytest.raises(BufferError, match="contiguous"):
        store.put_buffers({"b": [OnlyDlpack(grid.T)]})
    with pytest.raises(TypeError, match="DLPack object, not int"):
        store.put_buffers({"b": [7]})


@pytest.mark.parametrize("writable", [False, True])
def test_values_of_the_first_release_are_readable(store, writable):
    for name, value in values.plain().items():
        values.load(store, name)
        got = store.get(name, writable=writable)
        assert type(got) is type(value)
        np.testing.assert_equal(got, value)
    assert store.get("array", writable=writable).flags.writeable == writable
