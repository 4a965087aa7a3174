#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""debian/ follows the project's version and build dependencies, and its scripts set two keys.

The tier "debs" builds on a machine that has all of ci/setup, so it would not notice a missing one.
Usage: control_test.py VERSION
"""
import os
import pathlib
import re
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


class Access(unittest.TestCase):
    def after_install(self, old_config, key="access"):
        """The lines that set the key, after dpkg has replaced the old file."""
        with tempfile.TemporaryDirectory() as root:
            folder = pathlib.Path(root, "etc/objd")
            folder.mkdir(parents=True)
            (folder / "secret").touch()
            pathlib.Path(root, "systemd-sysusers").symlink_to("/bin/true")
            env = {"DPKG_ROOT": root, "PATH": f"{root}:{os.defpath}"}
            old_version = [] if old_config is None else ["0.1.0"]
            if old_version:
                (folder / "objd.conf").write_text(old_config)
            subprocess.run(["sh", ROOT / "debian/objd.preinst",
                            "upgrade" if old_version else "install", *old_version],
                           env=env, check=True)
            (folder / "objd.conf").write_text((ROOT / "debian/config/objd.conf").read_text())
            subprocess.run(["sh", ROOT / "debian/objd.postinst", "configure", *old_version],
                           env=env, check=True)
            self.assertEqual(sorted(os.listdir(folder)), ["objd.conf", "secret"])
            return re.findall(f"^{key}.*", (folder / "objd.conf").read_text(), re.MULTILINE)

    def test_a_new_installation_sets_it(self):
        self.assertEqual(self.after_install(None), ["access = owner"])
        self.assertEqual(self.after_install(None, "old_peers"), ["old_peers = refuse"])

    def test_an_upgrade_leaves_it_as_it_was(self):
        self.assertEqual(self.after_install("secret_file = /etc/objd/secret\n"), [])
        self.assertEqual(self.after_install("access = owner\n"), ["access = owner"])
        self.assertEqual(self.after_install("access = owner\n", "old_peers"), [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
