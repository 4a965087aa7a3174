# SPDX-License-Identifier: Apache-2.0
"""The cluster of the soak test, its faults, and the record of its calls."""
import collections
import contextlib
import time

import objd
from soak_verdict import FailedCall, Fault
from support import Cluster, wait_until

LEADER, DEATH = "the leader's restart", "a visitor's death"
LOSS_S = 10
RETENTION_S = 60  # so that the leader writes many members off within a run
NODE = {"objects_max": 65536, "spill_capacity": "32M", "has_storage": True, "ready_by": "nodes",
        "poll_us": 0, "net_devices": "lo", "same_host": "off"}


class Abandoned(Exception):
    """A call has failed and is on record. The rest of its round is left out."""


class Site(Cluster):
    """Three nodes with storage, and three directories on etcd."""

    def start(self):
        self.faults, self.failed_calls = [], []
        self.calls, self.slowest_s = collections.Counter(), collections.defaultdict(float)
        self.etcd = self.add_etcd()
        self.directories = [
            self.add_directory(etcd=self.etcd, net_devices="lo", poll_us=0,
                               node_loss_timeout_s=LOSS_S, tombstone_retention_s=RETENTION_S)
            for _ in range(3)]
        self.nodes = [self.add(node_id=number, object_store_memory="32M", **NODE)
                      for number in (1, 2, 3)]
        self.daemons = {f"{kind} {number}": daemon
                        for kind, daemons in (("node", self.nodes), ("directory", self.directories))
                        for number, daemon in enumerate(daemons, 1)}
        self.stores = [node.store for node in self.nodes]
        self.wait_for_leader(self.nodes)
        self.began = time.monotonic()

    def now(self):
        return time.monotonic() - self.began

    @contextlib.contextmanager
    def call(self, name, *causes):
        """Surrounds one call. Faults of the kinds `causes` may make it late or unavailable."""
        began = self.now()
        try:
            yield
        except objd.Error as error:
            is_outage = isinstance(error, (objd.UnavailableError, objd.TimedOutError))
            what = f"{time.strftime('%T')} {name}: {type(error).__name__}: {error}"
            self.failed_calls.append(
                FailedCall(what, began, self.now(), causes if is_outage else ()))
            print(f"after {self.now() - began:.1f} s failed: {what}", flush=True)
            raise Abandoned from error
        finally:
            self.calls[name] += 1
            self.slowest_s[name] = max(self.slowest_s[name], self.now() - began)

    @contextlib.contextmanager
    def fault(self, kind, aftermath_s=0):
        self.faults.append(fault := Fault(kind, self.now()))
        print(f"{time.strftime('%T')} {kind}", flush=True)
        try:
            yield
        finally:
            fault.ended = self.now() + aftermath_s

    @staticmethod
    def wait_for_leader(nodes, after_epoch=0):
        def is_led(node):
            leader = node.cluster()["leader"]
            return leader and leader["epoch"] > after_epoch

        for node in nodes:
            wait_until(lambda node=node: is_led(node), what="a leader")

    def restart_leader(self):
        leader = wait_until(lambda: self.nodes[0].cluster()["leader"])
        directory = self.directories[self.directory_addresses.index(leader["address"])]
        # A new leader waits for absent members until it has lost them itself.
        with self.fault(LEADER, aftermath_s=LOSS_S):
            assert directory.stop() == 0, "the leader did not stop cleanly"
            directory.start()
            self.wait_for_leader(self.nodes, leader["epoch"])

    @contextlib.contextmanager
    def visitor(self, node_id):
        """Yields a further node. Its disk is gone afterwards, and nobody has it forgotten."""
        with Cluster(directory=",".join(self.directory_addresses)) as visit:
            visit.directory_addresses = self.directory_addresses
            node = visit.add(node_id=node_id, pool="give", **NODE)
            self.wait_for_leader([node])
            yield node
