# SPDX-License-Identifier: Apache-2.0
"""What the plug-ins need of the package without an engine: uses, health, and LMCache's client.

The tests with SGLang and LMCache themselves are in engines/caches/.
"""
import select
import time

import pytest

import support
from kv_pages import KEYS, PAGE, PAGES, TIMEOUTS
from objd.kv import PrefixCache
from objd.kv._lmcache import NativeClient, open_cache
from support import DEADLINE, MIB, wait_until
from support.counts import time_limit


def test_a_full_node_keeps_the_pages_that_another_node_touches():
    with support.private_nodes({"memory": "16M"}, {}) as (full, other), \
            PrefixCache("model", full, **TIMEOUTS) as writer, \
            PrefixCache("model", other, **TIMEOUTS) as user:
        assert all(writer.write(KEYS, PAGES).result())
        wait_until(lambda: all(user.exists(KEYS).result()))
        misses = user.misses
        for turn in range(48):
            user.touch([*KEYS[:2], "absent"])
            assert user.check() is None
            assert writer.write([f"filler-{turn}"], [bytes(MIB)]).result() == [True]
            time.sleep(0.05)  # nothing tells when the report of a use has reached the holder
        assert user.misses == misses
        assert writer.read(KEYS, [bytearray(PAGE) for _ in KEYS]).result() \
            == [True, True, False, False]


def test_a_touch_does_not_wait_for_a_frozen_daemon(store):
    with PrefixCache("model", store.socket, **TIMEOUTS) as cache:
        assert cache.check() is None
        with support.stopped(store):
            began = time.monotonic()
            for turn in range(100):
                cache.touch([str(turn)])
            assert time.monotonic() - began < DEADLINE
        with pytest.raises(TypeError):
            cache.touch("key")
    cache.touch(KEYS)
    assert cache.errors == 0


def test_check_tells_why_calls_miss(tmp_path):
    with PrefixCache("model", tmp_path / "objd.sock", **TIMEOUTS) as cache:
        assert str(tmp_path / "objd.sock") in cache.check()
        with support.start(socket=tmp_path / "objd.sock"):
            wait_until(lambda: cache.check() is None)
        assert cache.misses == 0


def test_a_read_from_a_frozen_daemon_ends_at_its_timeout_and_writes_nothing_later(nodes):
    pages = [bytearray(PAGE) for _ in KEYS]
    with PrefixCache("frozen", nodes[0].socket, **TIMEOUTS) as writer, \
            PrefixCache("frozen", nodes[1].socket, timeout=1.0) as reader:
        assert all(writer.write(KEYS, PAGES).result())
        wait_until(lambda: all(reader.exists(KEYS).result()))
        with support.stopped(nodes[1]):
            # libobj would take 11 s.
            assert reader.read(KEYS, pages).result(time_limit(8)) == [False] * 4
        later = [bytearray(PAGE) for _ in KEYS]
        wait_until(lambda: all(reader.read(KEYS, later).result()))
        assert later == PAGES and pages == [bytes(PAGE)] * 4


def completions(connector, *ids):
    """Returns whether each call is `ok`, and its results. LMCache only polls the descriptor."""
    done = {}
    while len(done) < len(ids):
        assert select.select([connector.event_fd()], [], [], DEADLINE)[0]
        for number, is_ok, error, results in connector.drain_completions():
            assert number in ids and number not in done and is_ok == (error == "")
            done[number] = is_ok, results
    assert not select.select([connector.event_fd()], [], [], 0)[0]
    return [done[number] for number in ids]


@pytest.fixture
def connector(store):
    made = NativeClient(open_cache(socket=store.socket, **TIMEOUTS))
    yield made
    made.close()


def test_the_connector_completes_each_of_many_calls_once(store, connector):
    ids = [connector.submit_batch_set([str(number)], PAGES[:1]) for number in range(100)]
    ids += [connector.submit_batch_exists([]), connector.submit_batch_get(["a"], [])]
    assert completions(connector, *ids) == [(True, [True])] * 100 + [(True, []), (False, [False])]


def test_the_connector_keeps_its_names_and_is_ok_only_without_a_miss(store, connector):
    def call(name, *arguments):
        return completions(connector, getattr(connector, f"submit_batch_{name}")(*arguments))[0]

    pages = [bytearray(PAGE) for _ in range(3)]
    assert call("set", KEYS[:2], PAGES[:2]) == (True, [True, True])
    assert store.read("kv/lmcache/a") == PAGES[0]
    assert call("get", KEYS[:3], pages) == (False, [True, True, False]) and pages[:2] == PAGES[:2]
    assert call("delete", KEYS[:1]) == (True, [True])
    assert call("exists", KEYS[:2]) == (True, [False, True])


def test_the_connector_names_objd_and_the_remedy_for_a_wrong_option():
    with pytest.raises(TypeError, match="objd.*time_out.*adapter_params"):
        open_cache(time_out=1)
