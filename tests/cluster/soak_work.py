# SPDX-License-Identifier: Apache-2.0
"""The workload of the soak test. Each name is new, but the amount of live data stays the same.

Each kind of work is a function of the site and the number of its round.
"""
import contextlib
import random
import subprocess
import zlib

import objd
from objd._store import connect_alone
from soak_site import DEATH, LEADER, LOSS_S
from support import Background, content, is_blocked, wait_until

CALL_S = 10  # the default of a put
LEFTOVER_S = 120  # the TTL of what a round deletes itself, unless one of its calls fails
LASTING = [f"lasting/{number}" for number in range(30)]
KEPT_ROUNDS = 100
KEPT_OPTIONS = [{}, {"replicas": 2}, {"durable": True}, {"replicas": 2, "durable": True}]
SIZES = {"batch": 100, "brief": 500, "job": 2000, "register": 3000, "visitor": 8000}


def value(name):
    """The name decides size and bytes. Most sizes lie between 256 bytes and 64 KiB."""
    spread = int(256 * 2 ** (zlib.crc32(name.encode()) % 80 / 10))
    return content(name, SIZES.get(name.partition("/")[0], spread))


def values(prefix, count):
    return {name: value(name) for name in (f"{prefix}/{index}" for index in range(count))}


def expect(name, data):
    assert data == value(name), f"{name} has wrong bytes"


def read(site, store, name):
    with site.call("get"):
        expect(name, store.get(name, CALL_S))


