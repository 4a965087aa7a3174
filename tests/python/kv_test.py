# SPDX-License-Identifier: Apache-2.0
"""The prefix cache: pages travel between nodes, and whatever goes wrong is a miss."""
import asyncio
import mmap
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import threading
import uuid

import numpy as np
import pytest

import objd.kv
import support
from kv_pages import KEYS, PAGE, PAGES, TIMEOUTS, slots
from objd.kv import PrefixCache, leading_hits, page_keys
from support import DEADLINE, MIB, Child, wait_until
from support.cluster import private_nodes
from support.counts import time_limit


def test_a_key_depends_on_its_whole_prefix():
    keys = page_keys([1, 2, 3, 4, 5, 6, 7], 2)
    assert len(set(keys)) == 3 and page_keys(np.array([1, 2, 3, 4]), 2) == keys[:2]
    assert not set(keys) & set(page_keys([0, 2, 3, 4, 5, 6], 2) + page_keys([1, 2, 3, 4], 4))
    assert [leading_hits(each) for each in ([], [False, True], [True, True, False, True])] \
        == [0, 0, 2]


@pytest.mark.parametrize("is_registered", [False, True])
def test_another_node_reads_pages_in_parts_and_keeps_no_copy(nodes, caches,
                                                             is_registered):
    reader = caches[1]
    memory = reader.allocate(4 * PAGE) if is_registered else memoryview(bytearray(4 * PAGE))
    pages = slots(memory)
    parts = [[page[100:], page[:100]] for page in pages]
    assert reader.exists(["a", "none", "d"]).result() == [True, False, True]
    assert reader.read(["a", "none", "c", "d"], parts).result() == [True, False, True, True]
    for index in (0, 2, 3):
        assert b"".join(parts[index]) == PAGES[index]
    assert reader.errors == 0 and not nodes[1].list("kv/", cluster=False)
    # libobj refuses ranges that overlap only if objd itself would write them.
    assert reader.read(["a", "b"], [pages[0]] * 2).result() == [not is_registered] * 2


def test_reads_go_on_while_all_reading_threads_are_busy(caches, monkeypatch):
    reader, may_end = caches[1], threading.Event()
    blocking = objd.Store.read_ranges_into
    monkeypatch.setattr(objd.Store, "read_ranges_into", lambda *arguments, **options:
                        may_end.wait(DEADLINE) and blocking(*arguments, **options))
    busy = [reader.read(["a"], [bytearray(PAGE)]) for _ in range(8)]
    pages = [bytearray(PAGE) for _ in range(3)]
    assert reader.read(["b", "none", "c"], pages).result(DEADLINE / 2) == [True, False, True]
    assert pages[::2] == PAGES[1:3] and not any(each.done() for each in busy)
    may_end.set()
    assert all(each.result() == [True] for each in busy)


def test_a_page_is_stored_once_until_it_is_deleted(nodes, caches):
    writer, reader = caches
    assert reader.write(KEYS, PAGES).result() == [True] * 4
    assert not nodes[1].list("kv/", cluster=False)
    assert reader.delete(["b", "none"]).result() == [True, True]
    assert writer.exists(KEYS).result() == [True, False, True, True]
    assert reader.clear() and writer.exists(KEYS).result() == [False] * 4


