# SPDX-License-Identifier: Apache-2.0
"""A name has one value in the whole cluster, and a lost object is never called absent.

Each test has real daemons. Most compare one call with its neighbours, so that a form that behaves
differently stands out.
"""
import asyncio
import contextlib
import ctypes
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import objd
import support
from objd._files import Files
from objd.kv import PrefixCache
from support import DEADLINE, MIB, Background, wait_until
from support.cluster import private_nodes
from support.counts import time_limit
from support.places import is_here

Nodes = tuple[objd.Store, objd.Store]


def put_by_draft(store: objd.Store, key: str, value: bytes, **options: Any) -> None:
    with store.create(key, len(value), **options) as data:
        data[:] = value


PUTS: dict[str, Callable[..., object]] = {
    "put": objd.Store.put,
    "draft": put_by_draft,
    "batch": lambda store, key, value, **options: store.put_many({key: value}, **options),
    "buffers": lambda store, key, value, **options: store.put_buffers({key: [value]}, **options),
    "awaited": lambda store, *item, **options: asyncio.run(store.aio.put(*item, **options)),
}
# Each gives None, or False, for a key that nobody has put.
READS: dict[str, Callable[[objd.Store, str], object]] = {
    "in": lambda store, key: key in store,
    "exists": lambda store, key: store.exists(key),
    "get": lambda store, key: store.get(key, default=None),
    "get if_exists": lambda store, key: store.get(key, DEADLINE, if_exists=True, default=None),
    "get_many": lambda store, key: store.get_many([key], default=None)[0],
    "copies": lambda store, key: store.get_many([key, key], default=None, copy=True)[0],
    "get_versioned": lambda store, key: store.get_versioned(key, default=None)[0],
    "lookup": lambda store, key: bool(store.lookup([key])[0]),
    "read": lambda store, key: or_none(store.read, key),
    "read_range": lambda store, key: or_none(store.read_range, key, 0, 1),
    "describe": lambda store, key: or_none(store.describe, key, cluster=True),
    "awaited exists": lambda store, key: asyncio.run(store.aio.exists(key)),
    "awaited get": lambda store, key: asyncio.run(store.aio.get(key, default=None)),
    "awaited read": lambda store, key: or_none(asyncio.run, store.aio.read(key)),
}


def or_none(call: Callable[..., object], *arguments: Any, **options: Any) -> object:
    with contextlib.suppress(KeyError):
        return call(*arguments, **options)
    return None


def seconds_of(call: Callable[[], object]) -> float:
    began = time.monotonic()
    call()
    return time.monotonic() - began


def names(entries: list[objd.Entry]) -> list[str | None]:
    return [entry.name for entry in entries]


@pytest.mark.parametrize("way", READS)
def test_another_node_finds_a_put_that_has_returned(nodes: Nodes, way: str) -> None:
    reader, writer = nodes
    for number in range(20):
        assert not READS[way](reader, key := f"found/{way}/{number}")
        writer.put(key, b"x")
        assert READS[way](reader, key)


def test_in_and_list_mean_the_cluster(nodes: Nodes) -> None:
    reader, writer = nodes
    keys = [f"listed/{number:03}" for number in range(600)]
    writer.put_many(dict.fromkeys(keys, b"x"))
    assert names(reader.list("listed/")) == names([*reader.iter("listed/")]) == keys
    assert names(asyncio.run(reader.aio.list("listed/"))) == keys
    assert keys[0] in reader and not is_here(reader, keys[0])
    assert reader.list("listed/", cluster=False) == []


@pytest.mark.parametrize("way", READS)
def test_a_miss_does_not_sleep(nodes: Nodes, way: str) -> None:
    """A busy machine slows some of the calls, and a sleep would slow each."""
    assert min(seconds_of(lambda: READS[way](nodes[1], "absent")) for _ in range(50)) < 0.05


@pytest.mark.parametrize("size", [8, MIB])
@pytest.mark.parametrize("way", PUTS)
def test_a_second_put_of_a_name_fails_on_any_node(nodes: Nodes, way: str, size: int) -> None:
    nodes[0].put(key := f"second/{way}/{size}", b"first")
    for store in nodes[::-1]:
        with pytest.raises(objd.ExistsError):
            PUTS[way](store, key, bytes(size))
    assert [store[key] for store in nodes] == [b"first"] * 2