def two_stores(site, number):
    """Successive rounds go through all ordered pairs."""
    return site.stores[number % 3], site.stores[(number + 1 + number // 3 % 2) % 3]


def put_lasting(site):
    for number, name in enumerate(LASTING):
        site.stores[number % 3].put(name, value(name), **KEPT_OPTIONS[number % 4])


def churn_cache(site, number):
    writer, reader = two_stores(site, number)
    pages = values(f"cache/{number}", 32)
    with site.call("cache put", LEADER):
        writer.put_many(pages, cache=True)
    for name in list(pages)[:4]:
        read(site, reader, name)
    earlier = [f"cache/{max(0, number - random.randrange(600))}/{index}" for index in range(8)]
    with site.call("lookup"):
        found = [name for name, place in zip(earlier, reader.lookup(earlier)) if place]
    for name in found[:2]:
        with site.call("get of old cache"), contextlib.suppress(objd.NotFoundError):
            expect(name, reader.get(name, CALL_S, if_exists=True))


class KeptObjects:
    """Each round puts a kept object, and reads and deletes the oldest."""

    def __init__(self):
        self.names = []

    def __call__(self, site, number):
        writer, reader = two_stores(site, number)
        name, options = f"kept/{number}", KEPT_OPTIONS[number % 4]
        with site.call("kept put", LEADER, *((DEATH,) if "replicas" in options else ())):
            writer.put(name, value(name), **options)
        self.names.append(name)
        while len(self.names) > KEPT_ROUNDS:
            read(site, reader, oldest := self.names.pop(0))
            with site.call("delete", LEADER):
                reader.delete(oldest)


def replace_registers(site, number):
    """Seven keys are replaced ten times each, and then give way to seven new ones."""
    writer, reader = two_stores(site, number)
    key, version = f"register/{number // 70}/{number % 7}", f"register/{number}"
    with site.call("replace", LEADER, DEATH):
        writer.put(key, value(version), replace=True, replicas=2, durable=number % 10 == 0,
                   ttl=LEFTOVER_S)
    with site.call("get"):
        expect(version, reader.get(key, CALL_S))
    if number % 70 >= 63:
        with site.call("delete", LEADER):
            reader.delete(key)


def delete_batches(site, number):
    writer, reader = two_stores(site, number)
    names = list(batch := values(f"batch/{number}", 100))
    with site.call("batch of puts", LEADER):
        writer.put_many(batch, ttl=LEFTOVER_S)
    with site.call("multi-get"):
        for name, data in zip(names, reader.get_many(names[:10], CALL_S)):
            expect(name, data)
    with site.call("delete", LEADER):
        reader.delete_many(names)
    with site.call("lookup"):
        assert not any(writer.lookup(names[:10])), f"{names[0]} and others outlive their delete"


def let_expire(site, number):
    writer, reader = two_stores(site, number)
    batch, ttl_s = values(f"brief/{number}", 50), (2, 10, 60)[number % 3]
    replicas = 2 if number % 5 == 2 and ttl_s == 60 else 1
    with site.call("put with a TTL", LEADER, *((DEATH,) if replicas > 1 else ())):
        writer.put_many(batch, ttl=ttl_s, replicas=replicas)
    for name in list(batch)[:5] if ttl_s == 60 else ():
        read(site, reader, name)


def run_job(site, number):
    """Two new clients share a scope. Their repeated range reads open direct connections."""
    with contextlib.ExitStack() as stack:
        with site.call("connect"):
            writer, reader = (stack.enter_context(connect_alone(store.socket))
                              for store in two_stores(site, number))
        with site.call("open of a scope", LEADER):
            scope = writer.scope(f"job-{number}", grace=1)
            reader.scope(scope.name)
        batch = values(f"job/{number}", 8)
        with site.call("put into a scope", LEADER):
            scope.put_many(batch)
        room = reader.allocate(SIZES["job"])
        for name in 3 * list(batch):
            with site.call("range read"):
                reader.read_ranges_into([(name, 0, room)], CALL_S)
            expect(name, room)
        if number % 4 == 0:
            with site.call("end of a scope", LEADER):
                scope.end()


def run_stream(site, number):
    writer, reader = two_stores(site, number)
    steps = values(f"stream/{number}", 10)

    def write():
        with writer.stream_writer(f"stream-{number}", timeout=CALL_S) as stream:
            for data in steps.values():
                stream.put(data)

    with site.call("stream", LEADER, DEATH):
        writing = Background(write)
        try:
            with reader.stream_reader(f"stream-{number}", timeout=CALL_S) as stream:
                received = [step.get() for step in stream]
        finally:
            if error := writing.result():  # it is the cause of the reader's
                raise error
    assert received == list(steps.values()), f"stream-{number} has wrong bytes"


def kill_waiting_client(site, number):
    command = [*site.nodes[number % 3].objctl, "follow", f"name:never/{number}"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as client:
        def waits():
            assert client.poll() is None, "objctl follow has ended"
            with open(f"/proc/{client.pid}/maps") as maps:
                return "memfd:" in maps.read() and is_blocked(client.pid)

        try:
            wait_until(waits)
        finally:
            client.kill()


def visit(site, number):
    """A new node fills its memory and exchanges objects. Then it stops, drains or dies."""
    with site.visitor(100 + number) as node:
        names = list(pages := values(f"visitor/{number}", 2000))
        with site.call("cache put", LEADER):
            node.store.put_many(pages, cache=True)
        for index, name in enumerate(LASTING):
            read(site, node.store, name)
            read(site, site.stores[index % 3], names[index])
        assert not node.has_ended(), f"visitor {100 + number} has crashed"
        if number % 3 == 2:
            with site.fault(DEATH, aftermath_s=LOSS_S):
                return node.kill()
        heirlooms = values(f"heirloom/{number}", 5) if number % 3 == 1 else {}
        if heirlooms:
            with site.call("delete", LEADER):
                node.store.delete_many(names[100:])
            with site.call("kept put", LEADER):
                node.store.put_many(heirlooms, ttl=LEFTOVER_S)
            with site.call("drain", LEADER):
                node.store.drain(3 * CALL_S)
        assert node.stop() == 0, f"visitor {100 + number} did not stop cleanly"
    for name in heirlooms:
        read(site, site.stores[0], name)


def periods(kept_objects):
    """The seconds between the rounds of each kind of work."""
    return {churn_cache: 0.3, kept_objects: 0.5, replace_registers: 0.2, delete_batches: 0.5,
            let_expire: 1, run_job: 0.7, run_stream: 4, kill_waiting_client: 4, visit: 20}
