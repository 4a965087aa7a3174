#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The commands of the administrator's guide: a cluster's growth, new secrets, and encryption.

Each machine is a network namespace, with a folder in place of /etc and /var. Stand-ins for apt-get,
scp and systemctl do what the packages would. The tier "debs" has the real packages.
Usage: admin_guide_test.py OBJD OBJCTL TEST...
"""
import contextlib
import itertools
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from etcd_members import SKIPPED, Hosts, enter_namespaces
from support import WaitedInVain, content, load, wait_until

OBJD, OBJCTL = (os.path.abspath(path) for path in sys.argv[1:3])
ROOT = pathlib.Path(__file__).resolve().parents[2]
PROMPTS = {"one": [0], "two": [1], "three": [2], "both": [0, 1], "all": [0, 1, 2]}
# A person types more slowly than daemons connect, so these are repeated until they succeed.
PATIENT = ("objctl nodes", "objctl get", "etcdctl")
SO_RCVBUFFORCE, ETH_P_ALL, ETH_P_IP = 33, 3, 0x800


class Machine:
    def __init__(self, case, host):
        self.case, self.host = case, host
        self.root = case.folder / Hosts.address(host)
        self.services = {}
        self.assignments = ""
        self.printed = ""
        self.in_use = threading.Lock()  # by a client, or by a stop
        for folder in "etc/objd", "etc/default", "etc/wireguard", "var/lib/objd", "usr/bin":
            (self.root / folder).mkdir(parents=True)
        (self.root / "usr/bin/objd").write_bytes(bytes(range(256)) * 400)
        (self.root / "usr/bin/objctl").symlink_to(OBJCTL)
        packaged = (ROOT / "debian/config/objd.conf").read_text()
        (self.root / "etc/objd/objd.conf").write_text(self.localised(packaged))
        (self.root / "etc/objd/secret").touch(0o600)
        (self.root / "etc/objd/secret").write_text(os.urandom(32).hex())
        self.environment = {**os.environ, "OBJD_SOCKET": f"{self.root}/objd.sock",
                            "STATE_DIRECTORY": f"{self.root}/var/lib/objd",
                            "PATH": f"{self.root}/usr/bin:{os.environ['PATH']}"}

    def localised(self, text):
        text = re.sub(r"(?<!:)/(etc|var|usr)/", rf"{self.root}/\1/", text)
        return text.replace("10.0.0.", "10.78.0.")

    def type(self, command):
        if command.startswith("apt-get"):
            if "etcd-server" in command:
                self.start("etcd")
        elif command.startswith(("adduser", "chown")):
            pass  # all services run as the test's user
        elif command.startswith("systemctl"):
            _, verb, *_, service = command.split()
            with self.in_use:
                if verb in ("disable", "stop", "restart") and service in self.services:
                    self.stop(service)
                if verb in ("enable", "start", "restart"):
                    self.start(service)
        elif re.fullmatch(r"(export )?(\w+=\S+ ?)+", command):
            self.assignments += self.localised(command) + "\n"
        elif command.startswith(PATIENT):
            try:
                wait_until(lambda: self.run(command) == 0)
            except WaitedInVain:
                self.case.fail(f"{command}: {self.printed}")
        else:
            self.case.assertEqual(self.run(command), 0, self.printed)

    def run(self, command):
        # The source of a copy lies in another machine's folder, and so do the paths in it.
        line = re.sub(r"\bscp (\S+):(\S+) ",
                      rf"sed 's|{self.case.folder}/\1|{self.root}|' {self.case.folder}/\1\2 > ",
                      self.localised(command))
        done = subprocess.run([*Hosts.on(self.host), "bash", "-ec", self.assignments + line],
                              cwd=self.root, env=self.environment, text=True, timeout=120,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.printed = done.stdout
        return done.returncode

    def objctl(self, *words, data=None):
        """For a client beside the administrator. Returns what it has printed."""
        done = subprocess.run([OBJCTL, "--timeout", "60000", *words], input=data, timeout=120,
                              env=self.environment, capture_output=True, check=False)
        self.case.assertEqual(done.returncode, 0, (self.host, words, done.stderr))
        return done.stdout

    def start(self, service):
        if service == "wg-quick@wg0":
            self.type("wg-quick up /etc/wireguard/wg0.conf")
            return
        # The test wants a smaller arena than the guide, and may run on a full disk.
        command = [OBJD, "--config", self.root / "etc/objd/objd.conf", "--log-level", "warn",
                   "--object-store-memory", "16M", "--objects-max", "1024", "--same-host", "off",
                   "--local-fs-capacity-threshold", "1"]
        if "OBJ_TEST_TRANSPORT" in os.environ:
            command += ["--transport", os.environ["OBJ_TEST_TRANSPORT"]]
        environment = self.environment
        if service == "etcd":
            command = ["etcd", "--data-dir", f"/run/etcd{self.host}", "--logger", "zap",
                       "--log-outputs", self.root / "etcd.log"]
            lines = (self.root / "etc/default/etcd").read_text().splitlines()
            environment = {**environment, **dict(line.split("=", 1) for line in lines)}
        process = self.services[service] = self.case.enterContext(
            subprocess.Popen([*Hosts.on(self.host), *command], env=environment))
        self.case.addCleanup(process.kill)
        if service == "objd":
            wait_until(lambda: process.poll() is not None or self.run("objctl status") == 0)
            self.case.assertIsNone(process.poll())

    def stop(self, service):
        process = self.services.pop(service)
        process.terminate()
        process.wait(120)

    def cluster_findings(self):
        """The verdicts of doctor about the cluster, without those about this machine's kernel."""
        self.run("objctl doctor --json")
        findings = map(json.loads, self.printed.splitlines())
        return {(each["check"], each["verdict"]) for each in findings
                if each["check"] in ("listen", "directory", "leader", "etcd", "nodes", "withheld")}


