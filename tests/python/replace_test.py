# SPDX-License-Identifier: Apache-2.0
"""Replacing and conditional puts, on a node alone and on two real nodes."""
import asyncio
import json
import os
import signal
import subprocess
import threading
import time

import pytest

import objd
import support
from support import MIB


@pytest.fixture
def nodes():
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo"}
    with (support.start(directory_listen=directory, **options) as first,
          support.start(directory=directory, **options) as second):
        first.put("joined", 1)
        second.get("joined", support.DEADLINE)
        yield first, second


def version(store, key="k"):
    return store.lookup([key])[0].version


def test_every_form_of_a_put_replaces(store):
    def draft():
        with store.create("k", 1, replace=True) as buffer:
            assert store.get("k") == b"4"
            buffer[0] = ord("5")

    store.put("k", b"0")
    held, versions = store.get_buffer("k"), {version(store)}
    for value, put in [
            (b"1", lambda: store.put("k", b"1", replace=True)),
            (bytes(MIB), lambda: store.put("k", bytes(MIB), replace=True)),
            (b"3", lambda: store.put_many([("k", b"2"), ("k", b"3")], replace=True)),
            (b"4", lambda: store.put_buffers({"k": [b"4"]}, replace=True)),
            (b"5", draft),
            (b"6", lambda: asyncio.run(store.aio.put("k", b"6", replace=True))),
            (b"7", lambda: asyncio.run(store.aio.put_many({"k": b"7"}, replace=True)))]:
        put()
        assert store.get("k") == value
        assert version(store) not in versions | {0}
        versions.add(version(store))
    assert held == b"0"
    assert [entry.name for entry in store.list()] == ["k"]
    assert asyncio.run(store.aio.lookup(["k", "none"])) == store.lookup(["k", "none"])
    assert version(store, "none") == 0


def test_a_condition_that_does_not_hold_changes_nothing(store):
    with pytest.raises(objd.ExistsError, match="does not exist"):
        store.put("k", 0, if_version=7)
    store.put("k", 1, if_version=0)
    first = version(store)
    store.put("k", 2, if_version=first)
    for wrong in (0, first):
        for value in (3, bytes(MIB)):
            with pytest.raises(objd.ExistsError, match=f"has version {version(store)}"):
                store.put("k", value, if_version=wrong)
    with pytest.raises(objd.ExistsError), store.create("k", 1, if_version=version(store)):
        store.put("k", 4, replace=True)
    assert store.get("k") == 4


@pytest.mark.parametrize("options", [
    {"if_version": -1}, {"if_version": 1 << 64}, {"replace": True, "exclusive": True}])
def test_bad_options_are_refused(store, options):
    with pytest.raises(ValueError):
        store.put("k", 1, **options)


def test_a_failed_replace_leaves_the_old_value(store):
    store.put("k", bytes(20 * MIB))
    with pytest.raises(MemoryError):
        store.put("k", b"x" * (20 * MIB), replace=True, timeout=0.1)
    with pytest.raises(objd.UnavailableError):
        store.put("k", b"x", replace=True, durable=True)
    with pytest.raises(ZeroDivisionError), store.create("k", 1, replace=True):
        raise ZeroDivisionError
    assert store.get("k") == bytes(20 * MIB)


def test_a_replace_moves_the_key_to_its_own_scope(store):
    old, new = store.scope("old"), store.scope("new")
    old.put("k", 1)
    new.put("k", 2, replace=True)
    old.end()
    assert store.get("k") == 2
    new.end()
    assert "k" not in store


def test_a_range_can_insist_on_a_version(store):
    store.put_many({"k": b"old", "other": b"abc"})
    old = version(store)
    assert store.read_range("k", 1, None, clip=True, if_version=old) == b"ld"
    store.put("k", b"new", replace=True)
    for wrong in (old, 0):
        with pytest.raises(objd.ExistsError, match="another version"):
            store.read_range("k", 0, 1, if_version=wrong)
    ranges = [("k", 0, 1), ("other", 0, 1), ("k", 1, 1)]
    got = store.read_ranges(ranges, if_version=[old, None, version(store)], return_exceptions=True)
    assert isinstance(got[0], objd.ExistsError) and got[1:] == [b"a", b"e"]
    with pytest.raises(objd.ExistsError):
        asyncio.run(store.aio.read_ranges_into([("k", 0, bytearray(1))], if_version=old))
    with pytest.raises(ValueError, match="one for each range"):
        store.read_ranges(ranges, if_version=[old])


