# SPDX-License-Identifier: Apache-2.0
"""The daemons wait for a late host name, address, link or mount, and tell systemd what is wrong.

It runs in network and mount namespaces of its own, with its own hosts file and fstab.
"""
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

from support import OBJCTL, OBJD, OBJDIR, ClusterCase, new_folder, spawn, start_exporter


def shell(text):
    subprocess.run(["sh", "-ec", text], check=True)


class Unit:
    """Starts a daemon as systemd would, and hears its notices."""

    def __init__(self, case, program, **settings):
        path = f"{new_folder(case)}/notify"
        self.notices = case.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.notices.bind(path)
        self.notices.settimeout(60)
        daemon = case.cluster.prepare(installed=program, env={"NOTIFY_SOCKET": path}, **settings)
        self.process, self.config = daemon.start(waits=False).process, daemon.config

    def says(self, text):
        """Waits for a notice with this text. A daemon that is ready does not wait any more."""
        while text not in (notice := self.notices.recv(4096).decode()):
            assert notice != "READY=1", f"ready before it said '{text}'"

    def reload(self, line):
        self.config.write_text(self.config.read_text() + line + "\n")
        self.process.send_signal(signal.SIGHUP)


class LateStart(ClusterCase):
    def setUp(self):
        pathlib.Path("/etc/hosts").write_text("127.0.0.1 localhost\n")
        pathlib.Path("/etc/fstab").write_text("")

    def test_both_wait_for_their_name_then_their_address_then_its_link(self):
        shell("ip link add late0 type veth peer name late1; ip link set late0 up")
        daemons = [Unit(self, OBJD, listen="late:7461"),
                   Unit(self, OBJDIR, listen="late:7710")]
        for cause, cure in (("host name late is unknown", "echo 10.77.0.9 late >> /etc/hosts"),
                            ("no interface has", "ip address add 10.77.0.9/24 dev late0"),
                            ("late0 of late:", "ip link set late1 up")):
            for daemon in daemons:
                daemon.says(cause)
            shell(cure)
        for daemon in daemons:
            daemon.says("READY=1")

    def test_no_folder_is_used_while_its_mount_point_is_bare(self):
        for program, key in ((OBJD, "spill_directory"), (OBJD, "fallback_directory"),
                             (OBJD, "state_directory"), (OBJDIR, "state_directory")):
            disk = new_folder(self)
            pathlib.Path("/etc/fstab").write_text(f"none {disk}/ tmpfs defaults 0 0\n")
            daemon = Unit(self, program, **{key: disk})
            daemon.says(f"the file system at {disk} is away")
            self.assertEqual(os.listdir(disk), [])
            shell(f"mount {disk}")
            self.addCleanup(shell, f"umount --lazy {disk}")
            daemon.says("READY=1")

    def test_the_wait_ends_at_a_signal_or_after_start_wait_s(self):
        stopped = Unit(self, OBJD, listen="10.78.0.1:7461")
        stopped.says("STATUS=waiting")
        stopped.process.terminate()
        self.assertEqual(stopped.process.wait(60), 0)
        impatient = Unit(self, OBJD, listen="10.78.0.1:7461", start_wait_s="0")
        self.assertEqual(impatient.process.wait(60), 1)

    def test_the_status_names_a_reload_that_failed_or_needs_a_restart(self):
        for program in OBJD, OBJDIR:
            daemon = Unit(self, program)
            daemon.says("READY=1")
            check = [program, "--config", daemon.config, "--check-config"]
            daemon.reload("poll_us = 7")
            daemon.says("STATUS=a restart is needed to change poll_us")
            self.assertEqual(subprocess.check_output(check), b"")
            daemon.reload("lsten = x")
            daemon.says("unknown key 'lsten'")
            self.assertEqual(subprocess.run(check).returncode, 2)

    def test_the_status_names_a_wrong_secret(self):
        secret = new_folder(self) / "secret"
        secret.touch(0o600)
        secret.write_text("the secret of one cluster")
        Unit(self, OBJDIR, listen="127.0.0.1:7720", secret_file=secret).says("READY=1")
        secret.write_text("the secret of another")
        node = Unit(self, OBJD, listen="127.0.0.1:0", directory="127.0.0.1:7720",
                    secret_file=secret)
        node.says("READY=1")
        node.says("another cluster secret")

    def test_objctl_waits_for_a_late_daemon_only_on_request_and_until_its_timeout(self):
        node = self.cluster.prepare()
        waiting = [spawn(self, [*node.objctl, "status", "--wait", *more], stdout=subprocess.PIPE)
                   for more in ([], ["--timeout=-1"])]
        plain, late = node.call("status"), node.call("status", "--wait", "--timeout", "500")
        self.assertIn("nothing listens", late.stderr)
        self.assertEqual((late.returncode, late.stderr), (plain.returncode, plain.stderr))
        self.assertEqual([each.poll() for each in waiting], [None, None])
        node.start(waits=False)
        for each in waiting:
            self.assertIn(b"%d" % node.process.pid, each.communicate(timeout=60)[0])
            self.assertEqual(each.returncode, 0)

    def test_the_exporter_finds_a_port_that_is_free_on_all_addresses_of_its_name(self):
        pathlib.Path("/etc/hosts").write_text("127.0.0.8 both\n127.0.0.9 both\n")
        pathlib.Path("/etc/host.conf").write_text("multi on\n")
        ports = pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range")
        self.addCleanup(ports.write_text, ports.read_text())
        ports.write_text("30000 30199")
        for port in range(30000, 30050):  # the kernel first uses up the lower half of the range
            self.enterContext(socket.create_server((f"127.0.0.{8 + port // 2 % 2}", port)))
        for _ in range(12):
            _, port = start_exporter(self, [OBJCTL, "--socket", "/dev/null/none"], "both:0")
            self.assertGreaterEqual(port, 30050)


def main():
    if "LATE_START_APART" not in os.environ:
        if subprocess.run(["unshare", "--net", "--mount", "true"]).returncode != 0:
            print("needs network and mount namespaces")
            sys.exit(77)
        os.environ["LATE_START_APART"] = "1"
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv])
    with tempfile.TemporaryDirectory() as etc:
        pathlib.Path(etc, "nsswitch.conf").write_text("hosts: files\n")
        shell(f"cp -L /etc/passwd /etc/group /etc/ld.so.cache {etc}; mount --bind {etc} /etc;"
              "mount -t sysfs none /sys; ip link set lo up")
        try:
            unittest.main()
        finally:
            shell("umount --lazy /etc")


if __name__ == "__main__":
    main()
