# SPDX-License-Identifier: Apache-2.0
"""Daemons on the loopback device that end with the test case that started them."""
import fnmatch
import json
import os
import pathlib
import subprocess
import tempfile
import time
import unittest
import urllib.parse

TRANSPORT = os.environ.get("OBJ_TEST_TRANSPORT", "auto")


def load_tests(_loader, classes, _pattern):
    """unittest calls this in a file that imports it. It drops what two_nodes.txt leaves out."""
    patterns = os.environ.get("OBJ_TEST_LEFT_OUT", "").split()
    return unittest.TestSuite(case for cases in classes for case in cases if not any(
        fnmatch.fnmatchcase(case.id(), f"*.{pattern}") for pattern in patterns))


def wait_until(condition):
    """Returns the first true value of `condition`."""
    deadline = time.monotonic() + 60
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.02)
    return value


def spawn(case, command, **options):
    process = case.enterContext(subprocess.Popen(command, **options))
    case.addCleanup(process.kill)
    return process


def new_folder(case):
    return pathlib.Path(case.enterContext(tempfile.TemporaryDirectory(prefix="objd-")))


class Node:
    """An objd with storage. It runs the directory, unless it joins the cluster of `first`."""

    def __init__(self, case, objd, objctl, *options, first=None, memory="16M", has_storage=True):
        self.case = case
        self.folder = new_folder(case)
        (self.folder / "spill").mkdir()
        self.socket = self.folder / "objd.sock"
        self.objctl = [objctl, "--socket", self.socket]
        directory = ["--directory-listen", "127.0.0.1:0"]
        if first:
            directory = ["--directory", first.status()["cluster"]["directory"]]
        storage = ["--spill-directory", self.folder / "spill"] if has_storage else []
        transport = [] if "--transport" in options else ["--transport", TRANSPORT]
        self.command = [objd, "--config", "/dev/null", "--socket", self.socket, "--log-level",
                        "warn", "--object-store-memory", memory, "--objects-max", "1024",
                        "--listen", "127.0.0.1:0", *storage,
                        "--local-fs-capacity-threshold", "1", "--huge-pages", "off",
                        *directory, *transport, *options]
        self.start()

    def start(self):
        self.process = spawn(self.case, self.command)
        wait_until(self.is_ready)

    def is_ready(self):
        self.case.assertIsNone(self.process.poll(), "objd has ended")
        return subprocess.run([*self.objctl, "nodes"], capture_output=True).returncode == 0

    def stop(self):
        self.process.terminate()
        self.process.wait(60)

    def run(self, *arguments, data=None):
        return subprocess.run([*self.objctl, "--timeout", "60000", *arguments], input=data,
                              stdout=subprocess.PIPE, check=True).stdout

    def status(self):
        return json.loads(self.run("status", "--json"))

    def put(self, name, size):
        self.run("put", "--name", name, "-", data=bytes(size))

    def get(self, name):
        return len(self.run("get", f"name:{name}", "-"))


def start_exporter(case, objctl, address="127.0.0.1:0"):
    """The process of `objctl metrics --listen`, and its port."""
    process = spawn(case, [*objctl, "--json", "metrics", "--listen", address],
                    stdout=subprocess.PIPE)
    return process, urllib.parse.urlsplit(json.loads(process.stdout.readline())["url"]).port
