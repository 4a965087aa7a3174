# SPDX-License-Identifier: Apache-2.0
"""The daemons of one test."""
import contextlib
import itertools
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from support import stores
from support.daemon import OBJDIR, Daemon
from support.network import DEFAULT_TRANSPORT, TRANSPORT, free_address
from support.waiting import DEADLINE


class Cluster(contextlib.ExitStack):
    """Starts daemons, and at its end kills them, prints their logs and removes their folders.

    Each node has the `common` settings. Unless an objdir was added or ports were reserved before,
    the first node runs the directory, on a port that the kernel chooses.
    """

    def __init__(self, **common):
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="objd-")))
        self.common = {"listen": "127.0.0.1:0", "transport": DEFAULT_TRANSPORT, **common}
        self.directory_addresses, self._reserved, self._numbers = [], [], itertools.count()

    def prepare(self, *flags, kind=Daemon, **settings):
        """Returns a daemon that has not started, and joins only what its own settings name."""
        daemon = kind(self.folder / str(next(self._numbers)), *flags, **settings)
        self.callback(daemon.close)
        return daemon

    def reserve_directories(self, count=1):
        """The next `count` nodes each run a directory, whose port stays theirs across stops."""
        self._reserved = [free_address() for _ in range(count)]
        self.directory_addresses += self._reserved

    def add_directory(self, *flags, installed=OBJDIR, **settings):
        """Starts an objdir that keeps its state. The first one leads."""
        self.directory_addresses.append(address := free_address())
        directory = self.prepare(*flags, installed=installed, listen=address, **settings)
        directory.settings["state_directory"] = directory.folder
        return directory.start()

    def add(self, *flags, **settings):
        """Starts a node."""
        node = self.prepare(*flags, **self._node_settings() | settings).start()
        if not self.directory_addresses:
            self.directory_addresses.append(node.cluster()["directory"])
        return node

    def add_private(self, memory="32M", **settings):
        """Starts a node with objd.start(), and returns its store."""
        store = self.enter_context(stores.start(memory, **self._node_settings() | settings))
        if not self.directory_addresses:
            self.directory_addresses.append(stores.status(store)["cluster"]["directory"])
        return store

    def add_etcd(self):
        """Starts an etcd of one member, and returns its URL."""
        if shutil.which("etcd") is None:
            raise unittest.SkipTest("needs etcd: ci/setup installs it")
        url, peer = f"http://{free_address()}", f"http://{free_address()}"
        process = self.enter_context(subprocess.Popen(
            ["etcd", "--data-dir", self.folder / "etcd", "--listen-client-urls", url,
             "--advertise-client-urls", url, "--listen-peer-urls", peer],
            stderr=subprocess.DEVNULL))
        self.callback(process.kill)
        return url

    def _node_settings(self):
        settings = dict(self.common)
        own = self._reserved.pop(0) if self._reserved else None
        if own:
            settings["directory_listen"] = own
        if any(address != own for address in self.directory_addresses):
            settings["directory"] = ",".join(self.directory_addresses)
        return settings


@contextlib.contextmanager
def private_nodes(*settings):
    """Yields the store of a node for each of the settings, when all have joined."""
    with Cluster(transport=TRANSPORT, net_devices="lo") as cluster:
        cluster.reserve_directories()
        nodes = [cluster.add_private(**each) for each in settings]
        nodes[0].put("joined", 1)
        for node in nodes:
            node.get("joined", DEADLINE)
        yield nodes
