#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The decision store and the daemons with a real etcd, whose members are on three hosts.

Store drives the store alone, through etcd_probe.cc. Daemons runs objd and objdir.
OBJ_ETCD_RECORDS sets the number of records in the test of many.
Usage: etcd_test.py PROBE [TEST]...
"""
import base64
import http.server
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error

from etcd_members import Certificate, EtcdMembers, Hosts, encoded, enter_namespaces
from support import DEFAULT_TRANSPORT, OBJDIR, ClusterCase, wait_until
from support.counts import time_limit

PROBE = sys.argv[1]
HOSTS = range(3)
FAILOVER_S = time_limit(5)
# Nothing listens there, so a directory that used a proxy would not reach etcd.
PROXIED = {**os.environ, "no_proxy": "", "NO_PROXY": "",
           **dict.fromkeys(("http_proxy", "https_proxy", "all_proxy"), "http://127.0.0.1:9")}


class WithEtcd(ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.etcd = cls.enterClassContext(EtcdMembers(HOSTS, cls.folder))

    def back_up(self):
        return {key: entry["value"] for key, entry in self.etcd.entries(self.prefix).items()
                if key != self.prefix + "leader"}

    def restore(self, backup):
        """The leader's key and its lease stay, as in a backup of the same term."""
        steps = [{"request_delete_range": {"key": encoded(key)}}
                 for key in self.back_up().keys() - backup.keys()]
        steps += [{"request_put": {"key": encoded(key), "value": base64.b64encode(value).decode()}}
                  for key, value in backup.items()]
        self.etcd.call("kv/txn", {"success": steps})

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

    def test_a_standby_that_missed_an_erasure_and_its_cleaning_drops_the_entry(self):
        first = self.leader()
        first.set(0, 30, 4000)
        second = Probe(self, 1)
        renewed_ns = first.ask()["until_ns"] + 1e9  # the standby has its copy by then
        wait_until(lambda: first.ask()["until_ns"] > renewed_ns)
        second.process.send_signal(signal.SIGSTOP)
        first.set(0, 30, 0)
        for _ in range(8):
            first.set(100, 29, 4000)
        wait_until(lambda: not self.etcd.entries(f"{self.prefix}decisions/{2:020}"))
        first.stop()
        second.process.send_signal(signal.SIGCONT)
        self.assertEqual(second.wait_for("leads")["loaded"], [29, 29 * 4000])

    def test_a_hung_member_costs_no_epoch(self):
        def raft_term(host):
            return self.etcd.call("maintenance/status", {}, host)["raftTerm"]

        hung = self.etcd_follower()
        other = next(host for host in HOSTS if host != hung)
        term = raft_term(other)
        urls = ",".join(self.etcd.urls[each] for each in sorted(HOSTS, key=lambda h: h != hung))
        probe = self.leader(urls=urls)
        before = probe.set(0, 1, 80)
        self.etcd.processes[hung].send_signal(signal.SIGSTOP)
        self.addCleanup(self.etcd.processes[hung].send_signal, signal.SIGCONT)
        began = time.monotonic()
        probe.set(1, 1, 80)
        took = time.monotonic() - began
        if raft_term(other) == term:  # on a busy machine etcd holds elections, and commits nothing
            self.assertLess(took, time_limit(4), "the commit waited for the hung member")
        wait_until(lambda: probe.ask()["until_ns"] > before["until_ns"] + 2.5e9)
        self.assertEqual(probe.ask()["term"], before["term"])

    def test_the_lease_outlasts_the_longest_election_of_etcd_and_a_pause_between_renewals(self):
        probe = self.leader()
        wait_until(lambda: probe.ask()["until_ns"] - time.monotonic_ns() > 2.25e9)

    def test_many_records_take_few_values_and_leave_little_history(self):
        count = int(os.environ.get("OBJ_ETCD_RECORDS", 50_000))
        first = self.leader()
        second = Probe(self, 1)
        term = first.ask()["term"]
        began = time.monotonic()
        for key in range(0, count, 10_000):
            first.set(key, 10_000, 80)
        print(count, "records written in", time.monotonic() - began, "s")
        self.assertEqual(first.ask()["term"], term)
        began = time.monotonic()
        first.process.kill()
        second.wait_for("leads")
        print("failover in", time.monotonic() - began, "s")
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

    def test_a_leader_writes_nothing_behind_values_that_etcd_has_lost(self):
        probe = self.leader()
        before = probe.set(0, 1, 10)
        backup = self.back_up()
        probe.set(1, 1, 10)
        self.restore(backup)
        probe.ask("set", 2, 1, 10)
        wait_until(lambda: probe.ask()["term"] > before["term"])
        self.assertEqual(probe.ask()["loaded"], [1, 10])

    def test_each_form_of_refusal_is_told_with_its_reason_and_its_remedy(self):
        class Refuser(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                status, body = self.server.refusal
                self.wfile.write(f"HTTP/1.0 {status} No\r\n\r\n{body}".encode())

        server = self.enterContext(http.server.HTTPServer(("10.78.0.254", 0), Refuser))
        self.addCleanup(server.shutdown)
        server.refusal = 503, ""
        threading.Thread(target=server.serve_forever).start()
        probe = Probe(self, 0, urls=f"http://10.78.0.254:{server.server_port}")
        for server.refusal, reason, remedy in (
                ((429, '{"code": 8, "message": "database space exceeded"}'), "space", "disarm"),
                ((400, '{"error": "user name is empty"}'), "user name", "without `auth`"),
                ((400, "CommonName is ignored\nsecond line"), "ignored)", "without `auth`"),
                ((404, "404 page not found\n"), "page not found", "enable-grpc-gateway"),
                ((503, '{"message": "no leader"}'), "no leader", "more than half")):
            wait_until(lambda: reason in probe.ask()["trouble"], 20)
            self.assertIn(remedy, probe.ask()["trouble"])

    def test_nobody_leads_with_decisions_that_it_cannot_read(self):
        self.etcd.call("kv/put", {"key": encoded(f"{self.prefix}decisions/{1:020}"),
                                  "value": encoded("objd9")})
        probe = Probe(self, 0)
        wait_until(lambda: "etcd_prefix" in probe.ask()["trouble"])
        self.assertEqual(probe.ask()["term"], 0)


def call(node, *arguments, timeout_ms=1000, text=""):
    return node.call("--timeout", str(timeout_ms), *arguments, data=text)


def can_decide(node):
    """A delete would wait long for a leader."""
    return metric(node, "admitted") and call(node, "rm", "name:never-put").returncode == 0


def etcd_findings(node):
    findings = map(json.loads, call(node, "doctor", "--json").stdout.splitlines())
    return " ".join(f"{each['verdict']}: {each['says']}" for each in findings
                    if each["check"] == "etcd")


def metric(node, name):
    found = re.search(rf"^objd_cluster_{name} (.*)", call(node, "metrics").stdout, re.MULTILINE)
    return found and float(found[1])


def put(node, name):
    """The object's content is its name."""
    done = call(node, "put", "--name", name, "-", text=name, timeout_ms=10_000)
    assert done.returncode == 0, done.stderr


def get(node, name, timeout_ms=10_000):
    return call(node, "get", f"name:{name}", "-", timeout_ms=timeout_ms).stdout


class Daemons(WithEtcd):
    def start(self, host, port, *flags, **settings):
        return self.cluster.prepare(*flags, listen=f"{Hosts.address(host)}:{port}",
                                    on=Hosts.on(host), env=PROXIED, **settings).start(waits=False)

    def node(self, host, *flags):
        return self.start(host, 7461, *flags, same_host="off", transport=DEFAULT_TRANSPORT)

    def objdir(self, host, *flags):
        return self.start(host, 7462, *flags, installed=OBJDIR)

    def start_cluster(self):
        """Three directories, and a node beside each of the first two."""
        flags = ("--etcd", self.etcd.setting, "--etcd-prefix", self.prefix)
        addresses = [f"{Hosts.address(host)}:7462" for host in HOSTS]
        directories = {addresses[host]: self.objdir(host, *flags) for host in HOSTS}
        nodes = [self.node(host, "--directory", ",".join(addresses)) for host in HOSTS[:2]]
        for node in nodes:
            wait_until(lambda: can_decide(node))
        return directories, nodes

    def test_another_directory_decides_soon_after_the_leaders_death(self):
        directories, (holder, reader) = self.start_cluster()
        for name in "deleted", "kept":
            put(holder, name)
        directories[self.etcd.leading_directory(self.prefix)].kill()
        killed = time.monotonic()
        self.assertEqual(get(reader, "kept"), "kept")
        wait_until(lambda: call(reader, "rm", "name:deleted").returncode == 0)
        seconds = time.monotonic() - killed
        print("a delete succeeded", seconds, "s after the leader's death")
        self.assertLess(seconds, FAILOVER_S)
        self.assertEqual(get(holder, "deleted", timeout_ms=100), "")

    def test_every_node_tells_of_the_leaders_work_and_of_a_dead_member_of_etcd(self):
        _, (holder, reader) = self.start_cluster()
        put(holder, "counted")
        wait_until(lambda: metric(reader, "directory_objects") == 1)
        for name in "memory_bytes", "requests_total", "busy_seconds_total":
            self.assertGreater(metric(reader, "directory_" + name), 0)
        self.assertRegex(call(reader, "nodes").stdout, r"alive .* \d+\.\d+\.\d+ +this node")
        wait_until(lambda: etcd_findings(reader).startswith("ok"))
        dead = self.etcd_follower()
        self.etcd.kill(dead)
        wait_until(lambda: metric(reader, "etcd_members_down") == 1)
        self.assertIn(f"warning: etcd is down at {self.etcd.urls[dead]};", etcd_findings(reader))

    def test_an_etcd_that_fills_up_is_noticed_before_a_call_fails_with_its_error(self):
        quota = 4 << 20
        etcd = self.enterContext(
            EtcdMembers([0], self.folder, 2679, flags=["--quota-backend-bytes", str(quota)]))
        node = self.node(0, "--etcd", etcd.setting)
        wait_until(lambda: can_decide(node))

        def fill():
            etcd.call("kv/put", {"key": encoded("other"), "value": encoded("x" * 50_000)})
            time.sleep(0.02)  # etcd's size follows its commits
            return int(etcd.call("maintenance/status", {})["dbSize"])
        wait_until(lambda: fill() > 0.81 * quota)
        wait_until(lambda: etcd_findings(node).startswith("warning"))
        self.assertEqual(metric(node, "etcd_quota_bytes"), quota)
        self.assertEqual(metric(node, "etcd_alarms"), 0)
        with self.assertRaises(urllib.error.HTTPError):
            wait_until(lambda: not fill())
        wait_until(lambda: metric(node, "etcd_alarms") == 1)
        self.assertIn("problem", etcd_findings(node))
        self.assertIn("NOSPACE", call(node, "doctor").stdout)
        self.assertEqual(call(node, "restart").returncode, 0)
        wait_until(lambda: "database space exceeded"
                   in call(node, "put", "--name", "any", "-").stderr)

    def test_stale_reads_go_on_and_writes_fail_while_etcd_is_away(self):
        _, (holder, reader) = self.start_cluster()
        for name in "before", "stays":
            put(holder, name)
        reader.configure(stale_reads="allow")
        reader.process.send_signal(signal.SIGHUP)
        self.etcd.kill(*HOSTS[1:])
        wait_until(lambda: not reader.cluster()["has_leader"])
        for name in "before", "stays":
            self.assertEqual(get(reader, name), name)
        refused = call(holder, "put", "--name", "new", "-")
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("etcd", refused.stderr)
        self.etcd.start(*HOSTS[1:])
        wait_until(lambda: call(reader, "rm", "name:before").returncode == 0)
        self.assertEqual(get(holder, "before", timeout_ms=100), "")
        put(reader, "new")

    def test_a_delete_that_a_paused_node_missed_outlives_the_leader(self):
        directories, (holder, reader) = self.start_cluster()
        third = self.node(2, "--directory", ",".join(directories))
        wait_until(lambda: can_decide(third))
        for name in "deleted", "kept":
            put(holder, name)
            self.assertEqual(get(reader, name), name)
        holder.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: call(reader, "rm", "name:deleted").returncode == 0)
        directories[self.etcd.leading_directory(self.prefix)].kill()
        wait_until(lambda: can_decide(reader))
        holder.process.send_signal(signal.SIGCONT)
        wait_until(lambda: can_decide(holder))
        self.assertEqual(get(holder, "kept"), "kept")
        self.assertEqual(get(holder, "deleted", timeout_ms=100), "")

    def test_without_etcd_such_a_delete_outlives_a_restart_of_the_directory(self):
        flags = ("--state-directory", self.enterContext(tempfile.TemporaryDirectory()))
        directory = self.objdir(0, *flags)
        holder, deleter = (self.node(host, "--directory", f"{Hosts.address(0)}:7462")
                           for host in HOSTS[1:])
        wait_until(lambda: can_decide(holder) and can_decide(deleter))
        for name in "deleted", "kept":
            put(holder, name)
            self.assertEqual(get(deleter, name), name)
        holder.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: call(deleter, "rm", "name:deleted").returncode == 0)
        directory.kill()
        self.objdir(0, *flags)
        holder.process.send_signal(signal.SIGCONT)
        wait_until(lambda: can_decide(holder))
        self.assertEqual(get(holder, "kept"), "kept")
        self.assertEqual(get(holder, "deleted", timeout_ms=100), "")

    def test_a_restored_etcd_gets_a_new_identity_and_frees_nothing(self):
        directories, (holder, reader) = self.start_cluster()
        backup = self.back_up()
        self.assertEqual(call(holder, "scope", "create", "models", "--lasting").returncode, 0)
        late = self.node(2, "--directory", ",".join(directories))
        wait_until(lambda: can_decide(late))
        put(late, "kept")
        self.restore(backup)
        directories[self.etcd.leading_directory(self.prefix)].process.terminate()
        identity = self.prefix + "identity"
        wait_until(lambda: self.back_up().get(identity) not in (None, backup[identity]))
        wait_until(lambda: can_decide(holder) and can_decide(late))
        self.assertEqual(get(reader, "kept"), "kept")
        self.assertIn("models", call(reader, "scopes", timeout_ms=10_000).stdout)

    def test_a_directory_with_another_secret_leads_only_after_the_command_that_it_names(self):
        flags = ("--etcd", self.etcd.setting, "--etcd-prefix", self.prefix)
        first = self.objdir(0, *flags)
        wait_until(lambda: self.etcd.leading_directory(self.prefix))
        first.stop()
        secret = self.folder / "secret"
        secret.touch(0o600)
        secret.write_text("of another cluster")
        second = self.objdir(1, *flags, "--secret-file", secret)
        node = self.node(1, "--directory", f"{Hosts.address(1)}:7462", "--secret-file", secret)
        advice = wait_until(lambda: re.search(r"etcd_prefix.*`etcdctl put (\S+) (\w+)`",
                                              " ".join(call(node, "doctor").stdout.split())))
        second.wait_for_log(re.escape(advice[0]))
        self.assertIsNone(self.etcd.leading_directory(self.prefix))
        self.etcd.call("kv/put", {"key": encoded(advice[1]), "value": encoded(advice[2])})
        wait_until(lambda: can_decide(node))

    def test_the_leader_and_no_standby_replaces_the_fingerprint_of_an_accepted_secret(self):
        old, new = self.folder / "old", self.folder / "new"
        for secret in old, new:
            secret.touch(0o600)
            secret.write_text(f"the {secret.name} secret of this test")
        flags = ("--etcd", self.etcd.setting, "--etcd-prefix", self.prefix, "--secret-file")

        def fingerprint_under(host):
            wait_until(lambda: self.etcd.leading_directory(self.prefix)
                       == f"{Hosts.address(host)}:7462")
            return self.etcd.entries(self.prefix)[self.prefix + "fingerprint"]["value"]
        first = self.objdir(0, *flags, old)
        before = fingerprint_under(0)
        second = self.objdir(1, *flags, new, "--accepted-secret-file", old)
        self.objdir(2, *flags, new).wait_for_log("event=etcd_prefix_taken")
        self.assertEqual(fingerprint_under(0), before)
        first.stop()
        self.assertNotEqual(fingerprint_under(1), before)
        second.stop()
        self.assertNotEqual(fingerprint_under(2), before)

    def test_embedded_directories_use_etcd_too(self):
        addresses = [f"{Hosts.address(host)}:7462" for host in HOSTS]
        flags = ("--directory", ",".join(addresses), "--etcd", self.etcd.setting,
                 "--etcd-prefix", self.prefix)
        nodes = {addresses[host]: self.node(host, *flags, "--directory-listen", addresses[host])
                 for host in HOSTS}
        for node in nodes.values():
            wait_until(lambda: can_decide(node))
        stopped = nodes.pop(self.etcd.leading_directory(self.prefix))
        stopped.process.terminate()
        self.assertEqual(stopped.process.wait(60), 0)
        self.assertIn(self.etcd.leading_directory(self.prefix), [None, *nodes])
        for node in nodes.values():
            wait_until(lambda: can_decide(node))

    def test_tls_needs_the_right_certificates(self):
        right, wrong = (Certificate(self.folder, name) for name in ("right", "wrong"))
        etcd = self.enterContext(EtcdMembers([0], self.folder, 2479, right))

        def start(host, trusted, shown):
            return self.objdir(host, "--etcd", etcd.setting, "--etcd-ca-file", trusted.file,
                               "--etcd-cert-file", shown.file, "--etcd-key-file", shown.key)
        for refused in start(1, wrong, right), start(2, right, wrong):
            refused.wait_for_log("etcd_cert_file")
        self.assertIsNone(etcd.leading_directory())
        admitted = start(0, right, right)
        self.assertEqual(wait_until(etcd.leading_directory), f"{Hosts.address(0)}:7462")
        self.assertEqual(admitted.stop(), 0)
        self.assertIsNone(etcd.leading_directory())

    def test_objdir_does_not_start_without_its_files(self):
        for flags in (("--state-directory", "/no/such"),
                      ("--etcd", f"https://{Hosts.address(0)}:2379", "--etcd-ca-file", "/no/such")):
            refused = self.objdir(0, *flags)
            self.assertEqual(refused.process.wait(60), 1)
            self.assertIn("/no/such", refused.log())


if __name__ == "__main__":
    enter_namespaces()
    Hosts(len(HOSTS))
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[2:]])
