# SPDX-License-Identifier: Apache-2.0
"""Daemons on one host that read over two RDMA devices, and the faults of the link between those."""
import collections
import os
import time

from chaos_site import Site
from support import free_address


class RdmaSite(Site):
    """Three small nodes with storage and transport auto. TCP uses the loopback."""

    def __init__(self, link):
        super().__init__(nodes=3, directories=1, has_etcd=False, has_storage=True)
        self.link = link
        self.link_faults = set()
        self.addresses = [free_address() for _ in self.hosts]

    def open(self):
        self.callback(self.mend_link)
        self.callback(lambda: self.kill(*self.processes))
        self.start(*reversed(self.hosts))

    def on(self, host):
        return []

    def address(self, host):
        return self.addresses[host]

    def node_options(self, node):
        return ["--object-store-memory", "12M", "--rdma-device", self.link.devices[node > 0],
                "--net-devices", "lo", "--poll-us", "0"]

    def break_link(self, kind):
        self.link.set_fault(kind, True)
        self.link_faults.add(kind)

    def mend_link(self):
        while self.link_faults:
            self.link.set_fault(self.link_faults.pop(), False)

    def heal(self):
        self.mend_link()
        super().heal()

    def report(self, node):
        return self.daemons[node].cluster()

    def received_bytes(self, node):
        cluster = self.report(node)
        return collections.Counter(
            {way: each["received_bytes"] for way, each in cluster["traffic"].items()},
            direct=cluster["direct"]["verbs_bytes"])

    def resources(self):
        """Of the nodes and of this process, without the message lanes that the nodes report."""
        pids = [os.getpid(), *(self.processes[node].pid for node in self.nodes)]

        def lanes():
            reports = [self.report(node)["messages"] for node in self.nodes]
            return [sum(each[key] for each in reports) for key in ("lanes", "directory_lanes")]
        # A lane counts from before its queue pair is made, so the counts must hold still.
        samples = []
        while len(samples) < 3 or samples[-3:] != samples[-1:] * 3:
            assert len(samples) < 1200, f"the counts do not hold still: {samples[-3:]}"
            samples.append(self.link.resources(pids, *lanes()))
            time.sleep(0.05)
        return collections.Counter(samples[-1])
