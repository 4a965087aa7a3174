# SPDX-License-Identifier: Apache-2.0
"""Filling in place: no reference to a draft's memory can crash or change another object."""
import numpy as np
import pytest

import objd
import support
from support import MIB, Child

# Small drafts are staged in private memory; large ones map the arena.
sizes = pytest.mark.parametrize("size", [100, MIB + 100])


@pytest.mark.parametrize("size", [0, 100, MIB + 100])
def test_the_object_appears_at_the_end_of_the_block(store, size):
    with store.create("a", size) as data:
        data[:] = b"x" * size
        assert "a" not in store
    assert store.get("a") == b"x" * size
    with pytest.raises(ValueError):
        data[:] = bytes(size)


def test_a_large_draft_is_in_the_arena(store):
    with store.create("a", MIB) as data, open("/proc/self/maps") as maps:
        address = np.frombuffer(data).ctypes.data
        assert [line.split()[1] for line in maps if line.startswith(f"{address:x}-")] == ["rw-s"]


@sizes
@pytest.mark.parametrize("wrap", [lambda data: np.frombuffer(data, "u1"),
                                  lambda data: np.ndarray(len(data), "u1", data)])
def test_an_array_that_outlives_the_seal_is_a_private_copy(store, size, wrap):
    with store.create("a", size) as data:
        array = wrap(data)
        array[:] = 1
    assert array.sum() == size
    array[:] = 2
    assert store.get("a") == b"\1" * size


@sizes
@pytest.mark.parametrize("end", ["abort", "drop", "close"])
def test_an_array_that_outlives_an_abort_harms_nothing(store, size, end):
    writer = objd.connect(store.socket)
    draft = writer.create("a", size)
    array = np.frombuffer(draft.data, "u1")
    if end == "drop":
        del draft
    else:
        draft.abort() if end == "abort" else writer.close()
        with pytest.raises(objd.ClosedError):
            draft.seal()
    store.put("a", bytes(size))  # takes the key and the memory that were given back
    array[:] = 2
    assert store.get("a") == bytes(size)


def test_an_exception_aborts(store):
    with pytest.raises(ZeroDivisionError), store.create("a", 8):
        1 / 0
    assert "a" not in store
    draft = store.create("a", 1)
    with draft as data:
        data[0] = 7
        draft.seal()
    assert store.get("a") == b"\7"


def test_a_block_does_not_end_quietly_without_its_object(store):
    with pytest.raises(KeyError, match="deleted"), store.create("a", 8):
        store.delete("a")
    with pytest.raises(objd.ClosedError), store.create("a", 8):
        store.close()


@sizes
def test_a_forked_child_cannot_change_the_object(store, size):
    draft = store.create("a", size)
    array = np.frombuffer(draft.data, "u1")
    array[:] = 1

    def child():
        array[:] = 2
        with pytest.raises(objd.ClosedError):
            draft.seal()
        draft.abort()
        yield

    with Child(child) as forked:
        draft.seal()
        forked.step()
    assert store.get("a") == b"\1" * size


def test_a_draft_in_the_fallback_file(tmp_path):
    with support.start(fallback_directory=tmp_path, oom_grace_period_s=0) as store:
        store.put("filler", bytes(24 * MIB))
        filler = store.get_buffer("filler")
        with store.create("a", 12 * MIB) as data:
            array = np.frombuffer(data, "u1")
            array[:] = 1
        array[:] = 2
        assert store.get("a") == b"\1" * 12 * MIB and len(filler) == 24 * MIB
