#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Two hosts form a cluster despite Docker's bridge, a second network, and MPI's UCX variables.
Their ports follow `listen`, `port_range` and `allowed_networks`.

The hosts are network namespaces of this test. With NEWER_UCX, the lib folder of another UCX, the
test instead mixes that UCX with the system's; ci/tiers/36-ucx does so.
Usage: site_network_test.py [NEWER_UCX]
"""
import json
import os
import pathlib
import subprocess
import sys
import unittest

from support import OBJD, OBJDIR, TRANSPORT, Cluster, ClusterCase, wait_until

NEWER_UCX = sys.argv[1] if len(sys.argv) > 1 else None
SKIPPED = 77

# Host N has 10.1.0.N on eth0 and 10.2.0.N on the bridge br0. Where the kernel has no bridges, br0
# is a plain interface. Docker's networks have the same addresses on both hosts; there are eight,
# because the order in which UCX sees interfaces is random.
NETWORK = """set -e
mount -t tmpfs none /run
ip netns add host1
ip netns add host2
ip link add eth0 netns host1 type veth peer name eth0 netns host2
ip link add eth1 netns host1 type veth peer name eth1 netns host2
for n in 1 2; do
  ip="ip -n host$n"
  if $ip link add br0 type bridge; then
    $ip link set eth1 master br0 up
  else
    $ip link set eth1 name br0
  fi
  $ip address add 10.1.0.$n/24 dev eth0
  $ip address add 10.2.0.$n/24 dev br0
  $ip address add fd00:1::$n/64 dev eth0 nodad
  $ip address add fd00:2::$n/64 dev br0 nodad
  for device in lo eth0 br0; do $ip link set $device up; done
  for i in 0 1 2 3 4 5 6 7; do
    $ip link add docker$i up type veth peer name container$i
    $ip link set container$i up
    $ip address add 172.2$i.0.1/16 dev docker$i
  done
