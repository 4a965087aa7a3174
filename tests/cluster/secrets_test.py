# SPDX-License-Identifier: Apache-2.0
"""A change of the secret on each path of reads, and files that no longer hold the one in use.

admin_guide_test.py follows the guide's commands, also with stops and with etcd."""
import json
import os
import re
import signal

import pytest

from objd._core import read_report
from support import DEADLINE, MIB, Cluster, content, exchange, load, wait_until

KEYS = "secret_file", "accepted_secret_file"


@pytest.fixture
def files(tmp_path):
    """Gives the settings of a daemon with these secrets, in files of its own."""
    def write(*secrets):
        paths = [tmp_path / os.urandom(8).hex() for _ in secrets]
        for path, secret in zip(paths, secrets):
            path.touch(0o600)
            path.write_text(f"the {secret} secret of this test\n")
        return {key: path for key, path, secret in zip(KEYS, paths, secrets) if secret}
    return write


@pytest.fixture
def cluster():
    with Cluster(net_devices="lo", same_host="off") as empty:
        yield empty


def test_nodes_and_their_clients_read_halfway_through_the_swap(cluster, files):
    cluster.add_directory(**files("new", "old"))
    nodes = cluster.add(**files("old", "new")), cluster.add(**files("new", "old"))
    for name, (holder, reader) in ("there", nodes), ("back", nodes[::-1]):
        holder.store.put(name, content(name, MIB))
        holder.store.put(name + "/ranges", content(name, MIB))
        assert reader.store.get(name, DEADLINE) == content(name, MIB)

        def reads_directly():
            for _ in range(20):
                got = reader.store.read_range(name + "/ranges", 1, 50, DEADLINE)
                assert got == content(name, 64)[1:51]
            return reader.cluster()["direct"]["reads"] > 0
        wait_until(reads_directly)
    assert [node.cluster()["refused_connections"] for node in nodes] == [0, 0]


def test_neighbours_share_memory_halfway_through_the_swap(cluster, files):
    holder, reader = (cluster.add(same_host="auto", transport="auto", **files(*secrets))
                      for secrets in (("old", "new"), ("new", "old")))

    def reads_from_memory():
        holder.store.put(name := os.urandom(8).hex(), content(name), cache=True)
        assert reader.store.get(name, DEADLINE) == content(name)
        return reader.cluster()["same_host"]["read_bytes"] > 0
    wait_until(reads_from_memory)


def test_clients_that_stay_connected_go_on_through_all_rounds(cluster, files):
    directory = cluster.add_directory(**files("old"))
    nodes = [cluster.add(**files("old")) for _ in range(2)]
    one, two = (node.store for node in nodes)
    one.put("ranges", content("ranges"))

    def read_a_range(number):
        start = number % 1000
        assert two.read_range("ranges", start, 50, DEADLINE) == content("ranges", 2000)[start:][:50]

    with load(exchange(one, two, "there", MIB), exchange(two, one, "back", 100), read_a_range,
              lambda _: read_report(one, 0), lambda _: read_report(two, 0)):
        for secrets in ("old", "new"), ("new", "old"), ("new",):
            for daemon in nodes[0], directory, nodes[1]:
                daemon.settings |= dict.fromkeys(KEYS) | files(*secrets)
                if daemon is directory:
                    directory.stop()
                    directory.start()
                else:
                    daemon.configure()
                    daemon.restart()
                wait_until(lambda: all(node.cluster()["has_leader"] for node in nodes))
    retired = cluster.add(**files("old", "new"))
    wait_until(lambda: "another cluster secret" in str(retired.cluster()["directory_trouble"]))
    assert not any("another cluster secret" in node.log() for node in nodes)


@pytest.mark.parametrize("accepted", [None, "new"])
def test_no_other_secret_is_accepted_nor_the_default_one(cluster, files, accepted):
    holder = cluster.add(**files("old", accepted))
    for proved in None, "third":
        stranger = cluster.add(**files(proved, "old"))
        wait_until(lambda: "another cluster secret" in str(stranger.cluster()["directory_trouble"]))
    holder.store.put("x", b"value")
    assert cluster.add(**files("old")).store.get("x", DEADLINE) == b"value"


def warnings_of(node):
    findings = map(json.loads, node.call("doctor", "--json").stdout.splitlines())
    return [each["says"] for each in findings
            if each["check"] == "secret" and each["verdict"] != "ok"]


@pytest.mark.parametrize("key", KEYS)
def test_a_reload_and_doctor_say_that_a_changed_file_needs_a_restart(cluster, files, key):
    paths = files("old", "new")
    directory, node = cluster.add_directory(**paths), cluster.add(**paths)
    paths[key].write_text(paths[key].read_text() + "\r\n")
    node.process.send_signal(signal.SIGHUP)
    node.wait_for_log("event=reloaded")
    assert not warnings_of(node) and "setting_needs_restart" not in node.log()

    paths[key].write_text("a third secret of this test")
    wait_until(lambda: f"content of {key}," in "".join(warnings_of(node)))
    for daemon in node, directory:
        daemon.process.send_signal(signal.SIGHUP)
        daemon.wait_for_log("event=setting_needs_restart ")
        assert re.findall(r"setting_needs_restart key=(\w+)", daemon.log()) == [key]
    assert node.cluster()["outdated_secrets"] == [key]
    node.restart()
    assert not warnings_of(node)
    paths[key].unlink()
    wait_until(lambda: warnings_of(node))


def test_the_status_does_not_wait_for_the_pipe_that_brought_the_secret(cluster, tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe", 0o600)
    node = cluster.prepare(**cluster.common, secret_file=pipe).start(waits=False)
    pipe.write_text("a secret that a program has sent")
    node.wait_until_ready()
    assert node.cluster()["outdated_secrets"] == []
