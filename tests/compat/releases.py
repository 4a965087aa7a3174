# SPDX-License-Identifier: Apache-2.0
"""Clusters of two releases. The build OBJ_OLD_BUILD has the old one, and PATH finds today's.

On the mock cards, a cluster fails at its end if objects went over TCP, unless `may_use_tcp` is set.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess

import objd
from restart_test import Daemon
from support import DEADLINE, free_address, wait_until

OLD, NEW = "old", "new"
OVER_VERBS = "OBJ_CARDS_FOLDER" in os.environ


def program(release, name):
    if release == OLD:
        return pathlib.Path(os.environ["OBJ_OLD_BUILD"], "tools", name, name).resolve()
    return pathlib.Path(shutil.which(name)).resolve()


def is_old_release(*numbers):
    version = subprocess.check_output([program(OLD, "objd"), "--version"], text=True)
    return any(f" {number}." in version for number in numbers)


class Directory:
    def __init__(self, folder, release):
        self.folder, self.address = folder, free_address()
        folder.mkdir()
        self.start(release)

    def start(self, release):
        with open(self.folder / "log", "ab") as log:
            starts = self.log().count("event=ready")
            self.process = subprocess.Popen(
                [program(release, "objdir"), "--config", "/dev/null", "--listen", self.address,
                 "--net-devices", "lo", "--state-directory", self.folder], stderr=log)
        wait_until(lambda: self.process.poll() is not None
                   or self.log().count("event=ready") > starts)
        assert self.process.poll() is None, self.log()

    def stop(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        self.process.wait(DEADLINE)

    def upgrade(self):
        """As `systemctl restart objdir` after the installation."""
        self.stop(signal.SIGTERM)
        self.start(NEW)

    def log(self):
        return (self.folder / "log").read_text()


class Node(Daemon):
    """A daemon, and in `store` a client of it."""

    def __init__(self, folder, release, **settings):
        self.release = release
        super().__init__(folder, installed=program(release, "objd"), listen=free_address(),
                         net_devices="lo", **settings)
        self.store = objd.connect(self.socket)

    def __repr__(self):
        return f"{self.release}{self.folder.name}"

    def install_today(self):
        self.release, self.installed = NEW, program(NEW, "objd")
        self.program.unlink()
        self.program.symlink_to(self.installed)

    def upgrade_by_a_stop(self):
        self.stop(signal.SIGTERM)
        self.install_today()
        self.start()

    def running_program(self):
        return pathlib.Path(f"/proc/{self.process.pid}/exe").resolve()

    def cluster(self):
        return self.report("status")["cluster"]

    def transports(self):
        """Those that have brought it bytes of objects."""
        return {name for name, each in self.cluster()["traffic"].items() if each["received_bytes"]}


class Cluster(contextlib.ExitStack):
    """Without an objdir, the first node runs the directory. Otherwise the first objdir leads."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.directories, self.nodes = folder, [], []
        self.may_use_tcp = not OVER_VERBS

    def __exit__(self, *failure):
        with contextlib.ExitStack() as ends:
            ends.callback(super().__exit__, *failure)
            for node in [] if self.may_use_tcp or any(failure) else self.nodes:
                assert node.process.poll() is not None or node.transports() <= {"verbs"}, node

    def add_directory(self, release):
        folder = self.folder / f"directory{len(self.directories)}"
        self.directories.append(self.end_at_exit(Directory(folder, release)))
        return self.directories[-1]

    def add(self, release, **settings):
        if OVER_VERBS:
            settings["same_host"] = "off"
        if self.directories:
            settings["directory"] = ",".join(each.address for each in self.directories)
        elif self.nodes:
            settings["directory"] = self.nodes[0].settings["directory_listen"]
        else:
            settings["directory_listen"] = free_address()
        node = self.end_at_exit(Node(self.folder / str(len(self.nodes)), release, **settings))
        self.callback(node.store.close)
        self.nodes.append(node)
        node.store.put("joined", 0, exclusive=True, timeout=DEADLINE)  # needs the leader
        node.store.delete("joined")
        return node

    def await_verbs(self):
        """After a restart, reads go over TCP until the queue pairs are connected again."""
        def paths_of(node):
            report = node.report("nodes")
            return [each["transport"] for each in report.get("nodes", [])].count("verbs")

        if OVER_VERBS:
            wait_until(lambda: all(paths_of(node) == len(self.nodes) - 1
                                   for node in self.nodes))

    def end_at_exit(self, daemon):
        self.callback(lambda: print(f"== {daemon.folder}\n{daemon.log()}"))
        self.callback(daemon.stop)
        return daemon
