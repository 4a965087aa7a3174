# SPDX-License-Identifier: Apache-2.0
"""A replace keeps what has protected the value, and readers get on beside replaces."""
import concurrent.futures
import threading
from collections.abc import Iterator

import pytest

import objd
from objd._store import connect_alone
from support import DEADLINE, TRANSPORT, Cluster


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(transport=TRANSPORT, net_devices="lo", same_host="off", poll_us=0) as empty:
        yield empty


def protection(store: objd.Store, name: str) -> tuple[int, bool, str | None]:
    entry, = store.list(name)
    return entry.replicas, entry.durable, entry.scope


@pytest.mark.parametrize("writer_number", [0, 2], ids=["holder", "other"])
def test_a_replace_inherits_what_it_does_not_name(cluster: Cluster, writer_number: int) -> None:
    nodes = [cluster.add(has_storage=True) for _ in range(3)]
    owner, writer = nodes[0].store, nodes[writer_number].store
    with owner.scope("job"):
        owner.put("key", 1, replicas=2, durable=True, scope="job")
        for change in (lambda: writer.put("key", 2, replace=True),
                       lambda: writer.update("key", lambda count: count + 1),
                       lambda: writer.__setitem__("key", 4),
                       lambda: writer.put_many({"key": 5}, replace=True),
                       lambda: nodes[writer_number].run("put", "--replace", "--name", "key", "-",
                                                        data=b"6")):
            change()
            assert protection(owner, "key") == (2, True, "job")
        writer.put("key", 7, replace=True, replicas=1)
        assert protection(owner, "key") == (1, True, "job")
        writer.put("key", 8, replace=True, durable=False, scope="")
    assert protection(owner, "key") == (1, False, None)
    assert owner["key"] == 8


def test_objctl_can_drop_all_of_it(cluster: Cluster) -> None:
    first, second = cluster.add(has_storage=True), cluster.add(has_storage=True)
    first.store.put("key", b"old", replicas=2, durable=True)
    second.run("put", "--replace", "--no-inherit", "--name", "key", "-", data=b"new")
    assert protection(first.store, "key") == (1, False, None)


@pytest.mark.parametrize("is_alone", [True, False])
def test_an_update_keeps_the_end_of_a_ttl_and_an_assignment_does_not(
        cluster: Cluster, is_alone: bool) -> None:
    owner = cluster.prepare().start().store if is_alone else cluster.add().store
    writer = owner if is_alone else cluster.add().store
    owner.put("key", 1, ttl=1000)
    before = owner.list("key")[0].ttl
    writer.update("key", lambda count: count + 1)
    assert before - DEADLINE < owner.list("key")[0].ttl < before + 0.002
    writer["key"] = 3
    assert owner.list("key")[0].ttl is None


def test_reads_and_listings_finish_beside_continuous_replaces(cluster: Cluster) -> None:
    nodes = [cluster.add() for _ in range(3)]
    size = 1 << 20
    nodes[0].store.put("key", bytes(size))
    is_over = threading.Event()

    def replace(socket: str) -> int:
        count = 0
        with connect_alone(socket) as store:
            while not is_over.is_set():
                count += 1
                store.put("key", bytes([count % 256]) * size, replace=True)
        return count

    with concurrent.futures.ThreadPoolExecutor() as threads:
        writers = [threads.submit(replace, node.socket) for node in nodes[:2]]
        try:
            for _ in range(200):
                value = nodes[2].store.get("key", DEADLINE, if_exists=True)
                assert value == value[:1] * size
                assert [entry.name for entry in nodes[2].store.list()] == ["key"]
        finally:
            is_over.set()
        assert min(writer.result() for writer in writers) > 10