class GuideCase(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.machines = [Machine(self, host) for host in range(3)]

    def follow(self, heading, edit=lambda command: command):
        guide = (ROOT / "docs/guide/admin.md").read_text()
        section = guide.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        commands = re.findall(r"^    (\w+)# (.*)", section, re.MULTILINE)
        self.assertTrue(commands)
        printed = ""
        for prompt, command in commands:
            for machine in (self.machines[host] for host in PROMPTS[prompt]):
                machine.type(edit(command))
                printed += machine.printed
        return printed

    def wait_until_healthy(self, machines):
        healthy = {(check, "ok") for check in ("listen", "directory", "leader", "etcd")}

        def reaches_all(machine):
            machine.run("objctl status --json")
            directories = json.loads(machine.printed)["cluster"]["directories"]
            return [each["connected"] for each in directories] == [True] * len(machines)

        for machine in machines:
            wait_until(lambda machine=machine: machine.cluster_findings() == healthy
                       and reaches_all(machine))

    def change_secret_under_readers(self):
        """Once by objctl restart, and once by stops and starts."""
        kept = {f"kept/{each.host}/{copies}": (each, copies)
                for each in self.machines for copies in "12"}
        for name, (machine, copies) in kept.items():
            machine.objctl("put", "-", "--name", name, "--replicas", copies, data=content(name))
        pairs = itertools.cycle(itertools.permutations(self.machines, 2))

        # A new object each time, since only the first get of a node reads from another.
        def exchange(number):
            writer, reader = next(pairs)
            with contextlib.ExitStack() as held:
                for machine in writer, reader:
                    if not machine.in_use.acquire(blocking=False):
                        return
                    held.callback(machine.in_use.release)
                data = content(number, 20_000)
                ticket = writer.objctl("put", "-", data=data).decode().strip()
                self.assertEqual(reader.objctl("get", ticket, "-"), data)
                exchanged.append(number)

        secret = self.machines[2].root / "etc/objd/secret"
        for restart in "objctl restart", "systemctl restart objd":
            before, exchanged = secret.read_text(), []
            with load(lambda number: (exchange(number), time.sleep(0.05))):
                self.follow("Change the secret",
                            lambda command: command.replace("objctl restart", restart))
            self.assertNotEqual(secret.read_text(), before)
            self.assertTrue(exchanged)
        for machine in self.machines:
            status = json.loads(machine.objctl("status", "--json"))
            self.assertEqual(status["config"]["accepted_secret_file"]["value"], "")
            self.assertEqual(status["cluster"]["outdated_secrets"], [])
            for name in kept:
                self.assertEqual(machine.objctl("get", f"name:{name}", "-"), content(name))
        self.machines[2].objctl("rm", "name:kept/0/2")


class OneDirectory(GuideCase):
    def test_the_secret_changes_under_readers(self):
        self.follow("Form a cluster")
        for command in ("scp 10.0.0.1:/etc/objd/secret /etc/objd/secret",
                        "scp 10.0.0.1:/etc/objd/objd.conf /etc/objd/objd.conf",
                        "systemctl start objd", "objctl nodes"):
            self.machines[2].type(command)
        self.change_secret_under_readers()


class Encryption(GuideCase):
    def test_only_wireguard_crosses_the_network(self):
        self.follow("Form a cluster", lambda command:
                    command if command.startswith(("scp", "printf")) else "apt-get")
        self.follow("Encrypt the network")
        one, two, _ = self.machines
        wire = self.enterContext(socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM))
        wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        wire.bind(("p1", ETH_P_ALL))
        data = content("secret")
        one.objctl("put", "-", "--name", "secret", data=data)
        self.assertEqual(two.objctl("get", "name:secret", "-"), data)
        carried_bytes = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                packet, (_, kind, *_) = wire.recvfrom(1 << 17, socket.MSG_DONTWAIT)
                if kind == ETH_P_IP:
                    self.assertEqual((packet[9], int.from_bytes(packet[22:24], "big")),
                                     (socket.IPPROTO_UDP, 51820))
                    carried_bytes += len(packet)
        self.assertGreater(carried_bytes, len(data))

        self.assertIsNone(json.loads(two.objctl("status", "--json"))["cluster"]["bypassed_tunnel"])
        for command in "sed -i '/^transport = /d' /etc/objd/objd.conf", "systemctl restart objd":
            two.type(command)
        self.assertEqual(json.loads(two.objctl("status", "--json"))["cluster"]["bypassed_tunnel"],
                         "wg0")


