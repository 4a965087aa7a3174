#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The decision store and the daemons with a real etcd, whose members are on three hosts.

Store drives the store alone, through etcd_probe.cc. Daemons runs objd and objdir.
OBJ_ETCD_RECORDS sets the number of records in the test of many.
Usage: etcd_test.py PROBE OBJD OBJDIR OBJCTL [TEST]...
"""
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from etcd_members import Certificate, EtcdMembers, Hosts, encoded, enter_namespaces, wait_until

PROBE, OBJD, OBJDIR, OBJCTL = sys.argv[1:5]
HOSTS = range(3)
FAILOVER_S = 5
# Nothing listens there, so a directory that used a proxy would not reach etcd.
PROXIED = {**os.environ, "no_proxy": "", "NO_PROXY": "",
           **dict.fromkeys(("http_proxy", "https_proxy", "all_proxy"), "http://127.0.0.1:9")}


class WithEtcd(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.etcd = cls.enterClassContext(EtcdMembers(HOSTS, cls.folder))

    def setUp(self):
        self.prefix = f"/{self.id()}/"
        self.addCleanup(self.empty_etcd)

    def empty_etcd(self):
        self.etcd.start(*(host for host in HOSTS if host not in self.etcd.processes))
        self.etcd.wait_until_serving()
        self.etcd.call("kv/deleterange", {"key": encoded("/"), "range_end": encoded("0")})

    def spawn(self, host, *command, **options):
        process = self.enterContext(
            subprocess.Popen([*Hosts.on(host), *command], env=PROXIED, text=True, **options))
        self.addCleanup(process.kill)
        return process

    def etcd_follower(self):
        """A member whose loss causes no election in etcd."""
        statuses = {host: self.etcd.call("maintenance/status", {}, host) for host in HOSTS}
        return next(host for host, status in statuses.items()
                    if status["leader"] != status["header"]["member_id"])


class Probe:
    def __init__(self, case, host, prefix=None, urls=None):
        self.host = host
        self.process = case.spawn(host, PROBE, urls or case.etcd.setting, prefix or case.prefix,
                                  f"probe{host}", stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(self, *words):
        print(*words or ["state"], file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def wait_for(self, field):
        return wait_until(lambda: (state := self.ask())[field] and state)

    def set(self, first, count, size):
        self.ask("set", first, count, size)
        return self.wait_for("is_stored")

    def stop(self):
        self.process.stdin.close()
        return self.process.wait(60)


class Store(WithEtcd):
    def leader(self, host=0, **options):
        probe = Probe(self, host, **options)
        probe.wait_for("leads")
        return probe

    def test_a_successor_has_the_decisions_and_begins_after_the_old_lease(self):
        host = self.etcd_follower()
        first = self.leader(host)
        others = [Probe(self, each) for each in HOSTS if each != host]
        first.set(0, 10, 80)
        first.set(0, 3, 0)
        self.assertEqual(self.etcd.leading_directory(self.prefix), f"probe{host}")
        Hosts.cut(host)
        self.addCleanup(Hosts.heal, host)
        cut_ns = time.monotonic_ns()
        (new,) = wait_until(lambda: [state for each in others if (state := each.ask())["leads"]])
        old = first.wait_for("trouble")
        print("failover after a cut:", (new["began_ns"] - cut_ns) / 1e9, "s")
        self.assertFalse(old["leads"])
        self.assertIn("etcd", old["trouble"])
        self.assertGreater(new["began_ns"], old["until_ns"])
        self.assertLess(new["began_ns"] - cut_ns, FAILOVER_S * 1e9)
        self.assertEqual((new["store"], new["loaded"]), (old["store"], [7, 7 * 80]))
        self.assertGreater(new["term"], old["term"])

    def test_a_clean_stop_hands_over_at_once_and_late_commits_are_refused(self):
        first = self.leader()
        second = Probe(self, 1)
        lease = self.etcd.entries(self.prefix)[self.prefix + "leader"]["lease"]
        term = first.ask()["term"]
        self.assertFalse(first.ask("stale", term, lease)["is_fenced"])
        self.etcd.call("kv/deleterange", {"key": encoded(f"{self.prefix}decisions/{1:020}")})
        self.assertEqual(first.stop(), 0)
        self.assertEqual(self.etcd.call("lease/timetolive", {"ID": lease})["TTL"], "-1")
        second.wait_for("leads")
        self.assertTrue(second.ask("stale", term, lease)["is_fenced"])
        self.assertEqual(self.etcd.entries(self.prefix + "decisions/"), {})

    def test_a_repeated_write_does_not_bring_back_an_erased_value(self):
        first = self.leader()
        for _ in range(4):
            state = first.set(0, 30, 4000)
        oldest = f"{self.prefix}decisions/{1:020}"
        first.set(0, 30, 4000)
        wait_until(lambda: not self.etcd.entries(oldest))
        lease = self.etcd.entries(self.prefix + "leader")[self.prefix + "leader"]["lease"]
        self.assertFalse(first.ask("stale", state["term"], lease)["is_fenced"])
        self.assertEqual(self.etcd.entries(oldest), {})

    def test_a_hung_member_costs_no_epoch(self):
        hung = self.etcd_follower()
        urls = ",".join(self.etcd.urls[each] for each in sorted(HOSTS, key=lambda h: h != hung))
        probe = self.leader(urls=urls)
        before = probe.set(0, 1, 80)
        self.etcd.processes[hung].send_signal(signal.SIGSTOP)
        self.addCleanup(self.etcd.processes[hung].send_signal, signal.SIGCONT)
        probe.set(1, 1, 80)
        wait_until(lambda: probe.ask()["until_ns"] > before["until_ns"] + 2.5e9)
        self.assertEqual(probe.ask()["term"], before["term"])

    def test_many_records_take_few_values_and_leave_little_history(self):
        count = int(os.environ.get("OBJ_ETCD_RECORDS", 50_000))
        first = self.leader()
        term = first.ask()["term"]
        began = time.monotonic()
        for key in range(0, count, 10_000):
            first.set(key, 10_000, 80)
        print(count, "records written in", time.monotonic() - began, "s")
        self.assertEqual(first.ask()["term"], term)
        first.stop()
        began = time.monotonic()
        second = self.leader(1)
        print("loaded in", time.monotonic() - began, "s")
        self.assertEqual(second.ask()["loaded"], [count, count * 80])
        values = {"key": encoded(self.prefix + "d"), "range_end": encoded(self.prefix + "e"),
                  "count_only": True}
        self.assertLess(int(self.etcd.call("kv/range", values)["count"]), count / 500)
        for key in range(0, count, 10_000):
            second.set(key, 10_000, 0)
        wait_until(lambda: int(self.etcd.call("kv/range", values)["count"]) < 5)
        self.assertFalse(self.has_revision(term))

    def has_revision(self, revision):
        try:
            return bool(self.etcd.call("kv/range", {"key": encoded("any"), "revision": revision}))
        except OSError as error:
            self.assertIn(b"compacted", error.read())
            return False

    def test_clusters_share_an_etcd_by_prefix_and_leave_its_history_alone(self):
        first, second = self.leader(), self.leader(1, prefix="/other/")
        for probe in first, second, first, second:
            probe.set(0, 5 if probe is first else 2, 10)
        self.assertNotEqual(first.ask()["store"], second.ask()["store"])
        self.assertTrue(self.has_revision(first.ask()["term"]))
        first.stop()
        self.assertEqual(self.leader().ask()["loaded"], [5, 50])

    def test_the_epoch_ends_while_etcd_is_away_and_another_one_follows(self):
        probe = self.leader()
        before = probe.set(0, 5, 10)
        self.etcd.kill(*HOSTS)
        probe.ask("set", 5, 1, 10)
        wait_until(lambda: not probe.ask()["leads"])
        self.assertIn(self.etcd.urls[2], probe.wait_for("trouble")["trouble"])
        self.etcd.start(*HOSTS)
        after = probe.wait_for("leads")
        self.assertGreater(after["term"], before["term"])
        self.assertEqual((after["store"], after["loaded"], after["is_stored"]),
                         (before["store"], [5, 50], False))
        wait_until(lambda: not probe.ask()["trouble"])

    def test_nobody_leads_with_decisions_that_it_cannot_read(self):
        self.etcd.call("kv/put", {"key": encoded(f"{self.prefix}decisions/{1:020}"),
                                  "value": encoded("objd9")})
        state = Probe(self, 0).wait_for("trouble")
        self.assertIn("etcd_prefix", state["trouble"])
        self.assertEqual(state["term"], 0)


class Daemons(WithEtcd):
    def objdir(self, host, *flags, **options):
        return self.spawn(host, OBJDIR, "--config", "/dev/null", "--listen",
                          f"{Hosts.address(host)}:7462", *flags, **options)

    def test_tls_needs_the_right_certificates(self):
        right, wrong = (Certificate(self.folder, name) for name in ("right", "wrong"))
        etcd = self.enterContext(EtcdMembers([0], self.folder, 2479, right))

        def start(host, trusted, shown):
            return self.objdir(host, "--etcd", etcd.setting, "--etcd-ca-file", trusted.file,
                               "--etcd-cert-file", shown.file, "--etcd-key-file", shown.key,
                               "--log-file", self.folder / f"tls{host}.log")
        start(1, wrong, right)
        start(2, right, wrong)
        for log in self.folder / "tls1.log", self.folder / "tls2.log":
            wait_until(lambda log=log: log.exists() and "etcd_cert_file" in log.read_text())
        self.assertIsNone(etcd.leading_directory())
        admitted = start(0, right, right)
        self.assertEqual(wait_until(etcd.leading_directory), f"{Hosts.address(0)}:7462")
        admitted.terminate()
        self.assertEqual(admitted.wait(60), 0)
        self.assertIsNone(etcd.leading_directory())

    def test_objdir_does_not_start_without_its_files(self):
        for flags in (("--state-directory", "/no/such"),
                      ("--etcd", f"https://{Hosts.address(0)}:2379", "--etcd-ca-file", "/no/such")):
            process = self.objdir(0, *flags, stderr=subprocess.PIPE)
            self.assertEqual(process.wait(60), 1)
            self.assertIn("/no/such", process.stderr.read())


if __name__ == "__main__":
    enter_namespaces()
    Hosts(len(HOSTS))
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[5:]])
