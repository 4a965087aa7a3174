# SPDX-License-Identifier: Apache-2.0
"""get() returns what was put, arrays are not copied, and foreign objects are never unpickled."""
import collections
import pickle

import numpy as np
import pandas as pd
import pytest

import objd
import support
from support import MIB, objctl

NO_OPTIONS = objd._core.PutOptions(objd.Id.random(), False, False, None, None, False, 1)


@pytest.fixture(scope="module")
def store():
    with support.start() as started:
        yield started


def round_trip(store, value):
    key = objd.Id.random()
    store.put(key, value)
    return store.get(key), np.frombuffer(store.get_buffer(key), "u1")


class Tagged(bytes):
    pass


class Explosive:
    def __reduce__(self):
        return pytest.fail, ("it was unpickled",)


@pytest.mark.parametrize("value", [
    b"", b"abc", bytes(range(256)) * 4096, bytearray(b"abc"), "", "gr\u00fc\u00df\0\ud800", None,
    1.5, Tagged(b"x"), {"a": [1, (2, b"3")]}, list(range(5000)), collections.OrderedDict(a=1),
    objd.Id.random()], ids=lambda value: type(value).__name__)
def test_values_keep_their_type(store, value):
    got, _ = round_trip(store, value)
    assert type(got) is type(value) and got == value


GRID = np.arange(24.0).reshape(4, 6)


@pytest.mark.parametrize("array", [
    GRID, GRID.T, GRID[::2, ::-3], GRID[0, ::2], np.broadcast_to(GRID, (3, 4, 6)), np.array(7),
    np.empty((0, 3)), GRID.astype(">i2"), np.array(["ab", "c"]), np.arange(3).astype("M8[s]"),
    np.ones(3, [("a", "u1"), ("b", "f8")]), np.arange(MIB), GRID.view(np.memmap),
    np.rec.fromarrays(GRID)], ids=range(14))
def test_arrays_are_read_only_and_large_ones_in_the_arena(store, array):
    got, raw = round_trip(store, array)
    assert got.dtype == array.dtype and got.shape == array.shape and np.array_equal(got, array)
    assert type(got) is type(array)
    assert got.flags.c_contiguous and raw.tobytes() == array.tobytes("C")
    assert support.is_in_arena(got.ctypes.data) == (got.nbytes >= 65536)
    with pytest.raises(ValueError):
        got[...] = got
    with pytest.raises(ValueError):
        got.flags.writeable = True


@pytest.mark.parametrize("array", [
    np.array([{"a": 1}, None]), np.ma.array([1, 2], mask=[0, 1]), np.empty(2, [])])
def test_other_arrays_come_back_as_copies(store, array):
    got, _ = round_trip(store, array)
    assert type(got) is type(array) and got.tolist() == array.tolist()


def test_a_masked_array_is_stored_row_major_and_keeps_its_mask(store):
    array = np.ma.masked_greater(GRID, 8).T
    got, raw = round_trip(store, array)
    assert got.tolist() == array.tolist() and raw.tobytes() == GRID.T.tobytes("C")


def test_an_array_inside_a_value_stays_column_major(store):
    [got], _ = round_trip(store, [GRID.T])
    assert got.flags.f_contiguous and np.array_equal(got, GRID.T)


@pytest.mark.parametrize("count", [3, 500])  # the pickle in the metadata, and in the data
def test_nested_arrays_are_aligned_and_not_copied(store, count):
    value = {size: np.full(size, size, "u2") for size in range(1, count)}
    got, raw = round_trip(store, value)
    assert got.keys() == value.keys()
    for size, array in got.items():
        assert np.array_equal(array, value[size])
        assert array.ctypes.data % 64 == 0
    assert support.is_in_arena(got[count - 1].ctypes.data) == (raw.size >= 65536)


def test_columns_of_a_data_frame_are_not_copied(store):
    frame = pd.DataFrame({"x": np.arange(50000.0), "n": np.arange(50000), "s": "text",
                          "t": pd.date_range("2020", periods=50000, freq="s")})
    got, _ = round_trip(store, frame)
    pd.testing.assert_frame_equal(got, frame)
    assert all(support.is_in_arena(got[column].to_numpy().ctypes.data) for column in "xnt")


