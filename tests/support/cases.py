# SPDX-License-Identifier: Apache-2.0
"""For tests with unittest: what a case starts ends with that case."""
import functools
import json
import pathlib
import subprocess
import tempfile
import unittest
import urllib.parse

from support.cluster import Cluster


class ClusterCase(unittest.TestCase):
    @functools.cached_property
    def cluster(self):
        return self.enterContext(Cluster())

    def add_node(self, *flags, memory="16M", has_storage=True):
        """This and each later start of the node return when its directory answers."""
        return self.cluster.add(*flags, object_store_memory=memory, objects_max=1024,
                                has_storage=has_storage, ready_by="nodes")


def spawn(case, command, **options):
    process = case.enterContext(subprocess.Popen(command, **options))
    case.addCleanup(process.kill)
    return process


def new_folder(case):
    return pathlib.Path(case.enterContext(tempfile.TemporaryDirectory(prefix="objd-")))


def start_exporter(case, objctl, address="127.0.0.1:0"):
    """The process of `objctl metrics --listen`, and its port."""
    process = spawn(case, [*objctl, "--json", "metrics", "--listen", address],
                    stdout=subprocess.PIPE)
    return process, urllib.parse.urlsplit(json.loads(process.stdout.readline())["url"]).port
