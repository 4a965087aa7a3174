# SPDX-License-Identifier: Apache-2.0
"""The promises of chaos_test.py hold while an RDMA link and the processes on it fail.

Further clients read large values in every way, from memory and storage. Reads may use TCP during a
fault, and must return to verbs after it. Planted faults first make each check fire.
Usage: rdma_chaos_test.py [FAULT...], below `ci/rxe/run --two-devices` or with two mock cards
"""
import collections
import functools
import gc
import itertools
import os
import random
import subprocess
import sys
import threading
import time
import zlib

import chaos_run
import objd
from chaos_promises import BYTES, Violation
from chaos_run import HEAD, PATIENCE_S, SERVICE, Client
from etcd_members import SKIPPED
from rdma_links import MockLink, SoftRoceLink
from rdma_site import RdmaSite
from support import WaitedInVain, wait_until

NO_LATE_BYTES = "nothing writes to a buffer after its call"
BACK_ON_VERBS = "reads return to verbs"
NO_LEAK = "no queue pair, region or device leaks"
FAULTS = ["down", "restart", "silent", "kill", "poor", "pause", "client", "flap", "broken",
          "removed"]
LARGE = [f"large{number}" for number in range(40)]  # with their replicas, more than the arenas
LARGE_BYTES_MAX = 1_300_000
NOISE = random.Random(1).randbytes(2 * LARGE_BYTES_MAX)
WAYS = ["get", "ticket", "ranges", "registered", "hasty"]
DOOMED_READER = """
import objd, sys
store = objd.connect(sys.argv[1])
buffer = store.allocate(4096)
while True:
    store.read_ranges_into([(name, 0, buffer) for name in sys.argv[2:]], 2, return_exceptions=True)
    print(flush=True)
"""


def large_value(name, number):
    start = zlib.crc32(f"{name} {number}".encode()) % LARGE_BYTES_MAX
    return HEAD.pack(number) + NOISE[start:start + max(start - HEAD.size, 5000)]