class Guide(GuideCase):
    def assert_etcd_demands_a_certificate(self):
        one = self.machines[0]
        for port in 2379, 2380:
            ask = ("curl -sS --http1.1 --noproxy '*' --cacert /etc/objd/etcd-ca.pem "
                   f"https://10.0.0.2:{port}/version")
            one.type(f"{ask} --cert /etc/objd/etcd.pem --key /etc/objd/etcd.key")
            self.assertNotEqual(one.run(ask), 0, one.printed)

    def test_from_two_nodes_to_three_directories_and_back(self):
        self.follow("Form a cluster")
        self.follow("Close the ports")
        self.follow("Check it")
        self.follow("Three directories with etcd")
        self.wait_until_healthy(self.machines)
        self.assert_etcd_demands_a_certificate()
        self.assertEqual((self.machines[2].root / "copy").read_bytes(),
                         (self.machines[0].root / "usr/bin/objd").read_bytes())
        self.change_secret_under_readers()
        self.wait_until_healthy(self.machines)

        printed = self.follow("Retire a directory's machine")
        self.assertIn("one of the cluster's directories", printed)
        self.wait_until_healthy(self.machines[:2])
        self.machines[1].type("objctl rm name:first")


if __name__ == "__main__":
    if "Encryption" in sys.argv and os.environ.get("OBJ_RXE_GUEST") != "qemu":
        print("needs WireGuard and an RDMA device: run it with ci/rxe/run --qemu")
        sys.exit(SKIPPED)
    enter_namespaces(needs_etcd="Guide" in sys.argv)
    Hosts(3)
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
