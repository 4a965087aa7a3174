# SPDX-License-Identifier: Apache-2.0
"""An object is pinned exactly while something refers to its memory; objctl counts the pins."""
import numpy as np
import pytest

import objd
import support
from support import MIB, Background, churn, status, views


def array_of_released_view(store):
    with store.get_buffer("a") as view:
        return np.ndarray(8, "u1", view)


@pytest.mark.parametrize("refer", [
    lambda store: store.get("a")[5:9].reshape(2, 2).T,
    lambda store: store.get_buffer("a")[8:16].cast("Q"),
    lambda store: store.get_many(["a"]),
    array_of_released_view])
def test_the_last_reference_ends_the_pin_also_after_close(store, refer):
    store.put("a", np.arange(10000))
    with objd.connect(store.socket) as reader:
        reference = refer(reader)
    assert views(store, "a") == 1
    assert len(status(store)["sessions"]) == 3  # the store, the reader and objctl
    del reference
    assert views(store, "a") == 0
    assert len(status(store)["sessions"]) == 2


def test_copied_values_hold_no_pin(store):
    store.put("bytes", b"abc")
    store.put("list", [1, 2])
    assert store.get_many(["bytes", "list"]) == [b"abc", [1, 2]]
    assert views(store, "bytes") == views(store, "list") == 0


def test_a_value_outlives_delete_memory_pressure_and_the_daemon(store):
    store.put("a", np.arange(MIB))
    array = store.get("a")
    store.delete("a")
    churn(store)
    store.close()
    assert np.array_equal(array, np.arange(MIB))


@pytest.mark.parametrize("timeout", [..., 0, 0.05])
def test_a_failed_get_many_keeps_no_pin(store, timeout):
    store.put("a", np.arange(3))
    with pytest.raises(KeyError, match="'missing'") as kept:
        store.get_many(["a", "missing"], timeout)
    assert views(store, "a") == 0 and kept.value.key == "missing"


def test_more_views_than_a_session_has_pins(store):
    store.put("a", b"x")
    held = [store.get_buffer("a") for _ in range(20000)]
    held += store.get_buffers(["a"] * 40000)
    assert views(store, "a") == len(held) == 60000 and set(map(bytes, held)) == {b"x"}
    del held
    assert views(store, "a") == 0
    assert len(status(store)["sessions"]) == 2


def test_pins_fill_the_store_until_they_end(store):
    store.put("a", bytes(20 * MIB), cache=True)
    view = store.get_buffer("a")
    with pytest.raises(MemoryError):
        store.put("b", bytes(20 * MIB), timeout=0.05)
    putting = Background(lambda: store.put("b", bytes(20 * MIB), timeout=None))
    putting.wait_until_blocked()
    del view
    assert putting.result() is None and "b" in store


def test_threads_share_a_store_while_it_is_closed(store):
    shared = objd.connect(store.socket)
    kept = []

    def work():
        while True:
            key = objd.Id.random()
            shared.put(key, [np.arange(9), np.arange(9)])
            kept.append(shared.get(key)[1])
            with shared.create(objd.Id.random(), 16) as data:
                assert data.nbytes == 16
            shared.delete(key)

    workers = [Background(work) for _ in range(4)]
    support.wait_until(lambda: len(kept) > 200)
    shared.close()
    assert all(isinstance(worker.result(), ValueError) for worker in workers)
    churn(store)
    assert all(array.tolist() == list(range(9)) for array in kept)