@pytest.mark.parametrize("way", PUTS)
def test_one_of_two_racing_puts_succeeds_and_both_nodes_read_it(nodes: Nodes, way: str) -> None:
    for number in range(10):
        key, size = f"race/{way}/{number}", 100 if number % 2 else 100_000
        values = b"a" * size, b"b" * size
        puts = [Background(lambda store=store, value=value: PUTS[way](store, key, value))
                for store, value in zip(nodes, values)]
        has_lost = [isinstance(put.result(), objd.ExistsError) for put in puts]
        assert sorted(has_lost) == [False, True]
        assert [store.read(key) for store in nodes] == [values[has_lost.index(False)]] * 2


def test_a_seal_fails_if_another_node_has_put_the_name_meanwhile(nodes: Nodes) -> None:
    with pytest.raises(objd.ExistsError), nodes[1].create("overtaken", 5):
        nodes[0].put("overtaken", b"first")
    assert nodes[1]["overtaken"] == b"first"


@pytest.mark.parametrize("is_sealed", [False, True])
def test_a_put_waits_for_an_unsealed_object_of_its_name(store: objd.Store, is_sealed: bool) -> None:
    draft = store.create("k", 0)
    with pytest.raises(objd.TimedOutError):
        store.put("k", b"late", timeout=0.05)
    with pytest.raises(objd.ExistsError):
        store.put("k", b"hasty", miss_fast=True, timeout=None)
    put = Background(lambda: store.put("k", b"second"))
    put.wait_until_blocked()
    if is_sealed:
        draft.seal()
        assert isinstance(put.result(), objd.ExistsError) and store["k"] == b""
    else:
        draft.abort()
        assert put.result() is None and store["k"] == b"second"


def test_the_options_that_describe_every_put_are_accepted(store: objd.Store) -> None:
    store.put("kept", 1, keep=True, exclusive=True, visible=True)
    store.put("plain", 1)
    store.put("spare", 1, keep=False)
    assert [(entry.keep, entry.cache) for entry in store.list()] \
        == [(True, False), (True, False), (False, True)]


def test_a_new_cluster_takes_its_first_put_without_a_wait() -> None:
    def first_calls() -> float:
        with support.start(listen="127.0.0.1:0") as store:
            return seconds_of(lambda: (store.put("first", 1), store.list()))

    assert any(first_calls() < 2 for _ in range(5))


@pytest.fixture(scope="module")
def bereft() -> Iterator[objd.Store]:
    """A node whose cluster has lost the objects lost/0 to lost/9 with another node."""
    with private_nodes({"node_loss_timeout_s": 2}, {}) as (survivor, victim):
        victim.put_many({f"lost/{number}": 41 for number in range(10)})
        support.kill(victim)
        wait_until(lambda: all(each.state == "lost" for each in survivor.list("lost/")))
        yield survivor


@pytest.mark.parametrize("way", READS)
def test_a_read_of_a_lost_object_says_so(bereft: objd.Store, way: str) -> None:
    with pytest.raises(objd.LostError):
        READS[way](bereft, "lost/0")


def test_lookups_and_lists_show_a_lost_object_beside_others(bereft: objd.Store) -> None:
    keys = ["lost/0", "joined", "never put"]
    for found in bereft.lookup(keys), asyncio.run(bereft.aio.lookup(keys)):
        assert [(each.place, each.exists) for each in found] \
            == [("lost", None), ("local memory", True), ("nowhere", False)]
    assert ("lost/0", "lost") in [(entry.name, entry.state) for entry in bereft.list()]


def test_a_lost_object_is_a_miss_with_miss_fast(bereft: objd.Store) -> None:
    assert not bereft.lookup(["lost/0"], miss_fast=True)[0]
    with pytest.raises(objd.NotFoundError):
        bereft.read_ranges_into([("lost/0", 0, bytearray(1))], miss_fast=True)


def test_a_lost_counter_does_not_begin_again(bereft: objd.Store) -> None:
    for call in (lambda: bereft.update("lost/1", lambda steps: steps + 1, default=0),
                 lambda: asyncio.run(bereft.aio.update("lost/1", lambda steps: steps + 1, 0)),
                 lambda: bereft.put("lost/1", 1, if_version=0)):
        with pytest.raises(objd.LostError):
            call()


def test_a_put_a_replace_or_a_delete_ends_a_loss(bereft: objd.Store) -> None:
    bereft.put("lost/2", "put")
    bereft["lost/3"] = "replaced"
    del bereft["lost/4"]
    assert bereft.get_many(["lost/2", "lost/3", "lost/4"], default=None) \
        == ["put", "replaced", None]


