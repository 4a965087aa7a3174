#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""One node is slowed, frozen, killed and restarted in turn, and the others' calls do not notice.

Prints their 99th percentile beside an undisturbed run. It asserts no times: a call has *waited* if
it has not returned before the reads from the troubled node that began before it.
Needs objd, objdir and objctl in PATH, and the Python package.
"""
import concurrent.futures
import functools
import itertools
import subprocess
import time

import objd
from chaos_site import Site
from etcd_members import Hosts, enter_namespaces
from objd.kv import PrefixCache
from support import TRANSPORT, wait_until

READER, HEALTHY, TROUBLED = range(3)
PAGE = 64 << 10
ROUNDS = 300
CALL_S = 2.5  # less than the nodes take to give up a connection
LONG_S = 120
BLOCK = bytes(range(256)) * 4096
BLOCKS = [f"block{number}" for number in range(32)]
PAGES = [f"page{number}" for number in range(8)]
fresh = (f"fresh{number}" for number in itertools.count())


def set_rate(site, host, kbit):
    """Of the host's interface and of its mock card. 0: unlimited."""
    if TRANSPORT == "verbs":
        import mock_cards
        mock_cards.set_conditions(site.processes[host].pid,
                                  us_per_mib=kbit and (8000 << 20) // kbit)
    rate = kbit and f"{kbit}kbit"
    change = ["add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "32k", "latency", "200ms"]
    change = change if rate else ["delete", "dev", "eth0", "root"]
    subprocess.run([*Hosts.on(host), "tc", "qdisc", *change], check=True)


class Workload:
    """The reader's calls share one session with its reads from the troubled node."""

    def __init__(self, site):
        self.site = site
        self.store = wait_until(lambda: self.connect(READER))
        self.other = wait_until(lambda: self.connect(HEALTHY))
        self.cache = self.cache_on(READER)
        self.threads = concurrent.futures.ThreadPoolExecutor(len(BLOCKS))
        self.store.lookup(["answered when the directory has settled"], LONG_S)
        self.other.put("healthy", BLOCK[:PAGE], timeout=LONG_S)
        with self.cache_on(HEALTHY) as cache:
            assert all(cache.write(["healthy"], [BLOCK[:PAGE]]).result())

    def connect(self, node):
        try:
            return objd.connect(str(self.site.socket(node)))
        except objd.Error:
            return None

    def cache_on(self, node):
        return PrefixCache("model", str(self.site.socket(node)), timeout=CALL_S,
                           lookup_timeout=CALL_S)

    def fill_troubled(self):
        with wait_until(lambda: self.connect(TROUBLED)) as store, self.cache_on(TROUBLED) as cache:
            for name in BLOCKS:
                store.put(name, BLOCK, timeout=LONG_S)
            assert all(cache.write(PAGES, [BLOCK[:PAGE]] * len(PAGES)).result())
        wait_until(lambda: all(self.cache.exists(PAGES).result()))

    def read_troubled(self):
        return [self.threads.submit(self.store.read_range, name, 0, len(BLOCK), LONG_S)
                for name in BLOCKS]

    def calls(self):
        """Each returns whether it has worked."""
        name, page = next(fresh), bytearray(PAGE)
        return [lambda: self.store.read_range("healthy", 0, PAGE, CALL_S) == BLOCK[:PAGE],
                lambda: self.cache.read(["healthy"], [page]).result() == [True],
                lambda: self.store.lookup([name], CALL_S)[0].exists is False,
                lambda: self.other.put(name, b"bytes", timeout=CALL_S) or True,
                lambda: self.store.get(name, CALL_S) == b"bytes",
                lambda: self.cache.write([name], [b"bytes"]).result() == [True]]

    def measure(self, label, troubled=(), goes_on=lambda: False):
        """Prints a row of the table, and returns the calls that have failed or waited."""
        seconds, failed, waited = [], 0, 0
        while len(seconds) < ROUNDS * len(self.calls()) or goes_on():
            for call in self.calls():
                began = time.monotonic()
                try:
                    failed += not call()
                except objd.Error as error:
                    print(repr(error))
                    failed += 1
                seconds.append(time.monotonic() - began)
                waited += bool(troubled) and all(each.done() for each in troubled)
            assert failed < 10, label
        percentile_ms = sorted(seconds)[len(seconds) * 99 // 100] * 1000
        print(f"| {label} | {len(seconds):,} | {percentile_ms:.2f} | {failed} | {waited} |",
              flush=True)
        return failed + waited


def has_all(reads):
    return all(each.result() == BLOCK for each in reads)


def test_isolation(site, load):
    print("| one other node is | calls | 99th percentile, ms | failed | waited |")
    print("|---|---|---|---|---|")
    bad = load.measure("undisturbed")

    set_rate(site, TROUBLED, 4000)
    reads = load.read_troubled()
    bad += load.measure("slowed to 4 Mbit/s", reads)
    set_rate(site, TROUBLED, 0)
    assert has_all(reads)

    site.pause(TROUBLED)
    reads = load.read_troubled()
    bad += load.measure("frozen")
    site.heal()
    concurrent.futures.wait(reads)
    assert has_all(load.read_troubled())

    restart = load.threads.submit(site.restart, TROUBLED)
    bad += load.measure("restarting", goes_on=lambda: not restart.done())
    assert restart.result() == "" and all(load.cache.exists(PAGES).result())

    site.kill(TROUBLED)
    bad += load.measure("killed")
    assert bad == 0


def test_fast_misses(site, load):
    """The loss timeout is longer than the test, and a timeout would count as an error."""
    pages = [bytearray(PAGE) for _ in PAGES]
    assert not any(load.cache.read(PAGES, pages).result())
    wait_until(lambda: not any(load.cache.exists(PAGES).result()))
    assert not any(load.cache.write(PAGES, pages).result())  # the silent node may have them
    others = [next(fresh) for _ in PAGES]
    assert all(load.cache.write(others, pages).result())
    assert all(load.cache.read(others, pages).result())
    site.kill(*site.directories)
    wait_until(lambda: not any(load.cache.exists(["healthy"]).result()))
    # A direct read still hits until the node's next tick revokes the connection.
    wait_until(lambda: load.cache.read(["healthy"], pages[:1]).result() == [False])
    assert load.cache.errors == 0


def test_slow_transfers(site, load):
    """Each read takes longer than any node waits for a silent one."""
    site.heal()
    with wait_until(lambda: load.connect(TROUBLED)) as store:
        for name in ("in memory", "stored"):
            store.put(name, BLOCK, timeout=LONG_S)
        subprocess.run(["objctl", "--socket", site.socket(TROUBLED), "spill", "name:stored"],
                       check=True)
        for number in range(70):
            store.put(f"filler{number}", BLOCK, timeout=LONG_S)
            store.get("in memory")
    assert [each.place for each in load.store.lookup(["in memory", "stored"], LONG_S)] == \
        ["remote memory", "remote storage"]
    set_rate(site, TROUBLED, 380)
    for name in ("stored", "in memory"):
        for read in (functools.partial(load.store.read_range, name, 0, len(BLOCK), 40),
                     functools.partial(load.store.get, name, 40)):
            assert read() == BLOCK


def main():
    enter_namespaces(needs_etcd=False)
    with Site(3, 1, has_etcd=False, has_storage=True) as site:
        site.loss_s = 600
        site.open()
        load = Workload(site)
        load.fill_troubled()
        try:
            for test in (test_isolation, test_fast_misses, test_slow_transfers):
                test(site, load)
        except BaseException:
            for host in site.hosts:
                print(f"== host {host}\n{site.log(host)[-1500:]}")
            raise
        assert not site.crashes()


if __name__ == "__main__":
    main()
