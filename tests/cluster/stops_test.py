# SPDX-License-Identifier: Apache-2.0
"""Real daemons that are stopped as operators do, and guests that give way to a node's clients."""
import contextlib
import itertools
import os
import random
import tempfile
import threading

import pytest

import objd
from support import DEADLINE, MIB, TRANSPORT, Background, Cluster, objctl, status, wait_until


class Site(Cluster):
    def __init__(self):
        super().__init__(transport=TRANSPORT, same_host="off", object_store_memory="32M",
                         objects_max=65536, poll_us=0)
        self.ids = itertools.count(1)

    def node(self, *flags):
        """It keeps its id and its state across stops."""
        if not self.directory_addresses:
            self.reserve_directories()
        return self.add(*flags, node_id=next(self.ids),
                        state_directory=tempfile.mkdtemp(dir=self.folder))

    def connect(self, node):
        wait_until(lambda: node.cluster()["leader"])
        return self.enter_context(objd.connect(node.socket))


@pytest.fixture
def site():
    with Site() as made:
        yield made


def content(key):
    return random.Random(key).randbytes(3000)


class Writer:
    """Puts new names and replaces one of its own, through whatever runs on one node."""

    def __init__(self, number, node, is_over):
        self.name, self.replicas = f"writer{number}", 1 + number % 2
        self.kept, self.possible, self.replaces = [], set(), 0
        self.thread = Background(lambda: self.run(node, is_over))

    def run(self, node, is_over):
        steps = itertools.count()
        while not is_over.wait(0.01):
            with contextlib.suppress(objd.Error), objd.connect(node.socket) as store:
                while not is_over.wait(0.02):
                    self.write(store, next(steps))

    def write(self, store, step):
        key = f"{self.name}/{step}"
        store.put(key, content(key), replicas=2 if step % 5 == 0 else 1, timeout=2)
        self.kept.append(key)
        self.possible.add(step)
        store.put(self.name, step, replace=True, replicas=self.replicas, timeout=2)
        self.possible = {step}
        self.replaces += 1


@pytest.mark.parametrize("leader", ["embedded", "etcd"])
def test_five_nodes_stop_and_start_in_turn_and_lose_nothing(site, leader):
    etcd = ["--etcd", site.add_etcd()] if leader == "etcd" else []
    site.reserve_directories(3 if etcd else 1)
    nodes = [site.node(*(etcd if number < 3 else [])) for number in range(5)]
    is_over = threading.Event()
    site.callback(is_over.set)
    writers = [Writer(number, node, is_over) for number, node in enumerate(nodes)]
    wait_until(lambda: all(writer.replaces >= 5 for writer in writers))
    before = sum(writer.replaces for writer in writers)
    for node in 3 * nodes:
        assert node.stop() == 0, node.log()
        node.start()
    is_over.set()
    assert [writer.thread.result() for writer in writers] == [None] * 5
    assert sum(writer.replaces for writer in writers) > before
    store = site.connect(nodes[-1])
    for writer in writers:
        assert store.get(writer.name, DEADLINE) in writer.possible
        for key in writer.kept:
            assert store.get(key, DEADLINE) == content(key)


@pytest.mark.parametrize("leader", ["embedded", "objdir"])
def test_a_leader_outlasts_the_nodes_that_stop_with_it(site, leader):
    """The objects need 8 s, which is longer than the timeout of the node that leads."""
    first = (site.add_directory(poll_us=0) if leader == "objdir"
             else site.node("--pool", "off", "--stop-timeout-s", "4"))
    goes, stays = site.node(), site.node("--pull-bandwidth", "2M")
    reader, writer = site.connect(stays), site.connect(goes)
    writer.put_many({f"result/{number}": bytes(MIB) for number in range(16)})
    goes.process.terminate()
    wait_until(lambda: status(reader)["cluster"]["pool"]["guest_objects"] > 0)
    assert (first.stop(), goes.process.wait(DEADLINE)) == (0, 0)
    assert status(reader)["cluster"]["pool"]["guest_objects"] == 16


def test_a_whole_cluster_stops_before_its_timeout_and_names_all_losses(site):
    nodes = [site.node("--stop-timeout-s", "600") for _ in range(3)]
    keys = [f"result/{number}" for number in range(6000)]
    for number, node in enumerate(nodes):
        site.connect(node).put_many(dict.fromkeys(keys[number::3], b""))
    for node in reversed(nodes):
        node.process.terminate()
    for node in nodes:
        node.process.wait(DEADLINE)
    assert {line.rpartition("name=")[2] for node in nodes
            for line in node.log().splitlines() if "_loses_object " in line} == set(keys)


def test_a_drain_outlasts_a_crash_but_not_a_stop(site):
    site.node()
    node = site.node()
    objctl(site.connect(node), "drain")
    node.kill()
    node.start()
    with pytest.raises(objd.UnavailableError, match="drain --cancel"):
        site.connect(node).put("late", 1)
    node.stop()
    node.start()
    site.connect(node).put("late", 1)


def guest_file(node):
    """The status of the unlinked file that has no permissions and is no memory file."""
    for entry in os.scandir(f"/proc/{node.process.pid}/fd"):
        with contextlib.suppress(OSError):
            if entry.stat().st_mode == 0o100000 and "memfd" not in os.readlink(entry):
                return entry.stat()
    pytest.skip("needs a disk under $TMPDIR or /var/tmp")


def test_a_consumer_works_off_a_backlog_that_fills_its_node(site):
    producer, node = site.connect(site.node()), site.node()
    consumer = site.connect(node)
    assert guest_file(node).st_size == 0
    steps = [f"step/{step}" for step in range(52)]
    for step in steps:
        producer.put(step, content(step) * 349, timeout=DEADLINE)
    for step in steps:
        consumer.put("picture", bytes(20 * MIB), timeout=DEADLINE)
        if step == steps[0]:
            in_file = status(consumer)["cluster"]["pool"]["guest_file_bytes"]
            assert 0 < guest_file(node).st_size <= 1.01 * in_file
            node.wait_for_log("guests_moved_to_file")
            objctl(consumer, "restart")
        assert consumer.get(step, DEADLINE) == content(step) * 349
        consumer.delete_many([step, "picture"])
    wait_until(lambda: guest_file(node).st_blocks < 64)
