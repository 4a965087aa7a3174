# SPDX-License-Identifier: Apache-2.0
"""What an engine needs of the prefix cache: layouts, held pages, and a silent daemon's misses."""
import asyncio
import contextlib
import os
import queue
import signal
import threading
import time

import numpy as np
import pytest

import objd
import support
from kv_pages import KEYS, PAGE, PAGES, TIMEOUTS, slots
from objd.kv import _link
from objd.kv import PrefixCache
from support import DEADLINE, Background, private_nodes, stopped, views, wait_until
from support.counts import time_limit


@pytest.mark.parametrize("is_held", [False, True])
def test_blocks_travel_between_layouts_and_are_ordinary_pages(caches, is_held):
    writer, reader = caches
    source = np.random.default_rng(1).integers(1, 99, (32, 50, 16, 128), "u2")
    target = np.zeros((60, 32, 16, 128), "u2").swapaxes(0, 1)
    keys, blocks = [str(number) for number in range(50)], np.arange(59, 8, -1)
    assert all(writer.write(keys, writer.register_layout(source).blocks(range(50))).result())
    wait_until(lambda: all(reader.exists(keys).result()))
    with reader.hold(keys[:40] if is_held else []) as held:
        assert all(held.result())
        hits = reader.read([*keys, "none"], reader.register_layout(target).blocks(blocks))
        assert hits.result() == [True] * 50 + [False] and hits.size == source.nbytes
    assert (target[:, blocks[:50]] == source).all() and not target[:, :10].any()
    assert reader.read(["7"], [whole := bytearray(PAGE)]).result() == [True]
    assert whole == source[:, 7].tobytes() and reader.errors == 0 and writer.clear()


