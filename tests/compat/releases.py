# SPDX-License-Identifier: Apache-2.0
"""Clusters of two releases. The build OBJ_OLD_BUILD has the old one, and PATH finds today's.

On the mock cards, a cluster fails at its end if objects went over TCP, unless `may_use_tcp` is set.
"""
import contextlib
import os
import pathlib
import shutil
import subprocess

from support import DEADLINE, Cluster, Daemon, free_address, wait_until

OLD, NEW = "old", "new"
OVER_VERBS = "OBJ_CARDS_FOLDER" in os.environ


def program(release, name):
    if release == OLD:
        return pathlib.Path(os.environ["OBJ_OLD_BUILD"], "tools", name, name).resolve()
    return pathlib.Path(shutil.which(name)).resolve()


def is_old_release(*numbers):
    version = subprocess.check_output([program(OLD, "objd"), "--version"], text=True)
    return any(f" {number}." in version for number in numbers)


class OfRelease(Daemon):
    @property
    def release(self):
        return OLD if self.installed == program(OLD, self.program.name) else NEW

    def __repr__(self):
        return f"{self.release}{self.folder.name}"

    def install_today(self):
        self.install(program(NEW, self.program.name))

    def upgrade_by_a_stop(self):
        """As `systemctl restart` after the installation."""
        self.stop()
        self.install_today()
        self.start()

    def running_program(self):
        return pathlib.Path(f"/proc/{self.process.pid}/exe").resolve()

    def transports(self):
        """Those that have brought it bytes of objects."""
        return {name for name, each in self.cluster()["traffic"].items() if each["received_bytes"]}


class MixedCluster(Cluster):
    def __init__(self):
        super().__init__(kind=OfRelease, net_devices="lo")
        self.directories, self.nodes = [], []
        self.may_use_tcp = not OVER_VERBS

    def __exit__(self, *failure):
        with contextlib.ExitStack() as ends:
            ends.callback(super().__exit__, *failure)
            for node in [] if self.may_use_tcp or any(failure) else self.nodes:
                assert node.process.poll() is not None or node.transports() <= {"verbs"}, node

    def add_directory(self, release):
        self.directories.append(super().add_directory(
            kind=OfRelease, installed=program(release, "objdir"), net_devices="lo"))
        return self.directories[-1]

    def add(self, release, **settings):
        if OVER_VERBS:
            settings["same_host"] = "off"
        if not self.directory_addresses:
            self.reserve_directories()
        node = super().add(installed=program(release, "objd"), listen=free_address(), **settings)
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
