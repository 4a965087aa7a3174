# SPDX-License-Identifier: Apache-2.0
"""Every way of using objects counts for the order of eviction, with real daemons and libobj."""
import contextlib
import time

import pytest

import objd
import support
from objd._reads import _lookup
from support import DEADLINE
from support.places import is_here

BLOCK = 4096
ROOM = 2048  # blocks of a node
HOT = [f"hot/{i}" for i in range(1024)]
LOCAL_WAYS = ["get_many", "closed_client", "ranges", "lookup", "put_again"]


def put(store, keys):
    store.put_buffers({key: [bytes(BLOCK)] for key in keys}, cache=True, return_exceptions=True)


def put_cold(store, count):
    for _ in range(count // 128):
        put(store, [objd.Id.random() for _ in range(128)])


def use(way, store, keys):
    if way == "get_many":
        store.get_buffers(keys, DEADLINE)
    elif way == "closed_client":
        ended = support.status(store)["counters"]["sessions_ended"]
        with objd.connect(store.socket) as visitor:
            visitor.get_buffers(keys, 0)
        # objctl's own session has ended too.
        support.wait_until(lambda: support.status(store)["counters"]["sessions_ended"] >= ended + 2)
    elif way == "ranges":
        store.read_ranges([(key, 0, BLOCK) for key in keys], DEADLINE)
    elif way == "lookup":
        store.lookup(keys, timeout=DEADLINE)
    else:
        put(store, keys)


def assert_head_is_left(store):
    """After three quarters of the node were replaced."""
    left = [is_here(store, key) for key in HOT]
    assert all(left[:len(HOT) // 2 - 64])
    assert not any(left[len(HOT) // 2 + 64:])


def fill(store):
    """Makes the hot blocks the coldest, and their head the coldest of all."""
    for key in HOT:
        put(store, [key])
    put_cold(store, ROOM - len(HOT))


@pytest.fixture
def node():
    with support.start("8M") as store:
        yield store


@pytest.mark.parametrize("way", LOCAL_WAYS)
def test_a_long_batch_outlives_older_objects_and_loses_its_tail_first(node, way):
    fill(node)
    use(way, node, HOT)
    put_cold(node, ROOM - len(HOT) // 2)
    assert_head_is_left(node)


def test_a_lookup_that_is_no_use_keeps_nothing(node):
    fill(node)
    assert all(_lookup.lookup(node, tuple(HOT), DEADLINE, is_use=False))
    put_cold(node, ROOM // 2 + 128)
    assert not any(key in node for key in HOT)


def test_a_long_run_of_single_gets_counts(node):
    fill(node)
    for key in HOT:
        node.get_buffers([key], 0)
    put_cold(node, ROOM // 2 - 128)
    assert all(key in node for key in HOT)


def test_a_put_batch_larger_than_the_arena_keeps_its_head(node):
    keys = [f"page/{i}" for i in range(3 * ROOM)]
    put(node, keys)
    assert all(key in node for key in keys[:ROOM // 4])


@pytest.mark.parametrize("same_host", ["off", "auto"])
@pytest.mark.parametrize("way", ["get_many", "ranges", "lookup"])
def test_uses_on_another_node_count(way, same_host):
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo",
               "same_host": same_host, "pool": "off"}
    with contextlib.ExitStack() as stack:
        holder = stack.enter_context(support.start("8M", directory_listen=directory, **options))
        reader = stack.enter_context(support.start("8M", directory=directory, **options))
        fill(holder)
        support.wait_until(lambda: support.status(reader)["cluster"]["has_leader"])
        use(way, reader, HOT)
        time.sleep(1)  # nothing shows that a notice has arrived
        put_cold(holder, ROOM // 2 - 128)
        assert all(is_here(holder, key) for key in HOT)
        if way != "get_many":  # slow pulls count as several batches
            put_cold(holder, len(HOT) // 2 + 128)
            assert_head_is_left(holder)