def test_a_lost_file_is_there_until_it_is_written_or_removed(bereft: objd.Store) -> None:
    files = Files(bereft)
    assert (file := files.find("lost/5")) is not None and file.entry.state == "lost"
    with pytest.raises(objd.LostError):
        files.read_newest("lost/5", None, None)
    files.write("lost/5", b"new")
    assert files.read_newest("lost/5", None, None) == b"new"
    assert files.remove("lost/6") and files.find("lost/6") is None


def test_a_list_shows_a_gap_as_a_lost_entry() -> None:
    with support.Cluster(transport=support.TRANSPORT, net_devices="lo") as cluster:
        cluster.reserve_directories()
        head, other = (cluster.add(ready_by="nodes") for _ in range(2))
        head.store.put("set/gone", 1)
        other.store.put("set/left", 2)
        head.store.delete("nothing")  # returns when the leader has stored its folders
        head.kill()
        head.start()
        for found in (other.store.list("set/"), [*other.store.iter("set/")],
                      asyncio.run(other.store.aio.list("set/"))):
            assert [(each.name, each.state) for each in found] \
                == [("set/.objd-gap", "lost"), ("set/left", "sealed")]
        assert names(other.store.list("set/", cluster=False)) == ["set/left"]


def test_c_lists_and_deletes_beside_a_gap_only_with_its_partial_flag() -> None:
    of_files, partial, unavailable, lost, away = 64, 32, -15, -17, 8
    lib = ctypes.CDLL(objd._core.__file__)  # which finds the symbols of its libobj
    client, count = ctypes.c_void_p(), ctypes.c_uint64()
    cursor, entries = (ctypes.create_string_buffer(MIB) for _ in range(2))
    with support.Cluster(transport=support.TRANSPORT, net_devices="lo",
                         node_loss_timeout_s=3) as cluster:
        cluster.reserve_directories()
        head, gone, other = (cluster.add(ready_by="nodes") for _ in range(3))
        gone.store.put("set/gone", 1)
        other.store.put_many({"set/a": 2, "set/b": 3})
        head.store.delete("nothing")  # returns when the leader has stored its folders
        support.processes.stop(head.process.pid)
        gone.kill()
        head.kill()
        head.start()
        other.store.put("after the rebuild", 4)
        assert lib.obj_open(other.socket.encode(), None, ctypes.byref(client)) == 0
        wait_until(lambda: other.cluster()["gaps"])
        for flags, status, listed in (0, lost, 0), (partial, 0, 2):
            assert lib.obj_list_entries(client, b"set/", of_files | flags, cursor, entries,
                                        ctypes.c_size_t(8), ctypes.byref(count)) == status
            assert count.value == listed
        assert lib.obj_list_gaps(cursor) & away
        for prefix, flags, status in (b"set/a", 0, unavailable), (b"set/b", partial, 0):
            assert lib.obj_delete_prefix(client, prefix, flags, None, ctypes.byref(count)) == status
            assert count.value == 1
        lib.obj_close(client)


def test_without_a_leader_a_put_waits_unless_it_has_miss_fast() -> None:
    with private_nodes({}, {}) as (head, store):
        support.kill(head)
        wait_until(lambda: not support.status(store)["cluster"]["has_leader"])
        for way, put in PUTS.items():
            hasty = Background(lambda: put(store, way, b"x", miss_fast=True, timeout=None))
            assert isinstance(hasty.result(), objd.UnavailableError)
        began = time.monotonic()
        with pytest.raises(objd.UnavailableError):
            store.put("patient", b"x", timeout=0.1)
        assert time.monotonic() - began > 4.5 and store.list(cluster=False)[1:] == []


def test_a_cache_waits_for_no_dead_holder_and_no_dead_leader() -> None:
    """Nothing here is lost within the test's time, so a call that waited would time out."""
    patience = {"timeout": 4 * DEADLINE, "lookup_timeout": 4 * DEADLINE}
    with (private_nodes({"node_loss_timeout_s": 600}, {}, {}) as (head, holder, engine),
          PrefixCache("model", holder, **patience) as first,
          PrefixCache("model", engine, **patience) as second):
        assert first.write(["a"], [b"page"]).result() == second.exists(["a"]).result() == [True]
        for key, victim in ("a", holder), ("b", head):
            support.kill(victim)
            wait_until(lambda: second.exists([key]).result(time_limit(2)) == [False])
            is_saved = second.write([key], [b"page"]).result(time_limit(2))
        assert is_saved == [False] and second.errors == 0
