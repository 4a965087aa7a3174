# SPDX-License-Identifier: Apache-2.0
"""Lookups, gets that wait for no put, and tickets, with real daemons, in Python and in objctl."""
import contextlib
import json
import pickle
import subprocess

import pytest

import objd
import support
from support import DEADLINE, objctl
from support.places import is_here

OPTIONS = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo",
           "same_host": "off"}


@contextlib.contextmanager
def cluster():
    """The node that runs the directory, a producer, and a consumer that has read from it."""
    directory = support.free_address()
    with (support.start(directory_listen=directory, **OPTIONS) as host,
          support.start(directory=directory, **OPTIONS) as producer,
          support.start(directory=directory, **OPTIONS) as consumer):
        producer.put("joined", 1)
        consumer.get("joined", DEADLINE)
        yield host, producer, consumer


@pytest.fixture(scope="module")
def nodes():
    with cluster() as (_, producer, consumer):
        yield producer, consumer


def run_objctl(store, *arguments):
    return subprocess.run(["objctl", "--socket", store.socket, *arguments], capture_output=True,
                          text=True, timeout=DEADLINE, check=False)


def test_a_node_alone_answers_for_itself(store):
    store.put("here", b"12345")
    draft = store.create("open", 7)
    here, unsealed, absent = store.lookup(["here", "open", "absent"], timeout=0)
    assert (here.place, here.size, bool(here)) == ("local memory", 5, True)
    assert (unsealed.place, unsealed.size, bool(unsealed)) == ("creating", 7, False)
    assert (absent.place, absent.exists) == ("nowhere", False)
    assert store.lookup([]) == []
    for key in ("absent", "open"):
        with pytest.raises(KeyError) as error:
            store.get(key, timeout=None, if_exists=True)
        assert not isinstance(error.value, TimeoutError)
        with pytest.raises(KeyError):
            store.ticket(key)
    assert store.get(store.ticket("here")) == b"12345"
    draft.abort()


def test_a_long_lookup_with_duplicates_keeps_its_order(nodes):
    producer, consumer = nodes
    for size in range(1, 8):
        producer.put(f"long/{size}", bytes(size))
    consumer.put("long/8", bytes(8))
    sizes = [index % 11 for index in range(20_001)]
    found = consumer.lookup([f"long/{size}" for size in sizes], DEADLINE)
    assert [each.size for each in found] == [size if size <= 8 else 0 for size in sizes]
    assert [each.place for each in found[7:10]] == ["remote memory", "local memory", "nowhere"]
    assert not is_here(consumer, "long/1")


@pytest.mark.parametrize("count", [3, 5000])
def test_a_multi_get_by_tickets_and_one_with_a_miss(nodes, count):
    producer, consumer = nodes
    keys = [f"many/{count}/{number}" for number in range(count)]
    for key in keys:
        producer.put(key, key)
    assert consumer.get_many(map(producer.ticket, keys), None, if_exists=True) == keys
    with pytest.raises(KeyError, match="absent"):
        consumer.get_buffers([*keys, "absent"], None, if_exists=True)


def test_a_ticket_travels_as_bytes_text_or_pickle(store):
    store.put("a", 1)
    ticket = store.ticket("a")
    assert ticket.id == objd.Id.from_name("a")
    assert {ticket} == {objd.Ticket(bytes(ticket)), objd.Ticket.from_text(str(ticket)),
                        pickle.loads(pickle.dumps(ticket))}
    for raw in (b"", bytes(32), bytes(ticket)[:-1]):
        with pytest.raises(ValueError, match="ticket"):
            objd.Ticket(raw)
    with pytest.raises(ValueError, match="ticket"):
        objd.Ticket.from_text(str(ticket) + "0")


def test_tickets_work_and_nothing_is_absent_without_the_directory():
    with cluster() as (host, producer, consumer):
        producer.put("late", b"value", ttl=600)
        host.close()
        unknown, = consumer.lookup(["late"], 0.2)
        assert unknown.exists is None
        with pytest.raises(TimeoutError):
            bool(unknown)
        assert run_objctl(consumer, "lookup", "--timeout", "100", "name:late").returncode == 1
        with pytest.raises(TimeoutError) as error:
            consumer.get("late", 0.2, if_exists=True)
        assert not isinstance(error.value, KeyError)
        assert consumer.get(producer.ticket("late"), DEADLINE) == b"value"


def test_objctl_prints_and_takes_tickets(nodes):
    producer, consumer = nodes
    objctl(producer, "put", "-", "--name", "file", "--scope", "job", input=b"content")
    ticket = objctl(producer, "ticket", "name:file").decode().strip()
    assert ticket == str(producer.ticket("file"))
    assert objctl(consumer, "get", "--if-exists", ticket, "-") == b"content"
    assert consumer.describe("file").scope == "job"

    lookup = run_objctl(consumer, "lookup", "--json", ticket, "name:absent")
    lines = [json.loads(line) for line in lookup.stdout.splitlines()]
    assert [(line["present"], line["place"], line["data_bytes"]) for line in lines] == [
        (True, "local memory", 7), (False, "nowhere", 0)]
    assert lookup.returncode == 1
    missing = run_objctl(consumer, "get", "--if-exists", "--timeout", "-1", "name:absent", "-")
    assert missing.returncode == 1 and "no node has it" in missing.stderr
    assert run_objctl(consumer, "ticket", "name:absent").returncode == 1
    damaged = run_objctl(consumer, "get", ticket[:-1], "-")
    assert damaged.returncode == 2 and "ticket" in damaged.stderr


def test_a_ticket_is_made_before_its_put(nodes):
    producer, consumer = nodes
    with pytest.raises(KeyError):
        producer.ticket("ahead")
    ticket = consumer.ticket_ahead("ahead", producer.ticket("joined"))
    assert ticket == producer.ticket_ahead("ahead") != consumer.ticket_ahead("ahead")
    waiting = support.Background(lambda: consumer.get(ticket, DEADLINE))
    waiting.wait_until_blocked()
    producer.put("ahead", "here")
    assert waiting.result() == "here"
