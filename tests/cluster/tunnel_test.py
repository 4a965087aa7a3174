#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Two hosts with closed ports: at the ends of a slow tunnel, and beside a directory that pauses.

The hosts are network namespaces. The test itself carries the tunnel's packets. It runs on mock
cards, so that there is RDMA to bypass the tunnel.
"""
import collections
import fcntl
import json
import os
import select
import signal
import struct
import subprocess
import sys
import threading
import time
import unittest

from etcd_members import SKIPPED, Hosts, enter_namespaces
from support import OBJDIR, ClusterCase, wait_until

TUNSETIFF, BARE_IP_PACKETS = 0x400454ca, 0x1001
DELAY_S = 0.225  # each way


def carry(ends):
    flying = collections.deque()
    while True:
        wait_s = max(flying[0][0] - time.monotonic(), 0) if flying else None
        for end in select.select(ends, [], [], wait_s)[0]:
            other = ends[1 - ends.index(end)]
            flying.append((time.monotonic() + DELAY_S, other, os.read(end, 1 << 16)))
        while flying and flying[0][0] <= time.monotonic():
            os.write(*flying.popleft()[1:])


def make_tunnel():
    """Gives the hosts the addresses 10.79.0.1 and 10.79.0.2 on tun0."""
    ends = [os.open("/dev/net/tun", os.O_RDWR) for _ in range(2)]
    for host, end in enumerate(ends):
        fcntl.ioctl(end, TUNSETIFF, struct.pack("16sH22x", b"tun0", BARE_IP_PACKETS))
        subprocess.run(f"""set -e; ip link set tun0 netns h{host}
            ip -n h{host} address add 10.79.0.{host + 1}/24 dev tun0
            ip -n h{host} link set tun0 up""", shell=True, check=True)
    threading.Thread(target=carry, args=[ends], daemon=True).start()


def finding(node, check, *flags):
    findings = map(json.loads, node.call("doctor", "--json", *flags).stdout.splitlines())
    return next(each for each in findings if each["check"] == check)


class Links(ClusterCase):
    def directory(self, address):
        return self.cluster.prepare(installed=OBJDIR, on=Hosts.on(0), listen=address,
                                    lease_ms=10_000).start()

    def node(self, host, **settings):
        settings = {"transport": "ucx", "same_host": "off", **settings}
        return self.cluster.prepare(on=Hosts.on(host), **settings).start()

    def test_a_far_node_joins_and_reads(self):
        self.directory("10.79.0.1:7462")
        near, far = (self.node(host, listen="tun0:7461", directory="10.79.0.1:7462",
                               heartbeat_ms=1000) for host in range(2))
        near.put("far away", 100)
        self.assertEqual(far.get("far away"), 100)
        self.assertEqual(finding(far, "connect", "--peer", "10.79.0.1:7461")["verdict"], "ok")

    def test_the_log_and_doctor_warn_only_if_rdma_bypasses_a_tunnel(self):
        for interface, transport in ("tun0", "auto"), ("tun0", "ucx"), ("eth0", "auto"):
            with self.subTest(interface=interface, transport=transport):
                node = self.node(0, listen=f"{interface}:0", transport=transport)
                node.wait_for_log("event=ready ")
                is_bypassed = (interface, transport) == ("tun0", "auto")
                self.assertEqual("event=rdma_bypasses_tunnel" in node.log(), is_bypassed)
                self.assertEqual("tunnel tun0" in finding(node, "transports")["says"], is_bypassed)

    def test_a_paused_directory_is_called_frozen(self):
        address = f"{Hosts.address(0)}:7462"
        directory = self.directory(address)
        nodes = [self.node(0, listen="eth0:7461", directory=address)]
        wait_until(lambda: nodes[0].cluster()["directory_connected"])
        directory.process.send_signal(signal.SIGSTOP)
        nodes.append(self.node(1, listen="eth0:7461", directory=address))
        for node in nodes:
            wait_until(lambda node=node: "frozen" in str(node.cluster()["directory_trouble"]))
        directory.process.send_signal(signal.SIGCONT)
        for node in nodes:
            wait_until(lambda node=node: node.cluster()["directory_connected"])


if __name__ == "__main__":
    enter_namespaces(needs_etcd=False)
    if not os.access("/dev/net/tun", os.W_OK):
        print("needs /dev/net/tun")
        sys.exit(SKIPPED)
    Hosts(2)
    make_tunnel()
    unittest.main(buffer=True)
