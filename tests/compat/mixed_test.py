# SPDX-License-Identifier: Apache-2.0
"""Nodes and directories of an older release in one cluster with today's.

All clients are today's. Run by ci/tiers/39-upgrade."""
import itertools
import os
import signal
import subprocess
import sys
import time

import pytest

import objd
from releases import NEW, OLD, OVER_VERBS, MixedCluster, is_old_release, program
from support import DEADLINE, MIB, Background, content, free_address, wait_until
from support.trees import read, write

SIZES = [100, 20_000, 3 * MIB]  # in a message, in one read of a stream, and in chunks
OTHER = {OLD: NEW, NEW: OLD}
for_each_release = pytest.mark.parametrize("release", [OLD, NEW])


@pytest.fixture
def cluster():
    with MixedCluster() as empty:
        yield empty


@pytest.fixture(scope="module", params=itertools.product([OLD, NEW], ["node", "objdir"]),
                ids=lambda param: "_".join(param) + "_leads")
def nodes(request):
    """Two nodes of each release. Beside an objdir that leads, one of the other release stands by,
    and the nodes read over TCP. Otherwise they read each other's memory. On cards all use verbs."""
    leader, kind = request.param
    with MixedCluster() as cluster:
        releases = [leader, OTHER[leader]]
        for release in releases if kind == "objdir" else []:
            cluster.add_directory(release)
        yield [cluster.add(release, has_storage=True, object_store_memory="64M",
                           same_host="off" if kind == "objdir" else "auto", scope_grace_period_s=0)
               for release in releases * 2]


def pairs(nodes):
    return itertools.permutations(nodes, 2)


def holders(nodes, key):
    return [node for node in nodes if node.store.list(key)]


def check_gone(nodes, key):
    for node in nodes:
        assert not any(node.store.lookup([key], DEADLINE)), node
    assert holders(nodes, key) == []


