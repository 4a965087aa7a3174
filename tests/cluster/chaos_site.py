# SPDX-License-Identifier: Apache-2.0
"""Real daemons on hosts of a test's own, and the faults that can befall them."""
import datetime
import json
import re
import signal
import subprocess
import time

from etcd_members import EtcdMembers, Hosts
from support import OBJD, OBJDIR, TRANSPORT, Cluster

LOSS_S = 3
GRACE_S = 1
NO_HOST = "02:00:00:00:00:01"  # a link address that nobody has


class Site(Cluster):
    """Hosts 0..nodes-1 run objd. The others run objdir, and with `has_etcd` a member of etcd."""

    def __init__(self, nodes, directories, has_etcd, has_storage):
        super().__init__()
        self.is_pooled = False
        self.loss_s = LOSS_S
        self.nodes, self.hosts = range(nodes), range(nodes + directories)
        self.directories = self.hosts[nodes:]
        self.has_etcd, self.has_storage = has_etcd, has_storage
        self.etcd = None
        self.daemons = [self.prepare(installed=OBJD if host in self.nodes else OBJDIR,
                                     on=self.on(host)) for host in self.hosts]
        self.processes = {}  # of the daemons that should be running
        self.paused = set()
        self.dropping = set()

    def open(self):
        Hosts(len(self.hosts))
        if self.has_etcd:
            self.etcd = self.enter_context(EtcdMembers(self.directories, self.folder))
        self.callback(lambda: self.kill(*self.processes))
        self.start(*reversed(self.hosts))

    def socket(self, node):
        return self.daemons[node].socket

    def on(self, host):
        return Hosts.on(host)

    def address(self, host):
        return f"{Hosts.address(host)}:{7461 if host in self.nodes else 7462}"

    def node_options(self, node):
        is_giver = self.is_pooled and node == 0
        return ["--object-store-memory", "4M" if is_giver else "64M", "--transport", TRANSPORT]

    def flags(self, host):
        disk = self.folder / (f"pooled{host}" if self.is_pooled and host in self.nodes
                              else f"disk{host}")
        disk.mkdir(exist_ok=True)
        if host in self.directories:
            store = ["--etcd", self.etcd.setting] if self.etcd else ["--state-directory", disk]
            return ["--listen", self.address(host), *store,
                    "--node-loss-timeout-s", str(self.loss_s)]
        directories = ",".join(map(self.address, self.directories))
        return ["--node-id", str(host + 1),
                "--listen", self.address(host), "--directory", directories,
                "--spill-directory" if self.has_storage else "--state-directory", disk,
                "--objects-max", "16384", "--same-host", "off", *self.node_options(host)]

    def start(self, *hosts):
        for host in hosts:
            self.processes[host] = self.daemons[host].start(*self.flags(host), waits=False).process

    def start_pooled(self):
        """Starts all nodes again, empty and without storage. Node 0 is then small."""
        self.kill(*self.nodes)
        self.is_pooled, self.has_storage = True, False
        self.start(*self.nodes)

    def kill(self, *hosts):
        for host in hosts:
            self.processes[host].kill()
        for host in hosts:
            self.processes.pop(host).wait()

    def pause(self, host):
        self.processes[host].send_signal(signal.SIGSTOP)
        self.paused.add(host)

    def may_restart(self, node):
        return node in self.processes and node not in self.paused

    def restart(self, node):
        """Runs `objctl restart`. Returns its complaint, which is empty after a success."""
        done = self.daemons[node].call("restart")
        return done.stderr or f"status {done.returncode}" if done.returncode else ""

    def read_counts(self):
        """Of the nodes that answer. A daemon of an earlier release counts no hints."""
        reports = [self.daemons[node].call("status", "--json").stdout
                   for node in self.nodes if node not in self.paused]
        clusters = [json.loads(each)["cluster"] for each in reports if each]
        counts = {"direct reads": sum(each["direct"]["reads"] for each in clusters)}
        if right := [each["hints"]["right"] for each in clusters if "hints" in each]:
            counts["right hints"] = sum(right)
        return counts

    def drop(self, links):
        """Drops the packets of each (from, to), without telling either host."""
        for source, target in set(links) - self.dropping:
            self.neighbour(source, "replace", target, "lladdr", NO_HOST, "nud", "permanent")
        self.dropping |= set(links)

    @staticmethod
    def neighbour(host, verb, other, *more):
        subprocess.run(["ip", "-n", f"h{host}", "neighbour", verb, Hosts.address(other),
                        "dev", "eth0", *more], check=True)

    def heal(self):
        for source, target in self.dropping:
            self.neighbour(source, "delete", target)
        self.dropping, self.paused = set(), set()
        for process in self.processes.values():
            process.send_signal(signal.SIGCONT)
        self.start(*(host for host in self.hosts if host not in self.processes))

    def leader(self):
        """REQUIRES: the site is healthy."""
        if self.etcd:  # the daemons may serve again before all members of etcd do
            self.etcd.wait_until_serving()
        address = self.etcd and self.etcd.leading_directory()
        return next((host for host in self.directories
                     if address == f"{Hosts.address(host)}:7462"), self.directories[0])

    def log(self, host):
        return self.daemons[host].log()

    def disconnects(self):
        """When which node lost its connection to a directory."""
        return [(datetime.datetime.fromisoformat(stamp).timestamp(), node) for node in self.nodes
                for stamp in re.findall(r"^(\S+) \w+ event=directory_lost ", self.log(node), re.M)]

    def crashes(self):
        """The daemons that have ended by themselves."""
        return [f"host {host} ended with status {process.returncode} at about {time.ctime()}:\n"
                f"{self.log(host)[-2000:]}"
                for host, process in self.processes.items() if process.poll() is not None]
