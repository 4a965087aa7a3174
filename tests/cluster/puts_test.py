# SPDX-License-Identifier: Apache-2.0
"""A name keeps one value, and a put is not forgotten, when real daemons join, die or restart."""
import json
import os
import signal
from collections.abc import Iterator

import pytest

import objd
from objd._store import connect_alone
from support import DEADLINE, TRANSPORT, Background, Cluster, Daemon, wait_until


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(transport=TRANSPORT, net_devices="lo", same_host="off", poll_us=0) as empty:
        yield empty


def read(node: Daemon, name: str) -> bytes:
    return node.run("get", f"name:{name}", "-")


def findings(node: Daemon, check: str) -> list[str]:
    lines = node.call("--json", "doctor").stdout.splitlines()
    return [each["says"] for each in map(json.loads, lines) if each["check"] == check]


@pytest.mark.parametrize("values", [(b"older", b"newer"), (b"newer", b"older")])
def test_of_two_stored_puts_of_a_name_the_first_to_join_is_read_and_both_stay(
        cluster: Cluster, values: tuple[bytes, bytes]) -> None:
    """`values` are those of the nodes in the order in which they join."""
    holders = {value: cluster.prepare(has_storage=True) for value in values}
    for value in b"older", b"newer":
        node = holders[value].start()
        for name in "model", value.decode():
            node.run("put", "--durable", "--name", name, "-", data=value)
        assert node.stop() == 0

    cluster.add_directory(poll_us=0)
    reader = cluster.add()
    alone = {value: node.settings for value, node in holders.items()}
    for value, node in holders.items():
        node.settings = alone[value] | cluster.common | {
            "directory": cluster.directory_addresses[0]}
        node.start()
        assert read(reader, value.decode()) == value
    first, later = holders.values()
    wait_until(lambda: later.cluster()["withheld_objects"] == 1)
    assert [read(node, "model") for node in (later, reader, first)] == [values[0]] * 3
    says, = findings(later, "withheld")
    assert "such as model" in says
    assert not findings(first, "withheld")

    for value, node in holders.items():
        assert node.stop() == 0
        node.settings = alone[value]
    for value, node in holders.items():
        assert read(node.start(), "model") == value


@pytest.mark.parametrize("returns_at_once", [False, True])
def test_a_put_that_returned_just_before_a_kill_is_lost_and_never_absent(
        cluster: Cluster, returns_at_once: bool) -> None:
    """A kill comes before the put's report only by chance, so there are several."""
    cluster.add_directory(poll_us=0, node_loss_timeout_s=2)
    reader, writer = cluster.add().store, cluster.add(node_id=2)
    names = [f"last words {number}" for number in range(4)]
    for name in names:
        with connect_alone(writer.socket) as store:
            store.put(name, b"value")
            os.kill(writer.process.pid, signal.SIGKILL)
        writer.process.wait(DEADLINE)
        if returns_at_once:
            writer.start()
        with pytest.raises(objd.LostError, match="node 2"):
            reader.get(name, DEADLINE, if_exists=True)
        if not returns_at_once:
            writer.start()
    assert {each.place for each in reader.lookup(names, DEADLINE)} == {"lost"}
    assert [(each.name, each.state) for each in reader.list()] == [(name, "lost") for name in names]


def test_a_restart_succeeds_while_writes_wait_for_a_leader_and_they_end_at_its_return(
        cluster: Cluster) -> None:
    directory = cluster.add_directory(poll_us=0)
    writer, reader = cluster.add(), cluster.add()
    store = writer.store
    store.put("replaced", b"old")
    draft = store.create("sealed", 3, timeout=2 * DEADLINE)
    draft.data[:] = b"new"
    directory.kill()
    wait_until(lambda: not writer.cluster()["has_leader"])

    def requests() -> int:
        counters = writer.status()["counters"]
        return counters["puts"] + counters["seals"]

    before = requests()
    writes = [Background(draft.seal),
              Background(lambda: store.put("inline", b"new", timeout=2 * DEADLINE)),
              Background(lambda: store.put("replaced", b"new", timeout=2 * DEADLINE, replace=True))]
    wait_until(lambda: requests() == before + len(writes))
    writer.restart()
    assert [each.is_alive() for each in writes] == [True] * 3
    assert store.get("replaced") == b"old"

    directory.start()
    assert [each.result() for each in writes] == [None] * 3
    for name in "sealed", "inline", "replaced":
        assert [node.store.get(name, DEADLINE) for node in (writer, reader)] == [b"new"] * 2