@pytest.mark.parametrize("durable", [False, True])
def test_a_restart_does_not_bring_the_old_value_back(tmp_path, durable):
    with support.start(spill_directory=tmp_path) as store:
        store.put("k", "old", durable=True)
        store.put("k", "new", replace=True, durable=durable)
        pid = support.status(store)["pid"]
        os.kill(pid, signal.SIGKILL)
        support.wait_until(lambda: not support.is_running(pid))
    with support.start(spill_directory=tmp_path) as store:
        assert [store.get(entry.name) for entry in store.list()] == (["new"] if durable else [])


def test_objctl_replaces_and_compares(store):
    def put(value, *options):
        support.objctl(store, "put", "-", "--name", "k", *options, input=value)

    put(b"1", "--if-version", "0")
    put(b"2", "--replace")
    found = json.loads(support.objctl(store, "lookup", "--json", "name:k"))["version"]
    assert found == version(store)
    put(b"3", "--if-version", str(found))
    for options in (["--if-version", str(found)], ["--if-version", "x"],
                    ["--replace", "--exclusive"]):
        with pytest.raises(subprocess.CalledProcessError):
            put(b"4", *options)
    assert store.get("k") == b"3"


@pytest.mark.parametrize("size, replicas", [(8, 1), (8, 2), (5 * MIB, 1)])
def test_readers_find_no_gap_and_no_old_value(nodes, size, replicas):
    reader, writer = nodes
    returned = [0]

    def put(number):
        writer.put("k", bytes([number]) * size, replace=True, replicas=replicas)
        returned[0] = number

    put(0)
    thread = threading.Thread(target=lambda: [put(number) for number in range(1, 50)])
    thread.start()
    try:
        while thread.is_alive():
            least = returned[0]
            first, last = reader.read_ranges([("k", 0, 1), ("k", size - 1, 1)], 30, if_exists=True)
            assert first == last and first[0] >= least
            assert reader.get_buffer("k", 30, if_exists=True)[0] >= least
            assert reader.lookup(["k"])[0]
    finally:
        thread.join()
    assert reader.get_buffer("k")[0] == 49 and version(reader) == version(writer)


def test_a_counter_of_two_nodes_loses_no_step(nodes):
    def count(store):
        steps = 0
        while steps < 25:
            seen = version(store)
            try:
                store.put("k", store.get("k", 30) + 1, if_version=seen)
                steps += 1
            except objd.ExistsError:
                pass

    nodes[0].put("k", 0, if_version=0)
    threads = [threading.Thread(target=count, args=(store,)) for store in 2 * nodes]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert [store.get("k") for store in nodes] == [100, 100]


def test_a_replace_in_the_fallback_file_gets_its_replica(tmp_path):
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo",
               "pool": "off"}
    value = os.urandom(9 * MIB)
    with (support.start("16M", directory_listen=directory, fallback_directory=tmp_path,
                        fallback_capacity="64M", oom_grace_period_s=0,
                        local_fs_capacity_threshold=1, **options) as writer,
          support.start("64M", directory=directory, **options) as other):
        writer.put("k", bytes(9 * MIB), replicas=2, timeout=support.DEADLINE)
        writer.put("k", value, replace=True, replicas=2, timeout=support.DEADLINE)
        assert (other.get("k", 0) == value) is True


def test_a_durable_replace_returns_on_a_node_that_has_been_idle(tmp_path):
    with support.start(listen="127.0.0.1:0", spill_directory=tmp_path,
                       local_fs_capacity_threshold=1) as store:
        for number in range(3):
            store.put(f"before {number}", 0, timeout=support.DEADLINE)
            time.sleep(0.7)
            store.put("k", number, replace=True, durable=True, timeout=10)
            assert store.get("k") == number
