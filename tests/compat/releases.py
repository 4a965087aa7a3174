# SPDX-License-Identifier: Apache-2.0
"""Clusters of two releases. The build OBJ_OLD_BUILD has the old one, and PATH finds today's."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess

import objd
from restart_test import Daemon
from support import DEADLINE, wait_until

OLD, NEW = "old", "new"


def program(release, name):
    if release == OLD:
        return pathlib.Path(os.environ["OBJ_OLD_BUILD"], "tools", name, name).resolve()
    return pathlib.Path(shutil.which(name)).resolve()


def free_address():
    """An address that a daemon can have again after a stop."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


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


class Cluster(contextlib.ExitStack):
    """Without an objdir, the first node runs the directory. Otherwise the first objdir leads."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.directories, self.nodes = folder, [], []

    def add_directory(self, release):
        folder = self.folder / f"directory{len(self.directories)}"
        self.directories.append(self.end_at_exit(Directory(folder, release)))
        return self.directories[-1]

    def add(self, release, **settings):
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

    def end_at_exit(self, daemon):
        self.callback(lambda: print(f"== {daemon.folder}\n{daemon.log()}"))
        self.callback(daemon.stop)
        return daemon
