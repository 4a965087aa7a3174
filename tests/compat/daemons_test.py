#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Daemons of release 0.1 and today's refuse each other, say why on both sides, and keep running.

Usage: daemons_test.py BIN_FOLDER_OF_0.1 TODAYS_BUILD
"""
import collections
import subprocess
import sys
import tempfile
import unittest

from support import ClusterCase

Release = collections.namedtuple("Release", "objd objdir objctl refusal")
ANY_PORT = "127.0.0.1:0"
PROGRAMS = ("objd", "objdir", "objctl")
OLD = Release(*(f"{sys.argv[1]}/{name}" for name in PROGRAMS), "run the same release")
NEW = Release(*(f"{sys.argv[2]}/tools/{name}/{name}" for name in PROGRAMS), "runs objd 0.1")


def start_node(case, release, directory=None, options=()):
    role = {"directory": directory} if directory else {"directory_listen": ANY_PORT}
    return case.cluster.prepare(*options, installed=release.objd, objctl=release.objctl,
                                listen=ANY_PORT, **role).start()


def call_of(release, node, *arguments, data=None):
    return subprocess.run([release.objctl, "--socket", node.socket, *arguments], input=data,
                          text=True, capture_output=True, timeout=90)


def check_service(node):
    assert node.run("get", node.run("put", "-", data=b"bytes").strip(), "-") == b"bytes"


def stop(daemon):
    assert daemon.stop() == 0


class Refusals:
    """The release `dials` connects to the release `listens`."""

    def join(self, listener, address):
        node = start_node(self, self.dials, address)
        node.wait_for_log(f"event=directory_refuses .*{self.dials.refusal}")
        listener.wait_for_log(f"event=peer_refused .*{self.listens.refusal}")
        check_service(node)
        stop(node)

    def test_a_node_is_refused_by_objdir(self):
        directory = self.cluster.prepare(installed=self.listens.objdir, listen=ANY_PORT).start()
        self.join(directory, directory.wait_for_log(r"event=ready .*?(127\.0\.0\.1:\d+)")[1])
        stop(directory)

    def test_a_node_is_refused_by_the_directory_in_a_node(self):
        first = start_node(self, self.listens)
        self.join(first, first.cluster()["directory"])
        check_service(first)
        stop(first)

    def test_doctor_names_the_cause(self):
        node, peer = start_node(self, self.dials), start_node(self, self.listens)
        done = node.call("doctor", "--peer", peer.cluster()["address"])
        self.assertEqual(done.returncode, 1)
        self.assertIn(self.dials.refusal, " ".join(done.stdout.split()))
        peer.wait_for_log(f"event=peer_refused .*{self.listens.refusal}")
        for each in (node, peer):
            check_service(each)
            stop(each)


class OldDialsNew(Refusals, ClusterCase):
    dials, listens = OLD, NEW


class NewDialsOld(Refusals, ClusterCase):
    dials, listens = NEW, OLD


class OldClientOfNewDaemon(ClusterCase):
    def test_lists_a_durable_object_as_kept(self):
        storage = self.enterContext(tempfile.TemporaryDirectory())
        node = start_node(self, NEW, options=["--spill-directory", storage])
        put = node.call("put", "--durable", "--name", "a", "-", data="bytes")
        self.assertEqual(put.returncode, 0, put.stderr)
        self.assertRegex(node.call("ls").stdout, r"keep,durable,owner=\S+ +a\n")
        self.assertRegex(call_of(OLD, node, "ls").stdout, r"keep +a\n")


class NewClientOfOldDaemon(ClusterCase):
    """The state after the packages were upgraded, and before objd is restarted."""

    def test_gets_what_the_daemon_has_and_is_told_what_it_lacks(self):
        node = start_node(self, OLD)
        put = call_of(NEW, node, "put", "--name", "a", "-", data="bytes")
        self.assertEqual(put.returncode, 0, put.stderr)
        self.assertEqual(call_of(NEW, node, "get", "name:a", "-").stdout, "bytes")
        for listing in (["ls"], ["ls", "--cluster"]):
            self.assertRegex(call_of(NEW, node, *listing).stdout, r"\ba\b")
        for command in (["put", "--durable", "-"], ["drain", "--evict"], ["forget", "7"],
                        ["ls", "--cluster", "--lost"]):
            done = call_of(NEW, node, *command, data="bytes")
            self.assertNotEqual(done.returncode, 0, command)
            self.assertIn("upgrade and restart objd", done.stderr, command)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
