#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`objctl doctor --peer` on real daemons: it measures a good path and explains each broken one.

Firewall runs in a network namespace of its own, where routing rules drop packets.
Usage: doctor_peer_test.py Loopback|Firewall
"""
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

from support import ClusterCase, wait_until

CASES = sys.argv[1]
SKIPPED = 77
PORT_RANGE = pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range")  # of the network namespace


def joined(node):
    wait_until(lambda: node.cluster()["directory_connected"])
    return node


def open_files(node):
    return len(os.listdir(f"/proc/{node.process.pid}/fd"))


class Case(ClusterCase):
    def start(self, *flags, listen="127.0.0.1:0", **variables):
        node = self.cluster.prepare(*flags, object_store_memory="2M", objects_max=100,
                                    warm_connections=0, listen=listen, env=variables).start()
        cluster = node.status().get("cluster", {})
        node.id, node.address, node.directory = map(cluster.get, ("node", "address", "directory"))
        return node

    def doctor(self, node, peer, exit_code):
        """The findings, by check."""
        done = node.call("doctor", "--json", "--peer", str(peer))
        print(done.stdout)
        self.assertEqual(done.returncode, exit_code)
        return {finding["check"]: finding for finding in map(json.loads, done.stdout.splitlines())}

    def expect_problem(self, node, peer, check, says, mend):
        finding = self.doctor(node, peer, 1)[check]
        self.assertEqual(finding["verdict"], "problem")
        self.assertIn(says, finding["says"])
        self.assertIn(mend, finding["mend"])


class Loopback(Case):
    def node(self, *flags):
        return joined(self.start("--transport", "ucx", *flags))

    def test_measures_the_path_to_an_empty_member_by_any_of_its_names(self):
        first = self.node()
        second = self.node("--directory", first.directory)
        for name in (second.id, second.address, "localhost"):
            found = self.doctor(first, name, 0)
            self.assertEqual({finding["verdict"] for finding in found.values()}, {"ok"})
            self.assertIn(str(second.id), found["connect"]["says"])
            self.assertEqual(found["messages"]["port"], second.address)
            self.assertGreater(found["messages"]["latency_ns"], 0)
            self.assertEqual(found["read"]["transport"], "tcp")
            self.assertGreater(found["read"]["bytes_per_s"], 0)
        self.assertRegex(second.call("doctor", "--peer", first.address).stdout, r"tcp .*B/s")

    def test_leaves_nothing_on_full_nodes_of_two_clusters(self):
        nodes = [joined(self.start()) for _ in range(2)]
        for node in nodes:
            self.assertEqual(node.call("put", "-", data="x" * 2_000_000).returncode, 0)
        ledgers = [node.status()["ledger"] for node in nodes]
        descriptors = [open_files(node) for node in nodes]
        descriptors[1] += 2  # of the thread that serves direct connections, which stays
        found = self.doctor(nodes[0], nodes[1].address, 0)
        self.assertIn("shared memory", found["transport"]["says"])
        self.assertIn(f"directory = {nodes[0].directory}", found["membership"]["mend"])
        self.assertEqual([node.status()["ledger"] for node in nodes], ledgers)
        wait_until(lambda: all(open_files(node) <= n for node, n in zip(nodes, descriptors)))
        self.assertEqual(nodes[0].status()["cluster"]["same_host"]["neighbours"], 0)

    def test_keeps_the_connections_that_gets_use(self):
        first = joined(self.start())
        second = joined(self.start("--directory", first.directory))
        for text in ("before", "after"):
            object_id = second.call("put", "-", data=text).stdout.strip()
            self.assertEqual(first.call("get", "--timeout", "20000", object_id, "-").stdout, text)
            self.doctor(first, second.id, 0)
            self.assertEqual(first.status()["cluster"]["same_host"]["neighbours"], 1)

    def test_names_the_setting_that_keeps_nodes_apart(self):
        node = self.node("--node-id", "7")
        secret = self.enterContext(tempfile.NamedTemporaryFile("w"))
        print("the secret of another cluster", file=secret, flush=True)
        self.expect_problem(node, self.node("--secret-file", secret.name).address, "connect",
                            "another secret", "secret_file")
        twin = self.node("--node-id", "7")
        self.expect_problem(node, twin.address, "connect", "same id", "node_id")
        self.expect_problem(node, node.directory, "connect", "is a directory", "listen")
        self.expect_problem(node, 8, "peer", "no node 8", "objctl nodes")
        alone = self.start(listen=None)
        self.expect_problem(alone, node.address, "listen", "no listen", "listen =")
        self.assertEqual(self.doctor(node, 7, 0)["connect"]["verdict"], "warning")

    def test_tells_a_closed_port_from_another_server(self):
        node = self.node()
        server = self.enterContext(socket.socket())
        server.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{server.getsockname()[1]}"
        self.expect_problem(node, address, "connect", "refused", f"listen = {address}")
        # UCX would abort on this greeting.
        server.listen()
        greeter = threading.Thread(
            target=lambda: self.enterContext(server.accept()[0]).send(bytes(64)), daemon=True)
        greeter.start()
        self.expect_problem(node, address, "connect", "is not objd", "listen")
        greeter.join()

    def test_gives_up_on_a_stopped_peer_and_reaches_it_afterwards(self):
        first, second = self.node(), self.node()
        second.process.send_signal(signal.SIGSTOP)
        self.expect_problem(first, second.address, "connect", "stopped", "objctl status")
        second.process.send_signal(signal.SIGCONT)
        self.doctor(first, second.address, 0)

    def test_works_while_the_directory_is_down(self):
        first = self.node()
        second, third = (self.node("--directory", first.directory) for _ in range(2))
        first.process.kill()
        wait_until(lambda: not second.status()["cluster"]["directory_connected"])
        found = self.doctor(second, third.address, 1)
        self.assertEqual(found["read"]["verdict"], "ok")
        self.assertEqual(found["directory"]["verdict"], "problem")


class Firewall(Case):
    """Each node listens on 7461 or 7471, and UCX's data ports lie in 7500 to 7599."""

    def setUp(self):
        PORT_RANGE.write_text("40000 49999")
        self.first, self.second = (
            joined(self.start("--transport", "ucx", listen=f"127.0.0.1:{port}",
                              UCX_TCP_PORT_RANGE="7500-7599")) for port in (7461, 7471))

    def drop(self, *ports):
        """Drops the answers from these ports, so that connecting to them times out."""
        rule = ["priority", "1", "ipproto", "tcp", "sport", *ports, "blackhole"]
        subprocess.run(["ip", "rule", "add", *rule], check=True)
        self.addCleanup(subprocess.run, ["ip", "rule", "delete", *rule], check=True)

    def test_the_listen_port_is_filtered(self):
        self.drop("7471")
        self.expect_problem(self.first, self.second.address, "connect", "firewall", "port 7471")

    def test_the_data_port_of_ucx_is_filtered_and_both_nodes_go_on(self):
        # Only new connections come from these ports, so the nodes keep their directories.
        self.drop("7500-7599", "dport", "50000-59999")
        PORT_RANGE.write_text("50000 59999")
        self.expect_problem(self.first, self.second.address, "connect", "data port", "allow TCP")
        for node in (self.first, self.second):
            self.assertEqual(node.call("status").returncode, 0)

    def test_a_node_that_cannot_join_through_a_filtered_data_port_names_the_firewall(self):
        self.drop("7500-7599", "dport", "50000-59999")
        PORT_RANGE.write_text("50000 59999")
        late = self.start("--directory", self.first.directory, UCX_TCP_PORT_RANGE="7500-7599")
        wait_until(lambda: late.status()["cluster"]["directory_trouble"])
        self.assertIn("close UCX's data ports", late.call("doctor").stdout)

    def test_the_stream_port_is_filtered(self):
        stream = self.doctor(self.first, self.second.address, 0)["read"]["port"]
        self.drop(stream.split(":")[1])
        self.expect_problem(self.first, self.second.address, "read", f"{stream} is blocked",
                            "allow TCP")


# The rules must go before the table of local addresses.
NAMESPACE = """ip link set lo up && ip rule add priority 2 lookup local &&
ip rule delete priority 0 && exec "$@" """

if __name__ == "__main__":
    if CASES.startswith("Firewall") and "OBJ_TEST_IS_UNSHARED" not in os.environ:
        UNSHARE = ["unshare", "--net"]
        if subprocess.run([*UNSHARE, "true"], check=False, capture_output=True).returncode != 0:
            print("needs CAP_SYS_ADMIN, to make a network namespace")
            sys.exit(SKIPPED)
        os.execvpe("unshare", [*UNSHARE, "sh", "-c", NAMESPACE, "sh", sys.executable, *sys.argv],
                   {**os.environ, "OBJ_TEST_IS_UNSHARED": "1"})
    unittest.main(argv=[sys.argv[0], CASES], buffer=True)
