# SPDX-License-Identifier: Apache-2.0
"""Daemons on one host that read over two RDMA devices, and the faults of the link between those."""
import collections
import json
import os
import subprocess
import time

from chaos_site import Site
from support import free_address


class SoftRoceLink:
    """The wire of `ci/rxe/run --two-devices`."""
    devices = "rxa", "rxb"
    # How each begins and ends.
    faults = {
        "down": ("ip link set va down",
                 "ip link set va up && ip route replace 10.77.0.2 dev va src 10.77.0.1"),
        "silent": ("tc qdisc add dev vb root netem loss 100%", "tc qdisc delete dev vb root"),
        "poor": ("tc qdisc add dev vb root netem loss 1%", "tc qdisc delete dev vb root")}

    def set_fault(self, kind, is_on):
        assert "OBJ_RXE_GUEST" in os.environ, "only a guest's interfaces may be changed"
        subprocess.run(self.faults[kind][not is_on], shell=True, check=True)

    @staticmethod
    def resources(_, lanes, directory_lanes):
        devices = json.loads(subprocess.check_output(["rdma", "--json", "resource"]))
        of_lanes = dict.fromkeys(["qp", "mr"], lanes + directory_lanes)  # with objdir's ends
        return {kind: sum(each[kind] for each in devices) - of_lanes.get(kind, 0)
                for kind in ("qp", "mr", "cq", "ctx")}


class MockLink:
    """Below `on-cards --cards 400,400`."""
    devices = "mock0", "mock1"
    faults = {"down": ("down", 0b01), "silent": ("silent", 0b10), "poor": ("delay_us", 20_000)}

    def __init__(self):
        import mock_cards
        self.cards = mock_cards

    def set_fault(self, kind, is_on):
        name, value = self.faults[kind]
        self.cards.set_conditions(**{name: value * is_on})

    def resources(self, pids, lanes, _):
        return {kind: sum(self.cards.count(kind, pid) for pid in pids) - lanes * of_a_lane
                for kind, of_a_lane in [("pairs", 1), ("pinned_bytes", 128 << 10), ("devices", 0)]}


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
            samples.append(self.link.resources(pids, *lanes()))
            time.sleep(0.05)
        return collections.Counter(samples[-1])