@pytest.mark.parametrize("size", SIZES)
def test_each_node_reads_and_deletes_the_puts_of_each_other(nodes, size):
    for writer, reader in pairs(nodes):
        key = f"{writer} to {reader}, {size}."
        data = content(key, size)
        writer.store.put(key, data)
        ranges = [(key, 1, 50), (key, size // 2, size // 2)]
        assert reader.store.read_ranges(ranges, DEADLINE) == [data[1:51], data[size // 2:]]
        assert key not in reader.store
        assert reader.store.get(key, DEADLINE) == data
        reader.store.delete(key)
        check_gone(nodes, key)


def test_all_nodes_get_one_large_object_at_once(nodes):
    for writer in nodes[:2]:
        key = f"broadcast of {writer}"
        gets = [Background(lambda node=node: node.store.get(key, DEADLINE)) for node in nodes]
        data = content(key, 24 * MIB)
        writer.store.put(key, data)
        assert [get.result() == data for get in gets] == [True] * len(nodes)
        writer.store.delete(key)


def test_tickets_and_lists_name_the_objects_of_both_releases(nodes):
    keys = sorted(f"listed/{node}" for node in nodes)
    for writer in nodes:
        key = f"listed/{writer}"
        writer.store.put(key, content(key), exclusive=True, timeout=DEADLINE)
    for node in nodes:
        wait_until(lambda: [each.name for each in node.store.list("listed/", cluster=True)] == keys)
    for writer, reader in pairs(nodes):
        key = f"listed/{writer}"
        assert reader.store.get(writer.store.ticket(key), DEADLINE) == content(key)


def test_one_exclusive_put_wins(nodes):
    for first, second in pairs(nodes):
        key = f"exclusive {first} {second}"
        first.store.put(key, 1, exclusive=True, timeout=DEADLINE)
        with pytest.raises(objd.ExistsError):
            second.store.put(key, 2, exclusive=True, timeout=DEADLINE)


@pytest.mark.parametrize("durable", [False, True])
def test_both_releases_keep_the_replicas_of_each(nodes, durable):
    for writer, deleter in zip(nodes, reversed(nodes)):
        key = f"replicas {writer} {durable}"
        writer.store.put(key, content(key), replicas=3, durable=durable, timeout=DEADLINE)
        keepers = holders(nodes, key)
        assert len(keepers) == 3
        assert [node.store.get(key, 0) == content(key) for node in keepers] == [True] * 3
        deleter.store.delete(key)
        check_gone(nodes, key)


def test_a_scope_of_one_node_is_joined_and_ended_by_another(nodes):
    for starter, ender in pairs(nodes):
        name = f"scope {starter} {ender}"
        with starter.store.scope(name) as one, ender.store.scope(name) as two:
            one.put(f"{name}/1", 1)
            two.put(f"{name}/2", 2)
            assert ender.store.get(f"{name}/1", DEADLINE) == 1
            two.end()
            assert holders(nodes, f"{name}/") == []
            wait_until(lambda: not any(starter.store.lookup([f"{name}/1", f"{name}/2"], DEADLINE)))


def test_a_scope_lives_until_its_last_member_leaves(nodes):
    for starter, joiner in pairs(nodes[:2]):
        key = f"left by {starter}"
        with starter.store.scope(key) as first:
            first.put(key, 1)
            last = joiner.store.scope(key)
        with starter.store.scope("clock") as later:  # it ends after the other would have
            later.put("tick", 1)
        wait_until(lambda: "tick" not in starter.store)
        assert joiner.store.get(key, DEADLINE) == 1
        last.close()
        wait_until(lambda: holders(nodes, key) == [])


@for_each_release
@pytest.mark.parametrize("leader", [OLD, NEW])
def test_a_node_serves_its_storage_to_the_other_release_and_drains_into_it(cluster, leader,
                                                                           release):
    cluster.may_use_tcp = True  # old nodes send and fetch spilled bytes only so
    cluster.add_directory(leader)
    source = cluster.add(release, has_storage=True, object_store_memory="4M")
    heir = cluster.add(OTHER[release], has_storage=True)
    keys = [f"drained {number:02}" for number in range(24)]
    for key in keys:
        source.store.put(key, content(key), timeout=DEADLINE)
    spilled = [each.name for each in source.store.list() if each.state == "spilled"]
    assert heir.store.read_range(spilled[0], 7, 9000, DEADLINE) == content(spilled[0])[7:9007]
    assert heir.store.get(spilled[1], DEADLINE) == content(spilled[1])
    source.store.drain(DEADLINE)
    source.kill()
    assert [key for key in keys if heir.store.get(key, DEADLINE) != content(key)] == []


@for_each_release
def test_a_lost_replica_is_restored_on_the_other_release(cluster, release):
    stays_open = {"old_peers": "accept"} if release == NEW else {}
    cluster.add(release, node_loss_timeout_s=3, **stays_open)
    victim = cluster.add(release, **stays_open)
    victim.store.put("twice", content("twice"), replicas=2, timeout=DEADLINE)
    spare = cluster.add(OTHER[release])
    victim.kill()
    wait_until(lambda: "twice" in spare.store)
    assert spare.store.get("twice", 0) == content("twice")


def test_an_old_node_is_upgraded_by_a_stop_and_applies_the_deletes_that_it_missed(cluster):
    other, node = cluster.add(NEW), cluster.add(OLD, has_storage=True)
    for key in ("stays", "goes"):
        node.store.put(key, content(key), durable=True, timeout=DEADLINE)
    node.stop(signal.SIGTERM)
    other.store.delete("goes")
    node.install_today()
    node.start()
    cluster.await_verbs()
    assert other.store.get("stays", DEADLINE) == content("stays")
    wait_until(lambda: holders(cluster.nodes, "goes") == [])


def test_replaces_with_one_copy_work_between_the_releases(nodes):
    for first, second in pairs(nodes):
        key = f"replaced by {first} and {second}"
        first.store.put(key, 1, replace=True, timeout=DEADLINE)
        second.store.put(key, 2, replace=True, timeout=DEADLINE)
        assert [node.store.get(key, DEADLINE) for node in nodes] == [2] * len(nodes)
        version = second.store.lookup([key], DEADLINE)[0].version
        first.store.put(key, 3, if_version=version, timeout=DEADLINE)
        with pytest.raises(objd.ExistsError):
            second.store.put(key, 4, if_version=version, timeout=DEADLINE)
        assert [node.store.get(key, DEADLINE) for node in nodes] == [3] * len(nodes)


@pytest.mark.parametrize("laggard", ["node", "directory"])
def test_other_replaces_work_or_change_nothing_until_all_are_upgraded(cluster, laggard):
    def replace_in_every_way(may_fail):
        for writer, options in itertools.product(cluster.nodes, ways):
            expected = writer.store.get("key", DEADLINE)
            try:
                writer.store.put("key", expected + 1, replace=True, timeout=5, **options)
                expected += 1
            except objd.Error as error:
                # On an idle node of 0.3, a durable replace takes effect but may get no answer.
                is_unanswered = (writer.release == OLD and "durable" in options
                                 and "it is replaced on this node" in str(error))
                expected += is_unanswered
                # A node of 0.2 has no such message, so the leader's log has it.
                told = leader.log() if writer.release == OLD else str(error)
                # Over verbs, a node of 0.3 cannot fetch the replica of a replace.
                is_unfetched = (OVER_VERBS and "replicas" in options
                                and (writer.release, other.release) == (NEW, OLD))
                is_expected = "upgrade" in told if is_old_release("0.2") else is_unfetched
                assert may_fail and (is_expected or is_unanswered), (writer, options, error)
                assert writer.release == OLD or not error.outcome_unknown
            for node in cluster.nodes:
                assert node.store.get("key", DEADLINE) == expected, (writer, options, node)

    ways = [{"replicas": 2}, {"durable": True}, {"replicas": 2, "durable": True}]
    leader = cluster.add_directory(OLD if laggard == "directory" else NEW)
    new, other = (cluster.add(release, has_storage=True)
                  for release in (NEW, OLD if laggard == "node" else NEW))
    new.store.put("key", 0, replicas=2, durable=True, timeout=DEADLINE)
    replace_in_every_way(may_fail=is_old_release("0.2", "0.3"))

    if laggard == "node":
        other.install_today()
        other.restart()
        cluster.await_verbs()
    else:
        leader.upgrade_by_a_stop()
    for node in cluster.nodes:  # an exclusive put returns once its node has joined
        node.store.put(f"joined {node}", 0, exclusive=True, timeout=DEADLINE)
    replace_in_every_way(may_fail=False)


def test_a_get_with_a_version_needs_only_its_own_node_upgraded(cluster):
    old, new = cluster.add(OLD), cluster.add(NEW)
    old.store.put("key", 1, visible=True)
    assert new.store.update("key", lambda value: value + 1) == 2
    if is_old_release("0.2"):
        with pytest.raises(objd.RefusedError, match="upgrade and restart objd"):
            old.store.get_versioned("key", DEADLINE)
    else:
        assert old.store.get_versioned("key", DEADLINE) == new.store.get_versioned("key")
    old.install_today()
    old.restart()
    cluster.await_verbs()
    assert old.store.get_versioned("key") == new.store.get_versioned("key")


@for_each_release
def test_memory_is_pooled_between_the_releases(cluster, release):
    host = cluster.add(OTHER[release])
    giver = cluster.add(release, object_store_memory="4M")
    keys = [f"pooled {number}" for number in range(32)]
    for key in keys:
        giver.store.put(key, content(key), timeout=DEADLINE)
    assert host.cluster()["pool"]["guest_objects"] >= len(keys) // 2
    assert [key for key in keys if giver.store.get(key, DEADLINE) != content(key)] == []


@pytest.mark.parametrize("kind", ["member", "standby"])
def test_ports_close_when_the_last_old_daemon_is_upgraded(cluster, kind):
    if kind == "standby":
        cluster.add_directory(NEW)
        old = cluster.add_directory(OLD)
    node = cluster.add(NEW, has_storage=True)
    if kind == "member":
        old = cluster.add(OLD, has_storage=True)
        old.kill()  # a member counts while it is absent too
    if not is_old_release("0.2", "0.3"):  # it proves the secret too
        wait_until(lambda: node.cluster()["address_guarded"])
        return
    time.sleep(12)  # more than node_loss_timeout_s
    assert not node.cluster()["address_guarded"] and node.cluster()["unproved_bytes"] > 0

    old.upgrade_by_a_stop()
    wait_until(lambda: all("event=ports_closed" in each.log()
                           for each in cluster.nodes + cluster.directories))
    late = cluster.prepare(installed=program(OLD, "objd"), listen=free_address(), net_devices="lo",
                           directory=node.cluster()["directory"]).start()
    wait_until(lambda: all("old_peers = accept" in each.log()
                           for each in cluster.directories or [node]))
    assert not late.cluster()["directory_connected"]


def test_get_newer_and_streams_need_todays_release_only_on_their_own_nodes(nodes):
    old = next(node.store for node in nodes if node.release == OLD)
    first, second = (node.store for node in nodes if node.release == NEW)
    if is_old_release("0.2", "0.3"):
        for call in old.get_newer, old.stream_writer, old.stream_reader:
            with pytest.raises(objd.RefusedError, match="upgrade"):
                call("followed")
    assert old.list("stream/", cluster=True) == []
    version = 0
    with first.stream_writer("field") as stream, second.stream_reader("field") as steps:
        for number in range(10):
            following = Background(lambda: first.get_newer("followed", version))
            old["followed"] = number
            value, version = following.result()
            stream.put(value)
            assert next(steps).get() == number


OLD_SIDE = """import sys, objd
store, side = objd.connect(sys.argv[1]), sys.argv[2]
if side == "rank":
    with store.stream_writer("mixed", rank=1, ranks=2, depth=3, readers=2, timeout=30) as stream:
        for number in range(50):
            stream.put(-number)
else:
    with store.stream_reader("mixed", timeout=30) as steps:
        assert [(step.get(0), step.get(1)) for step in steps] == [(n, -n) for n in range(50)]
"""


@pytest.mark.parametrize("release", [OLD, NEW], ids=lambda release: f"on_{release}_nodes")
def test_a_stream_has_ranks_and_readers_of_both_releases(nodes, release):
    def write():
        with first.store.stream_writer("mixed", ranks=2, depth=3, readers=2) as stream:
            for number in range(50):
                stream.put(number)

    if is_old_release("0.2", "0.3"):
        return  # they have no streams
    first, second = (node for node in nodes if node.release == release)
    old = dict(os.environ, PYTHONPATH=os.path.join(os.environ["OBJ_OLD_BUILD"], "python"))
    sides = [subprocess.Popen([sys.executable, "-c", OLD_SIDE, node.store.socket, side], env=old)
             for node, side in ((second, "rank"), (first, "reader"))]
    writing = Background(write)
    with second.store.stream_reader("mixed", timeout=DEADLINE) as steps:
        assert [(step.get(0), step.get(1)) for step in steps] == [(n, -n) for n in range(50)]
    assert [side.wait(DEADLINE) for side in sides] == [0, 0] and writing.result() is None


def test_each_release_gets_the_folders_of_the_other(nodes, tmp_path):
    if is_old_release("0.2", "0.3"):
        return  # they have no folders
    tree = {"a": b"a", "b/void": None, "parts": content("parts", 33 * MIB)}
    source = write(tmp_path / "source", tree)

    def run(release, node, *words):
        subprocess.run([program(release, "objctl"), "--socket", node.socket, *words], check=True)

    for number, (writer, reader) in enumerate(itertools.product([OLD, NEW], repeat=2)):
        run(writer, nodes[number], "put", source, "--name", "folder")
        run(reader, nodes[number - 1], "put", write(tmp_path / "more", {"a": b"a"}), "--name",
            "folder", "--replace")
        run(reader, nodes[number - 1], "get", "name:folder/", tmp_path / str(number))
        assert read(tmp_path / str(number)) == tree
        run(reader, nodes[number - 2], "rm", "--prefix", "folder/")
        assert not nodes[0].store.list("folder/", cluster=True)