done"""


def make_hosts():
    subprocess.run(NETWORK, shell=True, check=True)
    # UCX leaves out an interface until the kernel reports its carrier.
    for host in ("host1", "host2"):
        show = ["ip", "-n", host, "-json", "link"]
        wait_until(lambda show=show: all(link["operstate"] in ("UP", "UNKNOWN")
                                         for link in json.loads(subprocess.check_output(show))))


def events(daemon, name):
    """The log lines of this event, as one text."""
    return "".join(line for line in daemon.log().splitlines() if f"event={name} " in line)


class Hosts(ClusterCase):
    def start(self, host, command, variables):
        """Returns when the daemon has logged that it is ready, or has ended."""
        program, *flags = command
        if program == OBJD:
            flags += ["--object-store-memory", "32M", "--same-host", "off",
                      "--transport", TRANSPORT]
        on = ["ip", "netns", "exec", f"host{host}", "setpriv", "--bounding-set=-net_admin"]
        daemon = self.cluster.prepare(*flags, installed=program, on=on, env=variables)
        daemon.start(waits=False)
        wait_until(lambda: daemon.has_ended() or events(daemon, "ready"))
        return daemon

    def node(self, host, address, *flags, **variables):
        return self.start(host, [OBJD, "--listen", f"{address}:7461", *flags], variables)

    def expect_read(self, holder, reader):
        for size in (1 << 10, 3 << 20):
            data = os.urandom(size)
            object_id = holder.run("put", "-", data=data).decode().strip()
            got = reader.call("get", "--timeout", "10000", object_id, "-", text=False)
            self.assertTrue(got.returncode == 0 and got.stdout == data, got.stderr)

    def expect_cluster(self, first, second):
        self.expect_read(first, second)
        self.expect_read(second, first)


class SystemUcx(Hosts):
    def test_listen_alone_is_enough_beside_docker(self):
        self.expect_cluster(self.node(1, "10.1.0.1"),
                            self.node(2, "10.1.0.2", "--directory", "10.1.0.1:7462"))

    def test_the_directory_may_listen_everywhere_and_be_on_another_network(self):
        self.start(1, [OBJDIR, "--listen", "0.0.0.0:7710"], {"UCX_NET_DEVICES": "mlx5_9:1"})
        flags = ("--directory", "10.2.0.1:7710")
        self.expect_cluster(*(self.node(n, f"10.1.0.{n}", *flags) for n in (1, 2)))

    def test_a_node_on_loopback_reads_from_another_host(self):
        self.expect_read(self.node(1, "10.1.0.1"),
                         self.node(2, "127.0.0.1", "--directory", "10.1.0.1:7462"))

    def test_variables_that_cannot_work_are_ignored_and_others_stay(self):
        broken = {"UCX_TLS": "rc,sm,self", "UCX_NET_DEVICES": "mlx5_9:1", "UCX_UNIFIED_MODE": "y",
                  "UCX_RNDV_THRESH": "no size", "UCX_TCP_SNDBUF": "no size",
                  "UCX_CM_USE_ALL_DEVICES": "y"}
        second = self.node(2, "10.1.0.2", "--directory", "10.1.0.1:7462", **broken,
                           UCX_TCP_RCVBUF="1m")
        self.expect_cluster(self.node(1, "10.1.0.1"), second)
        for name in broken:
            self.assertIn(name, events(second, "ucx_variable_ignored"))
        self.assertNotIn("UCX_TCP_RCVBUF", events(second, "ucx_variable_ignored"))


# Prints those of the arguments HOST:PORT that begin a handshake with the first argument.
KNOCK = """import contextlib, socket, sys
for each in sys.argv[2:]:
    host, _, port = each.rpartition(":")
    dialler = socket.create_connection((host.strip("[]"), port), 20, (sys.argv[1], 0))
    with dialler, contextlib.suppress(ConnectionError):
        dialler.sendall(b"OBJGATE1")
        if dialler.recv(40).startswith(b"objgate" + bytes(1)):
            print(each)"""


def output_on(host, *command):
    return subprocess.check_output(["ip", "netns", "exec", f"host{host}", *command], text=True)


def listening(host):
    return {line.split()[3] for line in output_on(host, "ss", "-Hltn").splitlines()}


def ports_of(addresses):
    return {int(each.rpartition(":")[2]) for each in addresses}


class Ports(Hosts):
    def daemon(self, host, program, **settings):
        flags = [f"--{key.replace('_', '-')}={value}" for key, value in settings.items()]
        variables = {"LD_LIBRARY_PATH": NEWER_UCX} if NEWER_UCX else {}
        return self.start(host, [program, *flags], variables)

    def test_hosts_share_their_settings_and_listen_only_in_the_range(self):
        # Some container networks give many interfaces one address.
        for device in ("container0", "container1"):
            output_on(1, "ip", "address", "add", "10.9.9.9/32", "dev", device)
        shared = {"listen": "10.1.0.0/24:7475", "directory": "10.1.0.2:7462",
                  "directory_listen": "eth0:7462", "port_range": "7462-7476"}
        nodes = [self.daemon(host, OBJD, **shared) for host in (1, 2)]
        self.expect_cluster(*nodes)
        self.assertEqual(ports_of(listening(1)), {7474, 7475, 7476})
        self.assertEqual(ports_of(listening(2)), {7462, 7473, 7474, 7475, 7476})
        self.assertIn("10.1.0.2:7462", listening(2))

    def add_addresses(self, *lines):
        for host in (1, 2):
            for line in lines:
                words = line.format(host).split()
                output_on(host, "ip", "address", "add", *words)
                self.cluster.callback(output_on, host, "ip", "address", "del", *words)

    def test_nodes_join_on_a_further_address_and_listen_nowhere_else(self):
        for listen, address in (("10.3.0.0/24", "10.3.0.{}/24 dev eth0"),
                                ("eth0", "10.3.0.{}/24 dev eth0"),
                                ("10.3.0.0/24", "10.3.0.{}/24 dev eth0 label eth0:1"),
                                ("10.1.0.96/28", "10.1.0.10{}/24 dev eth0"),
                                ("10.1.0.96/28", "10.1.0.10{}/24 dev br0"),
                                ("10.1.0.96/28", "10.1.0.10{}/32 dev lo")):
            with self.subTest(address), Cluster() as self.cluster:
                self.add_addresses("169.254.7.{}/16 dev eth0 scope link", address)
                own = address.partition("/")[0].format
                self.expect_cluster(*(
                    self.daemon(host, OBJD, listen=f"{listen}:7461", directory=f"{own(1)}:7462",
                                directory_listen=f"{listen}:7462",
                                allowed_networks=f"{own(1)},{own(2)}") for host in (1, 2)))
                self.assertEqual({each.partition(":")[0] for each in listening(2)}, {own(2)})

    def test_both_sides_and_doctor_say_why_a_node_cannot_join(self):
        self.add_addresses("10.3.0.{}/24 dev eth0")
        for setting, rules in (("allowed_networks", {"allowed_networks": "10.3.0.1"}),
                               ("`listen`", {}), ("net_devices", {"net_devices": "br0"})):
            with self.subTest(setting), Cluster() as self.cluster:
                directory = self.daemon(1, OBJDIR, listen="0.0.0.0:7710", **rules)
                node = self.daemon(2, OBJD, listen="10.3.0.2:7461", directory="10.3.0.1:7710")
                node.wait_for_log("event=dial_refused ")
                directory.wait_for_log("event=peer_refused ")
                for said in (events(node, "dial_refused"), events(directory, "peer_refused"),
                             node.call("doctor").stdout):
                    self.assertRegex(said, f"(?s)10.3.0.2.*{setting}")

    def test_a_directory_without_a_route_to_listen_is_named(self):
        output_on(2, "ip", "address", "add", "10.4.0.2/24", "dev", "eth0")
        self.cluster.callback(output_on, 2, "ip", "address", "del", "10.4.0.2/24", "dev", "eth0")
        self.daemon(1, OBJDIR, listen="10.1.0.1:7710")
        node = self.daemon(2, OBJD, listen="10.4.0.2:7461", directory="10.1.0.1:7710")
        wait_until(lambda: "route_from=10.1.0.2" in events(node, "dial_off_route"))
        self.assertIn("no route back", node.call("doctor").stdout)

    def test_many_interfaces_abort_no_start(self):
        for number in range(65):
            output_on(1, "sh", "-ec", f"""ip link add a{number} up group 7 type veth peer b{number}
                ip link set b{number} up; ip address add 10.8.{number}.1/32 dev a{number}
                ip address add 10.8.{number}.2/32 dev b{number}""")
        self.cluster.callback(output_on, 1, "ip", "link", "del", "group", "7")
        wait_until(lambda: output_on(1, "ip", "link").count("state UP") > 145)
        self.expect_cluster(self.daemon(1, OBJD, listen="eth0:7461"),
                            self.daemon(2, OBJD, listen="eth0:7461", directory="10.1.0.1:7462"))
        everywhere = self.daemon(1, OBJDIR, listen="0.0.0.0:7710")
        self.assertIn("net_devices", events(everywhere, "start_failed"))

    def test_restarts_do_not_use_the_range_up(self):
        first = self.daemon(1, OBJD, listen="eth0:0", port_range="7500-7509")
        directory = first.cluster()["directory"]
        second = self.daemon(2, OBJD, listen="eth0:0", directory=directory)
        for _ in range(4):
            self.expect_cluster(first, second)
            self.assertEqual(ports_of(listening(1)), set(range(7505, 7510)))
            first.run("restart")

    def test_other_networks_reach_no_port(self):
        for own, allowed, other in (("10.1.0.{}", "10.8.0.0/13,10.1.0.0/30", "10.2.0.2"),
                                    ("[fd00:1::{}]", "fd00:9::/64,fd00:1::/126", "fd00:2::2")):
            with self.subTest(allowed), Cluster() as self.cluster:
                rules = {"allowed_networks": allowed}
                self.daemon(1, OBJDIR, listen=own.format(1) + ":7710", **rules)
                self.expect_cluster(*(self.daemon(host, OBJD, listen=own.format(host) + ":7461",
                                                  directory=own.format(1) + ":7710", **rules)
                                      for host in (1, 2)))
                ports = {each for each in listening(1) if each.startswith(own.format(1))}
                self.assertEqual(len(ports), 5)
                for source, wanted in ((own.format(2).strip("[]"), ports), (other, set())):
                    reached = output_on(2, sys.executable, "-c", KNOCK, source, *ports)
                    self.assertEqual(set(reached.split()), wanted)

    def test_bad_settings_are_refused_by_name(self):
        self.daemon(1, OBJDIR, listen="eth0:7710", port_range="7710-7711")
        for key, value in (("port_range", "7710-7711"), ("port_range", "7470-7469"),
                           ("port_range", "7470"), ("listen", "eth9:7461"),
                           ("listen", "10.7.0.0/16:7461"), ("listen", "10.1.0.0/33:7461"),
                           ("listen", "container7:7461"), ("allowed_networks", "10.1.0/24"),
                           ("allowed_networks", "10.2.0.0/24")):
            for program in (OBJD, OBJDIR):
                settings = {"listen": "eth0:7461", "directory": "10.1.0.1:7710", key: value}
                if program == OBJDIR:
                    del settings["directory"]
                refused = self.daemon(1, program, start_wait_s=0, **settings)
                self.assertIn(refused.process.wait(20), (1, 2))
                last_line = refused.log().splitlines()[-1]
                self.assertRegex(last_line, f"^objd(ir)?: {key}")


class NewerUcx(Hosts):
    def expect_versions_connect(self, network, first_is_newer, second_is_newer):
        newer = {"LD_LIBRARY_PATH": NEWER_UCX}
        first = self.node(1, f"{network}.1", **(newer if first_is_newer else {}))
        second = self.node(2, f"{network}.2", "--directory", f"{network}.1:7462",
                           **(newer if second_is_newer else {}))
        for node, is_newer in ((first, first_is_newer), (second, second_is_newer)):
            maps = pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
            self.assertEqual(os.path.realpath(NEWER_UCX) in maps, is_newer)
        self.expect_cluster(first, second)

    def test_a_newer_node_joins(self):
        self.expect_versions_connect("10.1.0", False, True)

    def test_a_node_joins_a_newer_directory(self):
        self.expect_versions_connect("10.1.0", True, False)

    def test_newer_nodes_listen_on_a_bridge(self):
        self.expect_versions_connect("10.2.0", True, True)


if __name__ == "__main__":
    UNSHARE = ["unshare", "--net", "--mount"]
    if "OBJ_TEST_IS_UNSHARED" not in os.environ:
        if subprocess.run([*UNSHARE, "true"], check=False, capture_output=True).returncode != 0:
            print("needs CAP_SYS_ADMIN, to make network namespaces")
            sys.exit(SKIPPED)
        os.execvpe("unshare", [*UNSHARE, sys.executable, *sys.argv],
                   {**os.environ, "OBJ_TEST_IS_UNSHARED": "1"})
    make_hosts()
    unittest.main(argv=[sys.argv[0], "NewerUcx" if NEWER_UCX else "SystemUcx", "Ports"],
                  buffer=True)