def test_a_page_of_another_size_is_replaced(caches):
    for cache, size in zip(caches * 2, (PAGE // 2, 2 * PAGE, 0, 7)):
        page = bytearray(size)
        assert cache.write(["a", "b"], [[b"x" * size], PAGES[2]]).result() == [True, True]
        for each in caches:
            assert each.read(["a"], [page]).result() == [True] and page == b"x" * size
    assert sum(each.bytes_written for each in caches) == 6.5 * PAGE + 7  # "b" was left alone


def test_the_counters_count_pages_and_bytes_and_a_task_can_await(nodes):
    async def use(cache):
        assert await cache.write(KEYS[:2], PAGES[:2]) == await cache.write(KEYS[1:3], PAGES[1:3])
        assert await cache.exists(KEYS) == [True, True, True, False]
        assert await cache.read(KEYS[1:], slots(bytearray(3 * PAGE))) == [True, True, False]

    with PrefixCache(uuid.uuid4().hex, nodes[0], **TIMEOUTS) as cache:
        asyncio.run(use(cache))
        assert (cache.hits, cache.misses, cache.errors) == (2, 2, 0)
        assert (cache.bytes_read, cache.bytes_written) == (2 * PAGE, 3 * PAGE)
        with pytest.raises(TypeError, match="pass a list"):
            cache.exists("abc")
        assert cache.clear()


def test_the_daemon_is_named_in_any_way_and_a_wrong_one_is_reported(store, monkeypatch, caplog):
    monkeypatch.setenv("OBJD_SOCKET", store.socket)
    for options in ({}, {"store": store}, {"store": store.socket}, {"socket": store}):
        with PrefixCache("m", **options, **TIMEOUTS) as cache:
            assert cache.write(["a"], [b"1"]).result() == [True]
    assert not caplog.records
    PrefixCache("m", store.socket + ".wrong").close()
    assert ".wrong" in caplog.text


def test_namespaces_are_apart_and_outlive_the_jobs_scope(store, monkeypatch):
    monkeypatch.setenv("OBJD_SCOPE", "job")
    with PrefixCache("org", store.socket, **TIMEOUTS) as outer, \
            PrefixCache("org/model", store.socket, **TIMEOUTS) as inner:
        assert inner.write(["a", "a"], [b"1", b"1"]).result() == [True, True]
        assert outer.exists(["a", "model/a"]).result() == [False, False] and outer.clear()
    assert [(entry.cache, bool(entry.scope)) for entry in store.list()] == [(True, False)]


def test_a_full_node_takes_new_pages(store):
    with PrefixCache("model", store.socket, **TIMEOUTS) as cache:
        for number in range(48):
            assert cache.write([str(number)], [bytes(MIB)]).result() == [True]
        assert cache.exists(["0", "47"]).result() == [False, True]
        assert cache.write(["huge", "small"], [bytes(40 * MIB), b"1"]).result() == [False, True]


def test_bad_calls_are_misses_with_one_warning(caches, caplog):
    reader = caches[1]
    assert reader.read(KEYS[:3], [bytearray(PAGE - 1), bytearray(PAGE + 1), []]).result() \
        == [False] * 3
    for call in (lambda: reader.read(["a"], [PAGES[0]]), lambda: reader.read(["a"], []),
                 lambda: reader.write(["e"], [None]), lambda: reader.exists(["\0"]),
                 lambda: reader.write(["e" * 2000], [b"1"]),
                 lambda: reader.read(["a"], (1 / 0 for _ in range(1)))):
        assert call().result() == [False]
    assert reader.errors == 7 and len(caplog.records) == 1 and "namespace" in caplog.text
    assert reader.exists([]).result() == reader.read([], []).result() == []
    assert reader.read(["a"], [bytearray(PAGE)]).result() == [True]


def test_the_cache_comes_back_with_its_daemon_and_registers_again(tmp_path):
    path = tmp_path / "objd.sock"
    with PrefixCache("model", path, timeout=5) as cache:
        pages = slots(cache.allocate(4 * PAGE))
        for _ in range(2):
            for hits in (cache.exists(KEYS), cache.write(KEYS, PAGES), cache.read(KEYS, pages),
                         cache.delete(KEYS)):
                assert hits.result(DEADLINE) == [False] * 4
            assert not cache.clear()
            with support.start(socket=path) as store:
                wait_until(lambda: all(cache.write(KEYS, PAGES).result()))
                wait_until(lambda: support.status(store)["buffers"]["bytes"] == 4 * PAGE)
                assert cache.read(KEYS, pages[::-1]).result() == [True] * 4
                assert pages == PAGES[::-1]
                pages[0][:] = bytes(PAGE)
                support.kill(store)


def test_a_restart_between_two_calls_costs_no_miss_and_registers_again(tmp_path):
    path = tmp_path / "objd.sock"
    with PrefixCache("model", path, **TIMEOUTS) as cache:
        cache.allocate(PAGE)
        for _ in range(2):
            with support.start(socket=path) as store:
                assert all(cache.write(KEYS, PAGES).result())
                wait_until(lambda: support.status(store)["buffers"]["bytes"] == PAGE)


def test_a_stopped_daemon_is_a_miss():
    with support.start() as store, PrefixCache("model", store.socket, lookup_timeout=0.1) as cache:
        wait_until(lambda: cache.write(["a"], [b"1"]).result() == [True])
        pid = support.status(store)["pid"]
        support.stop(pid)
        try:
            calls = [cache.exists(["b"]), cache.write(["b"], [b"2"])]
            assert [hits.result(time_limit(8)) for hits in calls] == [[False]] * 2
        finally:
            os.kill(pid, signal.SIGCONT)
        wait_until(lambda: cache.write(["b"], [b"2"]).result() == [True])


def test_a_silent_directory_is_a_miss_and_saves_nothing():
    with socket.create_server(("127.0.0.1", 0)) as silent, \
            support.start(directory=f"127.0.0.1:{silent.getsockname()[1]}", listen="127.0.0.1:0",
                          transport="ucx", net_devices="lo") as store, \
            PrefixCache("model", store.socket, lookup_timeout=0.5) as cache:
        pages = slots(cache.allocate(PAGE))
        assert support.status(store)["buffers"]["bytes"] == PAGE
        assert cache.exists(["a"]).result() == [False]
        assert cache.read(["a"], pages).result() == [False]
        assert cache.write(["a"], PAGES[:1]).result() == [False] and cache.errors == 0


def test_pages_of_this_node_are_read_without_a_directory():
    with private_nodes({}, {}) as (head, store), PrefixCache("m", store, **TIMEOUTS) as cache:
        assert cache.write(["a"], PAGES[:1]).result() == [True]
        support.kill(head)
        pages = slots(cache.allocate(PAGE))
        assert cache.read(["a"], pages).result() == [True] and pages == PAGES[:1]


def test_a_save_of_new_pages_asks_the_directory_for_no_lookup(nodes, caches, monkeypatch):
    def lookup(aio, keys, timeout, **options):
        keys = list(keys)
        asked.extend(key.rpartition("/")[2] for key in keys if timeout > 0)
        return real(aio, keys, timeout, **options)

    asked, real = [], objd.AsyncStore.lookup
    monkeypatch.setattr(objd.AsyncStore, "lookup", lookup)
    assert caches[1].write(["a", "new", "newer"], PAGES[:3]).result() == [True] * 3
    assert asked == ["a"]  # it exists, and may have another size


def test_memory_that_objd_refuses_is_filled_with_a_copy(caplog):
    with support.start(registered_memory_max=0) as store, \
            PrefixCache("model", store.socket, **TIMEOUTS) as cache:
        pages = slots(cache.allocate(4 * PAGE))
        assert all(cache.write(KEYS, PAGES).result() + cache.read(KEYS, pages).result())
    assert pages == PAGES and "registered_memory_max" in caplog.text


def test_memory_that_does_not_map_the_file_is_refused(store):
    with open(os.memfd_create("pool"), "r+b") as file, PrefixCache("m", store.socket) as cache:
        file.truncate(2 * PAGE)
        for memory in (bytearray(PAGE), mmap.mmap(file.fileno(), PAGE, mmap.MAP_PRIVATE),
                       mmap.mmap(file.fileno(), PAGE, offset=PAGE)):
            with pytest.raises(ValueError, match="shared, writable mapping"):
                cache.register(file, memory)
        assert file.read() == bytes(2 * PAGE)


def test_close_waits_for_calls_and_later_ones_miss(caches):
    reader = caches[1]
    pages = slots(reader.allocate(4 * PAGE))
    calls = [reader.read([key], [page]) for key, page in zip(KEYS, pages)]
    assert not calls[-1].cancel()
    reader.close()
    assert [hits.result(0) for hits in calls] == [[True]] * 4 and pages == PAGES
    assert reader.exists(["a"]).result(0) == [False]


def test_a_forked_child_misses_instead_of_waiting(caches):
    def child():
        assert caches[1].exists(["a"]).result(0) == [False]
        caches[1].close()
        yield

    with Child(child) as forked:
        forked.step()
    assert caches[1].exists(["a"]).result() == [True]


def test_no_engine_is_imported_and_an_open_cache_lets_the_process_end(store):
    source = ("import objd.kv, sys; objd.kv.PrefixCache('m', sys.argv[1]).write(['a'], [b'1']); "
              "print({'torch', 'numpy', 'sglang', 'lmcache', 'ray'} & sys.modules.keys())")
    output = subprocess.check_output([sys.executable, "-c", source, store.socket], timeout=DEADLINE)
    assert output == b"set()\n"


def test_the_code_of_the_guide_runs_and_the_reference_is_whole():
    docs = pathlib.Path(__file__).resolve().parents[2] / "docs"
    blocks = re.findall(r"^```python\n(.*?)^```$", (docs / "guide/serving.md").read_text(),
                        re.DOTALL | re.MULTILINE)
    code = "\n".join(block for block in blocks if "objd.ray" not in block)
    assert "PrefixCache" in code
    subprocess.run([sys.executable, "-c", code], check=True, timeout=120)
    reference = (docs / "reference/serving.md").read_text()
    names = objd.kv.__all__ + dir(PrefixCache)
    assert [name for name in names if name[0] != "_" and name not in reference] == []


def test_a_cancelled_task_ends_only_with_the_read_of_its_pages(caches, nodes):
    async def main():
        with support.stopped(nodes[1]):
            task = asyncio.ensure_future(caches[1].read(KEYS, pages))
            for _ in range(3):
                assert not (await asyncio.wait([task], timeout=0.05))[0]
                task.cancel()
        await asyncio.wait([task])
        assert task.cancelled() and pages == PAGES

    pages = slots(caches[1].allocate(4 * PAGE))
    asyncio.run(main())


def test_a_childs_cache_reads_no_page_into_what_its_parent_has_allocated(store):
    def child():
        with PrefixCache("m", store.socket, **TIMEOUTS) as own:
            assert own.read(["a"], [memory]).result() == [False] and own.errors == 1
            assert own.read(["a"], [own.allocate(PAGE)]).result() == [True]
        yield

    with PrefixCache("m", store.socket, **TIMEOUTS) as cache:
        assert cache.write(["a"], PAGES[:1]).result() == [True]
        memory = cache.allocate(PAGE)
    with Child(child) as forked:
        forked.step()
    assert memory == bytes(PAGE)
