# SPDX-License-Identifier: Apache-2.0
"""Real daemons leave, are forgotten, move and return, also while a spill directory is away.

Usage: returns_test.py OBJD OBJCTL [TEST...]
"""
import json
import shutil
import socket
import subprocess
import sys
import time
import unittest

from loopback_nodes import TRANSPORT, new_folder, spawn, wait_until

OBJD, OBJCTL = sys.argv[1:3]


def free_address():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


class Daemon:
    def __init__(self, case, *options, disks=""):
        """Each letter of `disks` is a spill directory."""
        self.case = case
        self.folder = new_folder(case)
        self.options = options
        self.disks = disks
        for disk in disks:
            (self.folder / disk).mkdir()

    def start(self, *options):
        spill = ",".join(str(self.folder / disk) for disk in self.disks)
        self.process = spawn(self.case, [
            OBJD, "--config", "/dev/null", "--socket", self.folder / "objd.sock", "--log-level",
            "warn", "--object-store-memory", "16M", "--objects-max", "1024", "--huge-pages", "off",
            "--local-fs-capacity-threshold", "1", *(["--spill-directory", spill] if spill else []),
            *(["--transport", TRANSPORT] if "--listen" in (*self.options, *options) else []),
            *self.options, *options])
        wait_until(lambda: self.process.poll() is not None or self.works("status"))
        self.case.assertIsNone(self.process.poll(), "objd has ended")
        return self

    def stop(self, statuses=(0,)):
        self.process.terminate()
        self.case.assertIn(self.process.wait(60), statuses)

    def kill(self):
        self.process.kill()
        self.process.wait(60)

    def call(self, *arguments):
        return subprocess.run([OBJCTL, "--socket", self.folder / "objd.sock", *arguments],
                              input="data", text=True, capture_output=True)

    def works(self, *arguments):
        return self.call(*arguments).returncode == 0

    def run(self, *arguments):
        done = self.call("--timeout", "60000", *arguments)
        self.case.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def status(self):
        return json.loads(self.run("status", "--json"))

    def number(self):
        return str(self.status()["cluster"]["node"])

    def store(self, *names):
        for name in names:
            self.run("put", "--keep", "--name", name, "-")
            self.run("spill", f"name:{name}")

    def has(self, name):
        return self.works("stat", f"name:{name}")

    def unplug(self, disk):
        (self.folder / disk).rename(self.folder / f"{disk}.away")

    def plug(self, disk):
        (self.folder / f"{disk}.away").rename(self.folder / disk)


class Members(unittest.TestCase):
    def setUp(self):
        self.directory = free_address()
        self.head = Daemon(self, "--listen", "127.0.0.1:0", "--directory-listen", self.directory)
        self.head.start()

    def member(self, disks=""):
        return Daemon(self, "--directory", self.directory, disks=disks)

    def join(self, node, address="127.0.0.1:0"):
        number = node.start("--listen", address).number()
        node.run("put", "--exclusive", "--name", "joined", "-")
        node.run("rm", "name:joined")
        return number

    def forget(self, number):
        def attempt():
            done = self.head.call("--json", "forget", number)
            return "is alive" not in done.stderr and done

        return wait_until(attempt)

    def test_a_forgotten_node_withholds_its_objects(self):
        node = self.member("a")
        number = self.join(node)
        node.store("x")
        self.assertIn("is alive", self.head.call("forget", number).stderr)
        self.assertIn("is no member", self.head.call("forget", "4").stderr)
        node.kill()
        self.assertEqual(json.loads(self.forget(number).stdout), {"forgotten": int(number)})
        self.assertEqual(self.join(node), number)
        self.assertEqual(node.status()["cluster"]["withheld_objects"], 1)
        self.assertIn("WITHHELD: 1", node.run("status"))
        node.stop()
        node.start("--listen", "127.0.0.1:0", "--unconfirmed-objects", "serve")
        self.assertEqual(self.head.run("get", "name:x", "-"), "data")

    def test_a_node_leaves_if_it_is_drained_or_takes_nothing_with_it(self):
        for disks, has_object, is_drained, leaves in (
                ("", False, False, True), ("a", False, False, True), ("a", True, True, True),
                ("a", True, False, False), ("", True, False, True)):
            with self.subTest(disks=disks, has_object=has_object, is_drained=is_drained):
                node = self.member(disks)
                number = self.join(node)
                if has_object:
                    node.run("put", "--keep", "--name", number, "-")
                if is_drained:
                    node.run("drain")
                node.stop()
                self.assertEqual(self.has_absent_member(), not leaves)
                self.forget(number)

    def has_absent_member(self):
        """A restarted leader does not know what such a member holds, and stores each delete."""
        self.head.stop(statuses=(0, 3))  # it may have been handed the other node's object
        self.head.start().run("rm", "name:unknown")
        deadline = time.monotonic() + 2
        while not self.head.status()["cluster"]["tombstones"]:
            if time.monotonic() > deadline:
                return False
        return True

    def test_a_node_keeps_its_id_at_another_address_and_nobody_else_takes_it(self):
        node, address = self.member("ab"), free_address()
        number = self.join(node, address)
        node.store("x")
        node.stop()
        node.unplug("a")
        self.assertEqual(node.start("--listen", free_address()).number(), number)
        self.assertNotEqual(self.join(self.member("a"), address), number)

        clone = self.member()
        clone.disks = "a"
        shutil.copytree(node.folder / "a.away", clone.folder / "a")
        node.plug("a")
        self.assertNotEqual(self.join(clone), number)

    def test_a_node_with_only_a_journal_keeps_the_id_of_its_address(self):
        numbers = set()
        address = free_address()
        for _ in range(2):
            node = self.member("a")
            (node.folder / "a" / "objd.journal").touch()
            numbers.add(self.join(node, address))
            node.stop()
        numbers.add(self.join(node))
        self.assertEqual(len(numbers), 1)


class JournalAway(unittest.TestCase):
    """The records of x and y are on one disk, and x is deleted while that disk is away."""

    def delete_while_away(self, disk, other):
        node = self.node = Daemon(self, disks="ab")
        node.unplug(other)
        node.start().store("x", "y")
        node.stop()
        node.plug(other)
        node.unplug(disk)
        node.start().run("rm", "name:x")
        node.kill()
        return node

    def lose_spare_journal(self):
        (self.node.folder / "objd.sock.journal").unlink(missing_ok=True)

    def assert_deleted(self):
        wait_until(lambda: self.node.has("y"))
        self.assertFalse(self.node.has("x"))

    def test_a_tombstone_counts_while_its_directory_is_away(self):
        node = self.delete_while_away("b", "a")
        node.plug("b")
        node.unplug("a")
        node.start()
        self.assert_deleted()

    def test_the_journals_of_both_directories_count_at_later_starts(self):
        node = self.delete_while_away("b", "a")
        self.lose_spare_journal()
        node.plug("b")
        node.unplug("a")
        node.start().run("rm", "name:other")
        node.kill()
        self.lose_spare_journal()
        node.plug("a")
        for _ in range(2):
            node.start()
            self.assert_deleted()
            node.stop()
        self.assertEqual(len(list(node.folder.glob("?/objd.journal"))), 1)

    def test_a_journal_counts_from_the_return_of_its_directory_on(self):
        node = self.delete_while_away("b", "a")
        self.lose_spare_journal()
        node.plug("b")
        node.unplug("a")
        node.start()
        node.plug("a")
        wait_until(lambda: not node.has("x"))
        node.stop()
        node.start()
        self.assert_deleted()


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
