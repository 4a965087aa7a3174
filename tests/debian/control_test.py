#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""debian/ follows the project's version and build dependencies, and its postinst does its steps.

The tier "debs" builds on a machine that has all of ci/setup, so it would not notice a missing one.
Usage: control_test.py VERSION
"""
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import unittest

VERSION = sys.argv[1]
ROOT = pathlib.Path(__file__).resolve().parents[2]


class Control(unittest.TestCase):
    def test_changelog_has_the_version(self):
        self.assertEqual((ROOT / "debian/changelog").read_text().split()[1], f"({VERSION})")

    def test_build_depends_has_all_build_packages(self):
        needed = subprocess.check_output([ROOT / "ci/setup", "--build-only", "--list"], text=True)
        source = (ROOT / "debian/control").read_text().split("\n\n")[0]
        named = re.findall(r"^ ([\w.+-]+)", source, re.MULTILINE)
        # build-essential has g++, and only the demo needs NumPy.
        self.assertLessEqual(set(needed.split()) - set(named), {"g++", "python3-numpy"})


class Postinst(unittest.TestCase):
    """The script runs with its paths below a folder, and with stand-ins for what it calls."""

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = self.root / "etc/objd"
        for folder in self.folder, self.root / "run/objd":
            folder.mkdir(parents=True)
        (self.folder / "secret").touch(0o640)
        self.stand_in("systemd-sysusers", "true")
        self.stand_in("pgrep", "true")
        self.stand_in("chown", 'echo chown "$@"')

    def stand_in(self, name, command):
        (self.root / name).write_text(f"#!/bin/sh\n{command}\n")
        (self.root / name).chmod(0o755)

    def upgrade(self):
        script = re.sub(r"/(etc|run|usr/sbin)/", rf"{self.root}/\1/",
                        (ROOT / "debian/objd.postinst").read_text())
        return subprocess.check_output(["sh", "-c", script, "postinst", "configure", "0.5.0"],
                                       env={"PATH": f"{self.root}:{os.defpath}"}, text=True,
                                       stderr=subprocess.STDOUT)

    def test_it_removes_the_keys_that_the_daemons_refuse(self):
        kept = "access = owner\nlog_file = /var/log/old_peers=\n"
        (self.folder / "objdir.conf").symlink_to(self.root / "shared.conf")
        for name in "objd.conf", "objdir.conf":
            (self.folder / name).write_text(f"old_peers = refuse\n{kept} UCX-Transports=tcp\n")
        self.upgrade()
        for path in self.folder / "objd.conf", self.root / "shared.conf":
            self.assertEqual(path.read_text(), kept)
        self.assertEqual(self.upgrade(), "")

    def test_the_service_gets_a_secret_that_root_has_made(self):
        (self.folder / "secret").chmod(0o600)
        self.assertEqual("chown objd:objd" in self.upgrade(), os.geteuid() == 0)

    def test_it_says_to_stop_the_cluster_if_the_daemon_refuses_objctl(self):
        self.stand_in("objctl", "false")
        self.assertEqual(self.upgrade(), "")
        self.enterContext(socket.socket(socket.AF_UNIX)).bind(f"{self.root}/run/objd/objd.sock")
        self.assertIn("stop the cluster", self.upgrade())
        self.stand_in("objctl", 'echo "$3"')
        self.assertEqual(self.upgrade(), "restart\n")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