class RdmaRun(chaos_run.Run):
    def __init__(self, site, seed):
        super().__init__(site, seed)
        self.checked = collections.Counter()
        self.buffers = {}  # by client
        self.lanes_at_faults = 0

    def write_large(self, client, name):
        store = client.connected()
        store.put(name, large_value(name, next(Client.numbers)), replace=True, replicas=2)
        self.tickets[name] = store.ticket(name)

    def check_quiet(self, name, buffer, wait=functools.partial(time.sleep, 0.1)):
        before = bytes(buffer)
        wait()
        if bytes(buffer) != before:
            self.found.append(Violation(NO_LATE_BYTES, name, "the buffer has changed"))

    def read_into(self, client, name, timeout):
        if client not in self.buffers:
            self.buffers[client] = client.connected().allocate(LARGE_BYTES_MAX)
        buffer = self.buffers[client]
        try:
            return buffer[:client.connected().get_into(name, buffer, timeout)]
        except objd.Error:
            self.check_quiet(name, buffer)
            raise

    def read_large(self, client, name, way):
        store = client.connected()
        if way in {"get", "ticket"}:
            data = store.get_buffer(self.tickets.get(name, name) if way == "ticket" else name, 5)
        elif way == "ranges":
            data = b"".join(store.read_ranges([(name, 0, 999), (name, 999, LARGE_BYTES_MAX)], 5,
                                              clip=True))
        else:
            data = self.read_into(client, name, 0.005 if way == "hasty" else 5)
        if bytes(data) != large_value(name, *HEAD.unpack_from(data)):
            self.found.append(Violation(BYTES, name, f"by {way} on node {client.node}"))
        self.checked[way] += 1

    def use_large(self, client, dice):
        name = dice.choice(LARGE[:dice.choice((3, len(LARGE)))])
        try:
            if dice.random() < 0.2:
                self.write_large(client, name)
            else:
                self.read_large(client, name, dice.choice(WAYS))
        except objd.DisconnectedError:
            self.buffers.pop(client, None)
        except objd.Error:
            self.checked["failed"] += 1

    def inject(self, kind, leader):
        self.lanes_at_faults += sum(self.site.report(node)["messages"]["in_use"]
                                    for node in self.site.nodes)
        if kind == "removed":
            for auditor in self.auditors:
                auditor.close()  # a client that makes no call would keep the device
        if kind in self.site.link.faults:
            self.site.break_link(kind)
        elif kind == "flap":
            for _ in range(5):
                self.site.break_link("down")
                time.sleep(self.random.random() / 2)
                self.site.mend_link()
                time.sleep(self.random.random() / 2)
        elif kind == "client":
            socket = self.site.socket(self.random.choice(self.site.nodes))
            with subprocess.Popen([sys.executable, "-c", DOOMED_READER, socket, *LARGE[:8]],
                                  stdout=subprocess.PIPE) as reader:
                assert len(reader.stdout.read(8)) == 8
                reader.kill()
        return super().inject(kind, self.random.choice(self.site.nodes))

    def path_fault(self, holder, reader):
        """None if both a client's direct reads and its daemon's pull go over verbs."""
        name, data = f"path{next(Client.numbers)}", NOISE[:50_000]
        try:
            holder.connected().put(name, data, ttl=5)
            before = self.site.received_bytes(reader.node)
            for read in [reader.connected().read] * 4 + [reader.connected().get]:
                assert read(name, 5) == data
        except objd.Error as error:
            return repr(error)
        grown = self.site.received_bytes(reader.node) - before
        if grown["verbs"] > grown["direct"] > 0 == grown["ucx"]:
            return None
        return f"{grown}; {self.site.report(reader.node)['direct']}"

    def check_paths(self, patience_s=PATIENCE_S):
        for holder, reader in itertools.permutations(self.auditors, 2):
            deadline = time.monotonic() + patience_s
            while fault := self.path_fault(holder, reader):
                if time.monotonic() > deadline:
                    self.found.append(Violation(
                        BACK_ON_VERBS, None, f"node {reader.node} from {holder.node}: {fault}"))
                    return
                time.sleep(0.05)

    def idle_resources(self):
        self.buffers.clear()
        self.close()
        for auditor in self.auditors:
            auditor.close()
        gc.collect()  # a traceback may still hold a buffer, and that its closed client
        time.sleep(0.5)  # a larger count would only hide a leak
        return self.site.resources()

    def check_resources(self, idle, patience_s=PATIENCE_S):
        try:
            wait_until(lambda: self.site.resources() <= idle, patience_s)
        except WaitedInVain:
            self.found.append(Violation(NO_LEAK, None, f"{self.site.resources()}, not {idle}"))

    def await_reads(self):
        goal = self.checked.total() + 20
        wait_until(lambda: self.checked.total() >= goal, 3 * PATIENCE_S)

    def round(self, kind, workers):
        self.stop.clear()
        threads = [threading.Thread(target=self.work, args=each, daemon=True) for each in workers]
        for thread in threads:
            thread.start()
        self.await_reads()
        self.disturb([kind], self.random.choice((1.5, 4)))
        self.await_reads()
        self.stop.set()
        for thread in threads:
            thread.join(PATIENCE_S)
        if any(thread.is_alive() for thread in threads):
            self.found.append(Violation(SERVICE, None, "a call has no answer"))
        elif self.recover():
            self.check_paths()

    def any_small(self, client, dice):
        dice.choice((self.write, self.replicate, self.read, self.read, self.count, self.replace,
                     self.read_replaced))(client, dice)

    def run_faults(self, kinds):
        self.recover()
        self.check_paths()
        idle = self.idle_resources()
        for name, auditor in zip(LARGE, itertools.cycle(self.auditors)):
            self.write_large(auditor, name)
        workers = [(step, self.client(node), random.Random(self.random.random()))
                   for node in self.site.nodes
                   for step in (self.any_small, self.any_small, self.use_large)]
        for kind in kinds:
            if not self.found:
                self.round(kind, workers)
        if not self.found:
            self.audit()
            self.idle_resources()
            self.check_resources(idle)


def test_the_further_checks(site):
    with RdmaRun(site, 0) as run:
        run.recover()
        run.check_paths()
        idle = run.idle_resources()
        run.check_paths()  # the auditors keep their queue pairs
        run.check_resources(idle, patience_s=0)
        run.auditors[0].connected().put("planted", large_value("another name", 1))
        run.read_large(run.auditors[1], "planted", "registered")
        buffer = bytearray(LARGE_BYTES_MAX)
        run.check_quiet("planted", buffer,
                        lambda: run.auditors[1].connected().get_into("planted", buffer))
        site.break_link("down")
        run.check_paths(patience_s=0)
        site.heal()
        run.idle_resources()
        if [each.promise for each in run.found] != [NO_LEAK, BYTES, NO_LATE_BYTES, BACK_ON_VERBS]:
            sys.exit(f"these are not the planted faults: {run.found}")


def main():
    if os.environ.get("OBJ_RXE_DEVICES") == "two-devices":
        link = SoftRoceLink()
    elif "OBJ_CARDS_FOLDER" in os.environ:
        link = MockLink()
    else:
        print("needs the two devices of a guest")
        sys.exit(SKIPPED)
    with RdmaSite(link) as site:
        site.open()
        chaos_run.test_the_checks(site)
        test_the_further_checks(site)
        with RdmaRun(site, chaos_run.chosen_seed()) as run:
            run.run_faults(sys.argv[1:] or FAULTS)
            calls = chaos_run.judge(run)
    print(dict(run.checked), f"{run.lanes_at_faults} lanes were in use when faults began")
    if not run.lanes_at_faults:
        sys.exit("no fault has met a message lane")
    if not all(run.checked[way] for way in WAYS if way != "hasty") or not calls["replace"]:
        sys.exit("the clients made too few calls to show anything")


if __name__ == "__main__":
    main()
