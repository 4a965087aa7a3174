# SPDX-License-Identifier: Apache-2.0
"""Real daemons leave, are forgotten, move and return, also while a spill directory is away."""
import json
import shutil
import time
import unittest

from support import DEFAULT_TRANSPORT, ClusterCase, free_address, wait_until


def prepare(case, *flags, disks=""):
    """Each letter of `disks` is a spill directory."""
    node = case.cluster.prepare(*flags)
    for disk in disks:
        (node.folder / disk).mkdir()
    node.settings["spill_directory"] = ",".join(str(node.folder / disk) for disk in disks) or None
    return node


def stop(node, statuses=(0,)):
    assert node.stop() in statuses


def number_of(node):
    return str(node.cluster()["node"])


def store(node, *names):
    for name in names:
        node.run("put", "--name", name, "-", data=b"data")
        node.run("spill", f"name:{name}")


def has(node, name):
    return node.works("stat", f"name:{name}")


def unplug(node, disk):
    (node.folder / disk).rename(node.folder / f"{disk}.away")


def plug(node, disk):
    (node.folder / f"{disk}.away").rename(node.folder / disk)


class Members(ClusterCase):
    def setUp(self):
        self.cluster.reserve_directories()
        self.head = self.cluster.add()

    def member(self, disks=""):
        return prepare(self, "--directory", *self.cluster.directory_addresses,
                       "--transport", DEFAULT_TRANSPORT, disks=disks)

    def join(self, node, address="127.0.0.1:0"):
        number = number_of(node.start("--listen", address))
        node.run("put", "--name", "joined", "-", data=b"data")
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
        store(node, "x")
        self.assertIn("is alive", self.head.call("forget", number).stderr)
        self.assertIn("is no member", self.head.call("forget", "4").stderr)
        node.kill()
        self.assertEqual(json.loads(self.forget(number).stdout), {"forgotten": int(number)})
        self.assertEqual(self.join(node), number)
        self.assertEqual(node.status()["cluster"]["withheld_objects"], 1)
        self.assertIn(b"WITHHELD: 1", node.run("status"))
        stop(node)
        node.start("--listen", "127.0.0.1:0", "--unconfirmed-objects", "serve")
        self.assertEqual(self.head.run("get", "name:x", "-"), b"data")

    def test_a_node_leaves_if_it_is_drained_or_takes_nothing_with_it(self):
        for disks, has_object, is_drained, leaves in (
                ("", False, False, True), ("a", False, False, True), ("a", True, True, True),
                ("a", True, False, False), ("", True, False, True)):
            with self.subTest(disks=disks, has_object=has_object, is_drained=is_drained):
                node = self.member(disks)
                number = self.join(node)
                if has_object:
                    node.run("put", "--name", number, "-", data=b"data")
                if is_drained:
                    node.run("drain")
                stop(node)
                self.assertEqual(self.has_absent_member(), not leaves)
                self.forget(number)

    def has_absent_member(self):
        """A restarted leader does not know what such a member holds, and stores each delete."""
        stop(self.head, statuses=(0, 3))  # it may have been handed the other node's object
        self.head.start().run("rm", "name:unknown")
        deadline = time.monotonic() + 2
        while not self.head.status()["cluster"]["tombstones"]:
            if time.monotonic() > deadline:
                return False
        return True

    def test_a_node_keeps_its_id_at_another_address_and_nobody_else_takes_it(self):
        node, address = self.member("ab"), free_address()
        number = self.join(node, address)
        store(node, "x")
        stop(node)
        unplug(node, "a")
        self.assertEqual(number_of(node.start("--listen", free_address())), number)
        self.assertNotEqual(self.join(self.member("a"), address), number)

        clone = self.member("a")
        shutil.copytree(node.folder / "a.away", clone.folder / "a", dirs_exist_ok=True)
        plug(node, "a")
        self.assertNotEqual(self.join(clone), number)

    def test_a_node_with_only_a_journal_keeps_the_id_of_its_address(self):
        numbers = set()
        address = free_address()
        for _ in range(2):
            node = self.member("a")
            (node.folder / "a" / "objd.journal").touch()
            numbers.add(self.join(node, address))
            stop(node)
        numbers.add(self.join(node))
        self.assertEqual(len(numbers), 1)


class JournalAway(ClusterCase):
    """The records of x and y are on one disk, and x is deleted while that disk is away."""

    def delete_while_away(self, disk, other):
        node = self.node = prepare(self, disks="ab")
        unplug(node, other)
        store(node.start(), "x", "y")
        stop(node)
        plug(node, other)
        unplug(node, disk)
        node.start().run("rm", "name:x")
        node.kill()
        return node

    def move_journal_to(self, disk):
        """Release 0.5 stored it in a spill directory."""
        journal, = self.node.folder.glob("state/**/objd.journal")
        journal.rename(self.node.folder / disk / "objd.journal")

    def assert_deleted(self):
        wait_until(lambda: has(self.node, "y"))
        self.assertFalse(has(self.node, "x"))

    def test_a_tombstone_counts_while_its_directory_is_away(self):
        node = self.delete_while_away("b", "a")
        plug(node, "b")
        unplug(node, "a")
        node.start()
        self.assert_deleted()

    def test_a_journal_counts_from_the_return_of_its_directory_on(self):
        node = self.delete_while_away("b", "a")
        self.move_journal_to("a")
        plug(node, "b")
        unplug(node, "a")
        node.start()
        plug(node, "a")
        wait_until(lambda: not has(node, "x"))
        stop(node)
        node.start()
        self.assert_deleted()
        wait_until(lambda: not (node.folder / "a" / "objd.journal").exists())


if __name__ == "__main__":
    unittest.main()