def test_memoryviews_are_stored_as_plain_bytes(store):
    got, _ = round_trip(store, memoryview(b"abcdef")[::2])
    assert type(got) is memoryview and got.readonly and got == b"ace"


def test_get_buffer_never_unpickles(store):
    store.put("explosive", Explosive())
    assert store.get_buffer("explosive") == store.get_buffers(["explosive"])[0]
    assert store.get_buffer("explosive") == pickle.dumps(Explosive(), 5)


def test_objctl_and_python_agree_on_names_and_bytes(store):
    name = "gr\u00fc\u00df\udcff"
    printed = objctl(store, "put", "--name", name, "-", input=b"from objctl")
    assert objd.Id.from_name(name).hex().encode() in printed
    assert store.get(name) == b"from objctl" and type(store.get(name)) is memoryview
    key = objd.Id.random()
    store.put(key, b"from Python")
    assert objctl(store, "get", key.hex(), "-") == b"from Python"
    assert store.get(objd.Id.from_hex(str(key))) == b"from Python"


def test_a_foreign_object_that_looks_like_ours_is_a_memoryview(store):
    store.put("original", Explosive())
    original = store.get_buffer("original")
    objctl(store, "put", "--name", "same data", "-", input=bytes(original))
    store._put("same data and metadata", [original], original.obj.metadata(1000), 1, NO_OPTIONS)
    for got in store.get_many(["same data", "same data and metadata"]):
        assert type(got) is memoryview and got == original


def test_an_unknown_format_is_named(store):
    header = b"\x93objdpy\0" + bytes(objd.Id.from_name("newer")) + b"\x63" + bytes(7)
    store._put("newer", [b"x"], header, 1, NO_OPTIONS)
    with pytest.raises(pickle.UnpicklingError, match="upgrade"):
        store.get("newer")


def test_delete_and_in(store):
    assert "item" not in store
    store.put("item", 1)
    assert "item" in store
    with pytest.raises(FileExistsError, match="'item'"):
        store.put("item", 2)
    store.delete("item")
    store.delete("item")
    assert "item" not in store
    with pytest.raises(KeyError) as raised:
        store.get("item")
    assert raised.value.key == "item" and not isinstance(raised.value, TimeoutError)


@pytest.mark.parametrize("key, error", [
    ("", ValueError), ("a\0b", ValueError), (b"0123456789abcdef", TypeError), (None, TypeError)])
def test_bad_keys(store, key, error):
    for call in (store.get, store.delete, store.__contains__, lambda key: store.put(key, 1),
                 lambda key: store.create(key, 1), lambda key: store.get_many([key]),
                 lambda key: store.wait([key]), lambda key: store.prefetch([key])):
        with pytest.raises(error):
            call(key)


def test_other_bad_arguments_store_nothing(store):
    for error, call in [
            (ValueError, lambda: objd.Id(b"short")),
            (TypeError, lambda: store.get_many("bad")),
            (TypeError, lambda: store.get("bad", "1")),
            (ValueError, lambda: store.get("bad", float("nan"))),
            (ValueError, lambda: store.get_many(["bad"], float("nan"))),
            (ValueError, lambda: store.wait(["bad"], 2)),
            (ValueError, lambda: store.create("bad", -1)),
            (MemoryError, lambda: store.create("bad", 1 << 70)),
            (objd.TooLargeError, lambda: store.put("bad", bytes(64 * MIB))),
            (TypeError, lambda: store.put("bad", [GRID, (n for n in "")]))]:
        with pytest.raises(error):
            call()
    store.put("bad", "the key is free")


def test_a_read_only_store_only_reads(store):
    store.put("readable", 1)
    with pickle.loads(pickle.dumps(objd.connect(store.socket, read_only=True))) as reader:
        assert reader.get("readable") == 1
        with pytest.raises(PermissionError, match="read_only"):
            reader.put("other", 1)


@pytest.mark.parametrize("name", [name for name in objd.__all__ if name.endswith("Error")])
def test_exceptions_survive_pickling(name):
    error = pickle.loads(pickle.dumps(getattr(objd, name)("message", "key")))
    assert type(error) is getattr(objd, name) and str(error) == "'key': message"
