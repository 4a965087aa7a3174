# SPDX-License-Identifier: Apache-2.0
"""Each object that a client asks for counts once, under its kind of call and its place."""
import collections
import contextlib

import pytest

import objd
from support import DEADLINE, MIB, objctl, start, status, wait_until


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    spill = tmp_path_factory.mktemp("spill")
    with start(listen="127.0.0.1:0", directory_listen="127.0.0.1:0", pool="off") as holder, \
            start("8M", listen="127.0.0.1:0", directory=status(holder)["cluster"]["directory"],
                  pool="off", spill_directory=spill, local_fs_capacity_threshold=1) as reader:
        for store in holder, reader:
            wait_until(lambda store=store: status(store)["cluster"]["has_leader"])
        yield holder, reader


def counts(store):
    return collections.Counter({f"{kind} {place}": count
                                for kind, places in status(store)["reads"].items()
                                for place, count in places.items()})


@contextlib.contextmanager
def counting(store, expected):
    before = counts(store)
    yield
    assert dict(counts(store) - before) == expected


def put(store, prefix, count):
    names = [f"{prefix}{i}" for i in range(count)]
    for name in names:
        store.put(name, b"bytes")
    return names


def test_gets(nodes):
    holder, reader = nodes
    own, far = put(reader, "own", 3), put(holder, "far", 5)
    with counting(reader, {"gets local_memory": 1003}):
        for _ in range(1000):
            reader.get(own[0])
        reader.get_many(own)
    with counting(reader, {}), pytest.raises(objd.Error):
        reader.get(far[0], 0)
    with counting(reader, {"gets elsewhere": 5, "gets nowhere": 1}), counting(holder, {}):
        for name in *far, "absent":
            reader.get(name, DEADLINE, if_exists=True, default=None)


def test_a_get_from_storage(nodes):
    _, reader = nodes
    for name in "cold", "warm":
        reader.put(name, bytes(5 * MIB))
    with counting(reader, {"gets local_storage": 1}):
        reader.get_buffer("cold", DEADLINE)


def test_lookups_ranges_and_puts_are_no_gets(nodes):
    holder, reader = nodes
    with counting(reader, {}):
        reader.put_many({"a": b"bytes", "b": b"bytes"})
    names = ["a", "b", *put(holder, "distant", 3), "absent"]
    with counting(reader, {"lookups local_memory": 2, "lookups remote_memory": 3,
                           "lookups nowhere": 1}):
        reader.lookup(names, DEADLINE)
    with counting(reader, {"ranges local_memory": 4, "ranges elsewhere": 6, "ranges nowhere": 2}):
        reader.read_ranges([(name, offset, 1) for name in names for offset in (0, 1)], DEADLINE,
                           if_exists=True, return_exceptions=True)


def test_hits_outlast_their_client_and_begin_anew_at_a_restart():
    with start() as store:
        store.put("a", b"bytes")
        with counting(store, {"gets local_memory": 2}), objd.connect(store.socket) as other:
            other.get("a")
            store.get("a")
        objctl(store, "restart")
        store.get("a")
        assert dict(+counts(store)) == {"gets local_memory": 1}
