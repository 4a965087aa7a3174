#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The leader of 128 real daemons dies, and no node loses its lease.

A client of each node gets a local object all the while. Without a lease it would have to ask its
daemon, which counts that. Needs objd, objdir, objctl and etcd in PATH, and the Python package.
"""
import sys
import time

from support import TRANSPORT, Cluster, wait_until

NODES = 128
LEASE_S = 10  # the default of node_loss_timeout_s


def main() -> None:
    with Cluster(transport=TRANSPORT, net_devices="lo", same_host="off", poll_us=0) as cluster:
        etcd = ["--etcd", cluster.add_etcd()]
        leader = cluster.add_directory(*etcd, poll_us=0)
        wait_until(lambda: "event=directory_leads" in leader.log())
        cluster.add_directory(*etcd, poll_us=0)
        nodes = [cluster.add() for _ in range(NODES)]
        for number, node in enumerate(nodes):
            node.store.put(f"own{number}", number)

        def read_all() -> None:
            for number, node in enumerate(nodes):
                assert node.store.get(f"own{number}", 0) == number

        def slow_gets() -> int:
            return sum(node.status()["counters"]["slow_gets"] for node in nodes)

        read_all()
        before = slow_gets()
        leader.kill()
        killed = time.monotonic()
        while time.monotonic() < killed + 1.5 * LEASE_S:
            read_all()
            time.sleep(0.02)
        if (asked := slow_gets() - before) > 0:
            sys.exit(f"{asked} gets have found no lease")
        nodes[0].store.put(f"own{NODES - 1}", "new", replace=True)
        assert nodes[-1].store[f"own{NODES - 1}"] == "new"
        print(f"{NODES} nodes have kept their leases")


if __name__ == "__main__":
    main()
