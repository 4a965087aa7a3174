# SPDX-License-Identifier: Apache-2.0
"""No client reads a value after its delete or replace has returned, whatever its daemon does."""
import signal
from collections.abc import Iterator

import pytest

import objd
from support import DEADLINE, TRANSPORT, Cluster, Daemon, stopped, wait_until

BRIEF_S = 0.3


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(transport=TRANSPORT, net_devices="lo", same_host="off", poll_us=0) as empty:
        yield empty


def share(writer: Daemon, reader: Daemon, *names: str) -> None:
    for name in names:
        writer.store.put(name, b"old")
        assert reader.store.get(name, DEADLINE) == b"old"
        wait_until(lambda: name in [each.name for each in reader.store.list(cluster=False)])


def test_the_client_of_a_frozen_daemon_reads_until_a_write_returns_and_no_longer(
        cluster: Cluster) -> None:
    cluster.add_directory(poll_us=0, node_loss_timeout_s=3)
    writer, reader = cluster.add(), cluster.add()
    share(writer, reader, "replaced", "deleted")
    writer.store.put("afar", b"old")
    assert reader.store.read_ranges([("afar", 0, 3)], DEADLINE) == [b"old"]
    with stopped(reader.store):
        assert reader.store.get("replaced", BRIEF_S) == b"old"
        writer.store.put("replaced", b"new", replace=True)
        writer.store.delete("deleted")
        for name in "replaced", "deleted":
            with pytest.raises(objd.TimedOutError):
                reader.store.get(name, BRIEF_S)
        with pytest.raises(objd.TimedOutError):
            reader.store.read_ranges([("replaced", 0, 3)], BRIEF_S)
    assert reader.store.get("replaced", DEADLINE) == b"new"
    assert "deleted" not in reader.store


def test_gets_outlast_a_restart_of_the_directory(cluster: Cluster) -> None:
    directory = cluster.add_directory(poll_us=0)
    writer, reader = cluster.add(), cluster.add()
    share(writer, reader, "model")
    asked = reader.status()["counters"]["slow_gets"]
    directory.kill()
    wait_until(lambda: not reader.cluster()["has_leader"])
    assert reader.store.get("model", 0) == b"old"
    directory.start()
    wait_until(lambda: reader.store.get("model", 0) and reader.cluster()["admitted"])
    assert reader.status()["counters"]["slow_gets"] == asked


def test_without_a_lease_the_error_names_the_setting_and_a_reload_applies_it(
        cluster: Cluster) -> None:
    directory = cluster.add_directory(poll_us=0, node_loss_timeout_s=1)
    writer, reader = cluster.add(), cluster.add()
    share(writer, reader, "model")
    view = reader.store.get_buffer("model")
    directory.kill()
    wait_until(lambda: not reader.cluster()["has_lease"])
    with pytest.raises(objd.TimedOutError, match="no lease.*stale_reads = allow"):
        reader.store.get("model", BRIEF_S)
    assert "so gets, puts" in reader.call("doctor").stdout
    assert bytes(view) == b"old"

    for setting in "allow", "refuse":
        reader.configure(stale_reads=setting)
        reader.process.send_signal(signal.SIGHUP)
        wait_until(lambda: reader.cluster()["stale_reads"] == (setting == "allow"))
        assert reader.works("--timeout", "300", "get", "name:model", "-") == (setting == "allow")
    directory.start()
    assert reader.store.get("model", DEADLINE) == b"old"
