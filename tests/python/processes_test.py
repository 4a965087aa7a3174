# SPDX-License-Identifier: Apache-2.0
"""Stores and views in forked children and in multiprocessing workers."""
import multiprocessing
import os
import pickle

import pytest

import objd
import support
from support import DEADLINE, MIB, Child, churn, views, wait_until

PATTERN = bytes(range(256)) * (MIB // 256)


def test_a_child_uses_and_closes_the_store_without_harm(store):
    store.put("parent's", 1)

    def child():
        store.put("child's", store.get("parent's") + 1)
        store.close()
        yield

    with Child(child) as forked:
        forked.step()
    assert store.get("child's") == 2


def test_an_inherited_view_is_pinned_until_the_child_drops_it(store):
    for name in "ab":
        store.put(name, PATTERN, cache=True)
    held = {name: store.get_buffer(name) for name in "ab"}

    def child():
        assert held["a"] == PATTERN
        del held["a"]
        yield

    with Child(child) as forked:
        held.clear()
        churn(store)
        forked.step()
        wait_until(lambda: (views(store, "a"), views(store, "b")) == (0, 1))
    wait_until(lambda: views(store, "b") == 0)


def deleted_view(store, name):
    """A view of 10 MiB, of an object whose name another object has taken."""
    store.put(name, PATTERN * 10)
    view = store.get_buffer(name)
    store.delete(name)
    store.put(name, b"another", cache=True)
    return view


def test_the_parent_holds_deleted_objects_for_the_child(store):
    held = [deleted_view(store, name) for name in "ab"]

    def child():
        yield
        assert held.pop() == PATTERN * 10
        yield

    with Child(child) as forked:
        forked.step()
        held.clear()
        churn(store)
        forked.step()
        store.put("needs the room of one", bytes(16 * MIB), timeout=DEADLINE, cache=True)
    store.put("needs the room of both", bytes(26 * MIB), timeout=DEADLINE)


def test_a_later_child_does_not_hold_the_pins_of_an_earlier_one(store):
    held = [deleted_view(store, "a")]
    with Child(lambda: iter([])):
        held.clear()
        second = Child(lambda: iter([]))
    with second:
        store.put("needs the room", bytes(26 * MIB), timeout=DEADLINE)


@pytest.mark.parametrize("ending", ["store.close(); sys.exit()", "os.kill(os.getpid(), 9)"])
def test_a_grandchild_keeps_its_view_after_its_ancestors_end(store, ending):
    store.put("a", PATTERN, cache=True)
    source = """
        import os, sys, objd
        store = objd.connect(sys.argv[1])
        view = store.get_buffer("a")
        if os.fork() or os.fork():
            del view
            exec(sys.argv[2])
        print("forked")
        input()
        print(view == bytes(range(256)) * 4096)
    """
    with support.script(source, store.socket, ending) as process:
        assert process.stdout.readline() == "forked\n"
        process.wait(DEADLINE)
        churn(store)
        print(file=process.stdin, flush=True)
        assert process.stdout.read() == "True\n"
    wait_until(lambda: views(store, "a") == 0)


def double(store, key):
    store.put(key + " doubled", 2 * store.get(key))
    return os.getpid()


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_a_store_is_pickled_to_workers(store, method):
    store.put("a", 21)
    with multiprocessing.get_context(method).Pool(1) as pool:
        assert pool.apply_async(double, (store, "a")).get(DEADLINE) != os.getpid()
        with pytest.raises(KeyError, match="'missing'"):
            pool.apply_async(double, (store, "missing")).get(DEADLINE)
    assert store.get("a doubled") == 42


def test_a_copy_connects_at_its_first_use(store):
    pickled = pickle.dumps(store)
    store.close()
    copy = pickle.loads(pickled)
    with pytest.raises(ConnectionError):
        copy.get("a")
    with pytest.raises(objd.ClosedError):
        pickle.dumps(store)
