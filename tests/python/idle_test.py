# SPDX-License-Identifier: Apache-2.0
"""Idle connections between real daemons fall silent, and give way to new ones."""
import concurrent.futures
import functools
import re
import subprocess
import time

import support
from support import DEADLINE, wait_until

SETTINGS = {"transport": support.TRANSPORT, "net_devices": "lo", "same_host": "off", "poll_us": 0,
            "warm_connections": 0, "pool": "off"}


def segments_sent(node):
    lines = subprocess.check_output(["ss", "-tnipOH", "state", "established"], text=True)
    own = [line for line in lines.splitlines() if f"pid={node.process.pid}," in line]
    assert own
    return sum(map(int, re.findall(r"data_segs_out:(\d+)", "".join(own))))


def wait_until_silent(node):
    """Its lease takes a few segments a second, and each watched connection would take five."""
    def is_silent():
        before = segments_sent(node)
        time.sleep(2)
        return 0 <= segments_sent(node) - before < 16

    wait_until(is_silent, what="silence")


def exchange(first, second, name):
    for writer, reader in (first, second), (second, first):
        key = f"{name}/{writer.socket}"
        writer.put(key, bytes(65536))
        assert len(reader.get(writer.ticket(key), DEADLINE)) == 65536


def test_a_node_with_few_places_serves_group_after_group():
    """An exchange takes 4 of its 48 places."""
    with support.Cluster(**SETTINGS) as cluster:
        cluster.add_directory()
        hub = cluster.add(on=("prlimit", "--nofile=192"))
        groups = [[cluster.add().store for _ in range(7)] for _ in range(2)]
        store = hub.store
        for turn, group in enumerate([*groups, groups[0]]):
            wait_until_silent(hub)
            for other in group:
                exchange(store, other, f"{turn}/{other.socket}")
        assert not re.search("peer_rejected|verbs_path_down|transport_downgrade", hub.log())


def test_reads_wait_for_a_place():
    """The exchanges take 64 places, and the hub has 50."""
    value = bytes(range(256)) * 300
    with support.Cluster(**SETTINGS) as cluster:
        cluster.add_directory()
        hub = cluster.add(on=("prlimit", "--nofile=200")).store
        reads = []
        for other in [cluster.add().store for _ in range(16)]:
            for writer, reader in (hub, other), (other, hub):
                for call in reader.get, reader.read:
                    writer.put(key := str(len(reads)), value)
                    reads.append(functools.partial(call, writer.ticket(key), 4 * DEADLINE))
        with concurrent.futures.ThreadPoolExecutor(len(reads)) as threads:
            assert list(threads.map(lambda read: read(), reads)) == [value] * len(reads)
