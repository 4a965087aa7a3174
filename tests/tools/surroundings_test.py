# SPDX-License-Identifier: Apache-2.0
"""A logout and the memory limit of its container do not keep objd from its clients.

It runs in namespaces of its own, with its own /run and /sys/fs/cgroup.
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

from support import OBJCTL, OBJD, spawn, wait_until

USER = 2_000_000_000 + os.getpid()  # so that nobody else has its folder in /tmp
RUNTIME = pathlib.Path(f"/run/user/{USER}")
AS_USER = ["unshare", f"--map-user={USER}", f"--map-group={USER}",
           "env", "-u", "OBJD_SOCKET", f"XDG_RUNTIME_DIR={RUNTIME}"]


def status(*environment):
    said = subprocess.run([*AS_USER, *environment, OBJCTL, "--json", "status"], capture_output=True)
    return json.loads(said.stdout) if said.returncode == 0 else {}


class Surroundings(unittest.TestCase):
    def setUp(self):
        for folder in "/run", "/sys/fs/cgroup":
            subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "none", folder], check=True)
        RUNTIME.mkdir(0o700, parents=True)
        self.addCleanup(shutil.rmtree, f"/tmp/objd-{USER}", ignore_errors=True)

    def start(self, *flags):
        pid = spawn(self, [*AS_USER, OBJD, "--config", "/dev/null", "--object-store-memory", "8M",
                           "--objects-max", "64", *flags]).pid
        wait_until(lambda: status().get("pid") == pid)
        return pid

    def test_clients_follow_their_daemon_through_a_logout_and_a_login(self):
        machine = self.start("--socket", "/run/objd/objd.sock")
        own = self.start()
        self.assertEqual(status("XDG_RUNTIME_DIR=")["pid"], machine)
        RUNTIME.rename("/run/removed")
        wait_until(lambda: status("XDG_RUNTIME_DIR=").get("pid") == own)
        self.assertEqual(status()["pid"], own)
        RUNTIME.mkdir(0o700)
        wait_until(lambda: status().get("pid") == own)

    def test_a_client_without_the_variable_finds_the_runtime_directory(self):
        own = self.start()
        self.assertEqual(status("XDG_RUNTIME_DIR=")["pid"], own)

    def test_clients_may_register_half_of_the_host_despite_a_limit_on_objd(self):
        pathlib.Path("/sys/fs/cgroup/memory.max").write_text(f"{400 << 20}\n")
        self.start()
        host = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE")
        self.assertAlmostEqual(status()["buffers"]["bytes_max"] / host, 0.5, places=2)


def main():
    apart = ["unshare", "--mount", "--cgroup"]
    if "SURROUNDINGS_APART" not in os.environ:
        if subprocess.run([*apart, "true"]).returncode != 0:
            print("needs mount namespaces")
            sys.exit(77)
        os.environ["SURROUNDINGS_APART"] = "1"
        os.execvp("unshare", [*apart, sys.executable, *sys.argv])
    unittest.main()


if __name__ == "__main__":
    main()
