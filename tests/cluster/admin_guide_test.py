#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The commands of the administrator's guide, from two nodes to three directories and back.

Each machine is a network namespace, with a folder in place of /etc and /var. Stand-ins for apt-get,
scp and systemctl do what the packages would. The tier "debs" has the real packages.
Usage: admin_guide_test.py OBJD OBJCTL
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from etcd_members import Hosts, enter_namespaces
from support import WaitedInVain, wait_until

OBJD, OBJCTL = (os.path.abspath(path) for path in sys.argv[1:])
ROOT = pathlib.Path(__file__).resolve().parents[2]
PROMPTS = {"one": [0], "two": [1], "three": [2], "both": [0, 1], "all": [0, 1, 2]}
# A person types more slowly than daemons connect, so these are repeated until they succeed.
PATIENT = ("objctl nodes", "objctl get", "etcdctl")


class Machine:
    def __init__(self, case, host):
        self.case, self.host = case, host
        self.root = case.folder / Hosts.address(host)
        self.services = {}
        self.assignments = ""
        self.printed = ""
        for folder in "etc/objd", "etc/default", "var/lib/objd", "usr/bin":
            (self.root / folder).mkdir(parents=True)
        (self.root / "usr/bin/objd").write_bytes(bytes(range(256)) * 400)
        (self.root / "usr/bin/objctl").symlink_to(OBJCTL)
        packaged = (ROOT / "debian/config/objd.conf").read_text()
        (self.root / "etc/objd/objd.conf").write_text(self.localised(packaged))
        (self.root / "etc/objd/secret").touch(0o600)
        (self.root / "etc/objd/secret").write_text(os.urandom(32).hex())
        self.environment = {**os.environ, "OBJD_SOCKET": f"{self.root}/objd.sock",
                            "PATH": f"{self.root}/usr/bin:{os.environ['PATH']}"}

    def localised(self, text):
        text = re.sub(r"(?<!:)/(etc|var|usr)/", rf"{self.root}/\1/", text)
        return text.replace("10.0.0.", "10.78.0.")

    def type(self, command):
        if command.startswith("apt-get"):
            if "etcd-server" in command:
                self.start("etcd")
        elif command.startswith("systemctl"):
            _, verb, *_, service = command.split()
            {"enable": self.start, "disable": self.stop, "stop": self.stop}[verb](service)
        elif re.fullmatch(r"(export )?\w+=\S+", command):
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
        line = re.sub(r"^scp (\S+):(\S+) ",
                      rf"sed 's|{self.case.folder}/\1|{self.root}|' {self.case.folder}/\1\2 > ",
                      self.localised(command))
        done = subprocess.run([*Hosts.on(self.host), "bash", "-ec", self.assignments + line],
                              cwd=self.root, env=self.environment, text=True, timeout=120,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.printed = done.stdout
        return done.returncode

    def start(self, service):
        # The test wants a smaller arena than the guide, and may run on a full disk.
        command = [OBJD, "--config", self.root / "etc/objd/objd.conf", "--log-level", "warn",
                   "--object-store-memory", "16M", "--objects-max", "1024", "--same-host", "off",
                   "--local-fs-capacity-threshold", "1",
                   "--transport", os.environ.get("OBJ_TEST_TRANSPORT", "auto")]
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


class Guide(unittest.TestCase):
    def follow(self, heading):
        guide = (ROOT / "docs/guide/admin.md").read_text()
        section = guide.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        commands = re.findall(r"^    (\w+)# (.*)", section, re.MULTILINE)
        self.assertTrue(commands)
        printed = ""
        for prompt, command in commands:
            for machine in (self.machines[host] for host in PROMPTS[prompt]):
                machine.type(command)
                printed += machine.printed
        return printed

    def wait_until_healthy(self, machines):
        healthy = {(check, "ok") for check in ("listen", "directory", "leader", "etcd")}
        for machine in machines:
            wait_until(lambda machine=machine: machine.cluster_findings() == healthy)
            machine.run("objctl status --json")
            directories = json.loads(machine.printed)["cluster"]["directories"]
            self.assertEqual([each["connected"] for each in directories], [True] * len(machines))

    def test_from_two_nodes_to_three_directories_and_back(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.machines = [Machine(self, host) for host in range(3)]
        self.follow("Form a cluster")
        self.follow("Close the ports")
        self.follow("Check it")
        self.follow("Three directories with etcd")
        self.wait_until_healthy(self.machines)
        self.assertEqual((self.machines[2].root / "copy").read_bytes(),
                         (self.machines[0].root / "usr/bin/objd").read_bytes())

        printed = self.follow("Retire a directory's machine")
        self.assertIn("one of the cluster's directories", printed)
        self.wait_until_healthy(self.machines[:2])
        self.machines[1].type("objctl rm name:first")


if __name__ == "__main__":
    enter_namespaces()
    Hosts(3)
    unittest.main(argv=sys.argv[:1])