def test_a_page_of_many_small_buffers_is_one_range(caches, monkeypatch):
    counts, read = [], objd.Store.read_ranges_into
    monkeypatch.setattr(objd.Store, "read_ranges_into", lambda store, ranges, *more, **options:
                        counts.append(len(ranges)) or read(store, ranges, *more, **options))
    pool = np.zeros((32, 4, PAGE // 32), "u1")
    assert all(caches[1].read(KEYS, [list(pool[:, block]) for block in range(4)]).result())
    assert counts == [4] and [pool[:, block].tobytes() for block in range(4)] == PAGES
    assert caches[1].read(["a"], [[bytes(PAGE // 32)] * 32]).result() == [False]


def test_a_bad_layout_raises_and_a_bad_block_misses(caches):
    cache, pool = caches[1], np.zeros((2, 4, PAGE // 2), "u1")
    for tensors in ([], [b"text"], [pool[0], pool[0, :3]], pool[:, :, ::2], [np.array(1)],
                    [np.frombuffer(b"read-only", "u1")]):
        with pytest.raises(ValueError, match="layout|blocks"):
            cache.register_layout(tensors)
    for numbers in ([4], [-1], [1.0], [0, 1]):
        assert cache.read(["a"], cache.register_layout(pool).blocks(numbers)).result() == [False]
    for keys in [], ["a"]:
        with cache.hold(keys) as held:
            held.result()
            too_small = cache.register_layout(pool[:1]).blocks([0])
            assert cache.read(["a"], too_small).result() == [False]
    assert cache.errors == 6 and not pool.any()


def test_a_detached_call_leaves_the_blocks_alone(nodes, caches):
    cache, pool = caches[1], np.ones((1, 2, PAGE), "u1")
    layout = cache.register_layout(pool)
    with stopped(nodes[1]):
        calls = [cache.write(["new"], layout.blocks([0])), cache.read(["a"], layout.blocks([1]))]
        for each in calls:
            each.detach()
        pool[:] = 2
    assert [each.result() for each in calls] == [[False]] * 2
    assert (pool == 2).all() and cache.exists(["new"]).result() == [False]


@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL])
def test_held_pages_are_read_whatever_happens(fault):
    with private_nodes({}, {}) as pair, PrefixCache("m", pair[0], **TIMEOUTS) as writer, \
            PrefixCache("m", pair[1], **TIMEOUTS) as reader:
        writer.write(KEYS, PAGES)
        wait_until(lambda: all(reader.exists(KEYS).result()))
        assert reader.hold(["a", "b", "none", "d"], None).result() == [True, True, False, False]
        assert writer.clear()
        support.churn(pair[1])
        pages = slots(bytearray(2 * PAGE))
        with stopped(pair[0]) as first, stopped(pair[1]) as second:
            for pid in first, second:
                os.kill(pid, fault)
            if fault == signal.SIGKILL:
                assert reader.exists(["c"]).result() == [False]
            assert reader.read(KEYS[:2], pages).result(DEADLINE / 2) == [True, True]
        assert pages == PAGES[:2]


def test_holds_are_bounded_in_size_and_time(store):
    with PrefixCache("m", store, hold_bytes=2 * PAGE, **TIMEOUTS) as cache:
        assert all(cache.write(KEYS, PAGES).result())
        with cache.hold(KEYS) as first:
            assert first.result() == [True, True, False, False]
            assert (shared := cache.hold(["a", "c"])).result() == [True, False]
        wait_until(lambda: [views(store, f"kv/m/{key}") for key in "ab"] == [1, 0])
        shared.release()
        (early := cache.hold(KEYS)).release()
        early.result()
        assert cache.hold(["c", "d"], 0.1).result() == [True, True]
        wait_until(lambda: views(store, "kv/m/d") == 0)
        assert cache.hold(["a"], None).result() == [True]
    assert [views(store, f"kv/m/{key}") for key in KEYS] == [0] * 4


@pytest.mark.parametrize("before", ["a call", "a restart", "nothing"])
def test_no_call_reaches_a_silent_daemon_until_it_answers(monkeypatch, before):
    with private_nodes({}) as (store,), contextlib.ExitStack() as stack:
        def open_cache():
            return stack.enter_context(PrefixCache("m", store, timeout=99))

        if before != "nothing":
            cache = open_cache()
            wait_until(lambda: cache.write(["a"], [b"1"]).result() == [True])
        if before == "a restart":
            support.objctl(store, "restart")
        with stopped(store), monkeypatch.context() as patch:
            cache = open_cache() if before == "nothing" else cache
            assert cache.exists(["b"]).result() == cache.exists(["b"]).result() == [False]
            waits = []
            patch.setattr(asyncio, "wait_for", lambda *arguments: waits.append(arguments))
            for hits in (cache.exists(["b"]), cache.hold(["b"]), cache.write(["b"], [b"2"]),
                         cache.read(["b"], [bytearray(1)]), cache.delete(["b"])):
                assert hits.result(DEADLINE) == [False]
            assert not waits
        wait_until(lambda: cache.write(["b"], [b"2"]).result() == [True])


def test_a_failed_connect_does_not_make_the_loop_wait_for_the_next(monkeypatch):
    failures = queue.Queue()

    def connect(_):
        raise ConnectionError(failures.get(timeout=DEADLINE))

    async def overtake():
        early = asyncio.create_task(link.session(DEADLINE))
        await asyncio.sleep(0)
        failures.put("first")
        link._opening.result()
        late = asyncio.create_task(link.session(DEADLINE))
        with pytest.raises(ConnectionError, match="first"):
            await early
        failures.put("second")
        with pytest.raises(ConnectionError, match="second"):
            await late

    monkeypatch.setattr(_link, "connect_alone", connect)
    link = _link.Link(None, DEADLINE)
    asyncio.run(overtake())
    link.close()


CALLS = {"get": ("k",), "put": ("new", 1), "put_many": ({"new": 1},), "delete": ("k",),
         "lookup": (["k"],), "wait": (["k"],), "read": ("k",), "get_newer": ("k",)}


@pytest.mark.parametrize("name", CALLS)
@pytest.mark.parametrize("is_awaited", [False, True])
def test_a_reconnect_blocks_neither_threads_nor_tasks(name, is_awaited):
    """A timer thread or task beside the call must get its turns before libobj gives up."""
    async def call_beside_task():
        call = asyncio.create_task(getattr(store.aio, name)(*CALLS[name]))
        await asyncio.sleep(0.1)
        has_run.set()
        return await call

    has_run = threading.Event()
    with support.start() as store:
        store.put("k", b"1")
        support.objctl(store, "restart")
        with stopped(store):
            began = time.monotonic()
            call = Background(lambda: asyncio.run(call_beside_task()) if is_awaited
                              else getattr(store, name)(*CALLS[name]))
            has_run.wait(DEADLINE if is_awaited else 0.1)
            assert time.monotonic() - began < time_limit(9) and call.is_alive()
        assert not isinstance(call.result(), Exception)
