#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Daemons of release 0.1 and today's refuse each other, say why on both sides, and keep running.

Usage: daemons_test.py BIN_FOLDER_OF_0.1 TODAYS_BUILD
"""
import collections
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest

Release = collections.namedtuple("Release", "objd objdir objctl refusal")
PROGRAMS = ("objd", "objdir", "objctl")
OLD = Release(*(f"{sys.argv[1]}/{name}" for name in PROGRAMS), "run the same release")
NEW = Release(*(f"{sys.argv[2]}/tools/{name}/{name}" for name in PROGRAMS), "runs objd 0.1")


class Daemon:
    def __init__(self, case, program, *options):
        self.case = case
        self.folder = pathlib.Path(case.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.folder / "log"
        self.log.touch()
        command = [program, "--config", "/dev/null", "--log-file", self.log, "--listen",
                   "127.0.0.1:0", *options]
        self.process = case.enterContext(subprocess.Popen(command, cwd=self.folder))
        case.addCleanup(self.process.kill)
        self.wait_for_log("event=ready")

    def wait_for_log(self, pattern):
        deadline = time.monotonic() + 60
        while not (found := re.search(pattern, self.log.read_text())):
            self.case.assertIsNone(self.process.poll(), self.log.read_text())
            self.case.assertLess(time.monotonic(), deadline, self.log.read_text())
            time.sleep(0.02)
        return found

    def stop(self):
        self.process.terminate()
        self.case.assertEqual(self.process.wait(60), 0, self.log.read_text())


class Node(Daemon):
    def __init__(self, case, release, directory=None, options=()):
        self.socket = f"{case.enterContext(tempfile.TemporaryDirectory())}/socket"
        self.release = release
        super().__init__(case, release.objd, "--socket", self.socket, "--object-store-memory", "8M",
                         "--objects-max", "100", "--huge-pages", "off", *options,
                         "--directory" if directory else "--directory-listen",
                         directory or "127.0.0.1:0")
        self.cluster = json.loads(self.objctl("status", "--json").stdout)["cluster"]

    def objctl(self, *arguments, data=None, release=None):
        return subprocess.run([(release or self.release).objctl, "--socket", self.socket,
                               *arguments], input=data, text=True, capture_output=True, timeout=90)

    def check_service(self):
        put = self.objctl("put", "-", data="bytes")
        self.case.assertEqual(put.returncode, 0, put.stderr)
        self.case.assertEqual(self.objctl("get", put.stdout.strip(), "-").stdout, "bytes")


class Refusals:
    """The release `dials` connects to the release `listens`."""

    def join(self, listener, address):
        node = Node(self, self.dials, address)
        node.wait_for_log(f"event=directory_refuses .*{self.dials.refusal}")
        listener.wait_for_log(f"event=peer_refused .*{self.listens.refusal}")
        node.check_service()
        node.stop()

    def test_a_node_is_refused_by_objdir(self):
        directory = Daemon(self, self.listens.objdir)
        self.join(directory, directory.wait_for_log(r"event=ready .*?(127\.0\.0\.1:\d+)")[1])
        directory.stop()

    def test_a_node_is_refused_by_the_directory_in_a_node(self):
        first = Node(self, self.listens)
        self.join(first, first.cluster["directory"])
        first.check_service()
        first.stop()

    def test_doctor_names_the_cause(self):
        node, peer = Node(self, self.dials), Node(self, self.listens)
        done = node.objctl("doctor", "--peer", peer.cluster["address"])
        self.assertEqual(done.returncode, 1)
        self.assertIn(self.dials.refusal, " ".join(done.stdout.split()))
        peer.wait_for_log(f"event=peer_refused .*{self.listens.refusal}")
        for each in (node, peer):
            each.check_service()
            each.stop()


class OldDialsNew(Refusals, unittest.TestCase):
    dials, listens = OLD, NEW


class NewDialsOld(Refusals, unittest.TestCase):
    dials, listens = NEW, OLD


class OldClientOfNewDaemon(unittest.TestCase):
    def test_lists_a_durable_object_as_kept(self):
        storage = self.enterContext(tempfile.TemporaryDirectory())
        node = Node(self, NEW, options=["--spill-directory", storage])
        put = node.objctl("put", "--durable", "--name", "a", "-", data="bytes")
        self.assertEqual(put.returncode, 0, put.stderr)
        self.assertRegex(node.objctl("ls").stdout, r"keep,durable,owner=\S+ +a\n")
        self.assertRegex(node.objctl("ls", release=OLD).stdout, r"keep +a\n")


class NewClientOfOldDaemon(unittest.TestCase):
    """The state after the packages were upgraded, and before objd is restarted."""

    def test_gets_what_the_daemon_has_and_is_told_what_it_lacks(self):
        node = Node(self, OLD)
        put = node.objctl("put", "--name", "a", "-", data="bytes", release=NEW)
        self.assertEqual(put.returncode, 0, put.stderr)
        self.assertEqual(node.objctl("get", "name:a", "-", release=NEW).stdout, "bytes")
        for listing in (["ls"], ["ls", "--cluster"]):
            self.assertRegex(node.objctl(*listing, release=NEW).stdout, r"\ba\b")
        for command in (["put", "--durable", "-"], ["drain", "--evict"], ["forget", "7"],
                        ["ls", "--cluster", "--lost"]):
            done = node.objctl(*command, data="bytes", release=NEW)
            self.assertNotEqual(done.returncode, 0, command)
            self.assertIn("upgrade and restart objd", done.stderr, command)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
