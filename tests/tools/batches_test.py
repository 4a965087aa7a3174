#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`objctl put-many` and `objctl read-ranges` on two nodes.

Usage: batches_test.py [CLASS]
"""
import json
import random
import subprocess
import unittest

from support import OBJCTL, ClusterCase, new_folder, wait_until

MIB = 1 << 20
LARGE = random.Random(1).randbytes(7 * MIB + 1)


def fields(output, *names):
    return [tuple(json.loads(line)[name] for name in names) for line in output.splitlines()]


class Batches(ClusterCase):
    def setUp(self):
        self.holder = self.add_node()
        self.folder = new_folder(self)
        for name, data in {"a": b"01234", "b c": b"56789", "empty": b"", "large": LARGE}.items():
            (self.folder / name).write_bytes(data)

    def ctl(self, node, *arguments, text=""):
        return subprocess.run([*node.objctl, *arguments], input=text.encode(), cwd=self.folder,
                              capture_output=True)

    def test_each_put_has_its_own_result(self):
        (self.folder / "list").write_text(
            "\ufeff# saved on Windows\r\n\r\nname:two parts\ta\tempty\tb c\r\nname:x   a a \r\n"
            "name:missing a nowhere\nname:x empty\nname:huge large large large\nname:none empty")
        put = self.ctl(self.holder, "put-many", "list", "--json", "--metadata", "m")
        self.assertEqual(put.returncode, 1)
        self.assertEqual(fields(put.stdout, "data_bytes"), [(10,), (10,), (0,)])
        self.assertEqual(fields(put.stderr, "status"),
                         [("OBJ_ESYSTEM",), ("OBJ_ETOOLARGE",), ("OBJ_EEXISTS",)])
        self.assertEqual(self.holder.run("get", "name:two parts"), b"0123456789")
        self.assertEqual(self.holder.run("get", "name:x"), b"0123401234")
        listed = self.holder.run("ls", "--json", "--sort", "name")
        self.assertEqual(fields(listed, "name", "retention", "metadata_bytes"),
                         [("none", "keep", 1), ("two parts", "keep", 1), ("x", "keep", 1)])

    def test_a_malformed_list_does_nothing_and_an_empty_one_succeeds(self):
        for line in ("name:y", "y a", "name:y -", f"name:{'n' * 1025} a"):
            put = self.ctl(self.holder, "put-many", "-", text=f"name:x a\n{line}\n")
            self.assertEqual((put.returncode, b"line 2" in put.stderr), (2, True), line)
        for line in ("name:x 0:1", "name:x 1 f", "name:x 0:1 f g", "name:x 1:1 out",
                     "name:x 1:1 ./out"):
            read = self.ctl(self.holder, "read-ranges", "-", text=f"name:x 0:1 out\n{line}\n")
            self.assertEqual((read.returncode, b"line 2" in read.stderr), (2, True), line)
        for command in ("put-many", "read-ranges"):
            self.assertEqual(self.ctl(self.holder, command, "large").returncode, 2)
            self.assertEqual(self.ctl(self.holder, command, "empty").returncode, 0)
        self.assertEqual(self.holder.run("ls", "--quiet"), b"")

    def test_any_line_end_ends_a_comment(self):
        for number, end in enumerate(("\r", "\r\r\n", "\x85", "\u2028")):
            put = self.ctl(self.holder, "put-many", "-", text=f"# shards{end}name:{number} a{end}")
            self.assertEqual((put.returncode, len(put.stdout.split())), (0, 1), end)
            read = self.ctl(self.holder, "read-ranges", "-", text=f"#{end}{end}name:0 1{end}")
            self.assertIn(b"line 3", read.stderr)

    def test_a_comment_may_follow_an_entry_and_is_never_taken_for_a_file(self):
        for name in ("#a#", "b # c"):
            (self.folder / name).write_bytes(b"xy")
        put = self.ctl(self.holder, "put-many", "-", "--json", text=(
            "name:1 a # empty\nname:2 a\t## a\nname:3\tb c\t#\nname:4 a #a#\nname:5 # 6\tb # c\n"))
        self.assertEqual(fields(put.stdout, "data_bytes"), [(5,), (5,), (5,), (7,), (2,)])
        for command, line in (("put-many", "name:x a #note"), ("put-many", "name:x\ta # note"),
                              ("read-ranges", "name:1\t0:1\tout # note")):
            refused = self.ctl(self.holder, command, "-", text=line)
            self.assertEqual((refused.returncode, b"comment" in refused.stderr), (2, True), line)
        self.ctl(self.holder, "read-ranges", "-", text="name:1 0:2 out # the head")
        self.assertEqual((self.folder / "out").read_bytes(), b"01")

    def test_a_long_field_is_not_echoed(self):
        long = "x" * MIB
        for command in ("put-many", "read-ranges"):
            for line in (long, f"name:{long} 0:1 a", f"name:x 0:1 {long}"):
                refused = self.ctl(self.holder, command, "-", text=line)
                self.assertEqual(refused.returncode, 2)
                self.assertLess(len(refused.stderr), 300)

    def test_a_list_with_more_entries_than_one_part(self):
        put = self.ctl(self.holder, "put-many", "-",
                       text=f"name:x {'empty ' * 16_384} a\nname:y a\nname:x a\n")
        self.assertEqual((put.returncode, len(put.stdout.split())), (1, 2))
        lines = "".join(f"name:x 9:1 {number}\n" for number in range(16_384))
        read = self.ctl(self.holder, "read-ranges", "-", text=lines + "name:y 1:2 out")
        self.assertEqual(len(read.stderr.splitlines()), 16_384)
        self.assertEqual((self.folder / "out").read_bytes(), b"12")

    def test_each_range_has_its_own_result(self):
        reader = self.add_node()
        self.ctl(self.holder, "put-many", "-", text="name:x\ta\tb c\n")
        wait_until(lambda: self.ctl(reader, "lookup", "name:x").returncode == 0)
        read = self.ctl(reader, "read-ranges", "-", "--json", text=(
            "name:x 2:3 middle\nname:x 8:3 a\nname:x 0:1P a1\nname:gone 0:1 a2\nname:x 11: a3\n"
            f"name:x {2 ** 64 - 1}:2 a4\nname:x 0:1 no/folder\nname:x 7: rest\n"))
        self.assertEqual(read.returncode, 1)
        self.assertEqual(fields(read.stdout, "file", "offset", "bytes"),
                         [("middle", 2, 3), ("rest", 7, 3)])
        self.assertEqual(sorted(fields(read.stderr, "status")),
                         [("OBJ_ENOTFOUND",), *[("OBJ_ERANGE",)] * 4, ("OBJ_ESYSTEM",)])
        contents = [(self.folder / name).read_bytes() for name in ("middle", "rest", "a")]
        self.assertEqual(contents, [b"234", b"789", b"01234"])
        self.assertEqual(list(self.folder.glob("a?")), [])
        self.assertEqual(reader.run("ls", "--local", "--quiet"), b"")
        absent = self.ctl(reader, "get", "name:gone", "--range", "5:1")
        self.assertIn(b"no node has it", absent.stderr)

    def test_a_get_of_an_object_larger_than_the_arena_writes_its_file(self):
        reader = self.add_node(memory="4M")
        self.ctl(self.holder, "put-many", "-", text="name:x large\n")
        got = self.ctl(reader, "get", "name:x", "out", "--timeout", "60000")
        self.assertEqual(got.returncode, 0, got.stderr)
        self.assertEqual((self.folder / "out").read_bytes(), (self.folder / "large").read_bytes())

    def test_batches_larger_than_the_arena_and_than_one_part(self):
        lines = "".join(f"name:{count} {'a ' * count} large\n" for count in range(11))
        put = self.ctl(self.holder, "put-many", "-", "--timeout", "60000", text=lines)
        self.assertEqual((put.returncode, len(put.stdout.splitlines())), (0, 11))
        lines = "".join(f"name:{count} {5 * count}: out{count}\n" for count in range(11))
        self.assertEqual(self.ctl(self.holder, "read-ranges", "-", text=lines).returncode, 0)
        for count in range(11):
            self.assertTrue((self.folder / f"out{count}").read_bytes() == LARGE, count)


class Memory(ClusterCase):
    """Needs no daemon, and a build without sanitizers."""

    def check_with_100_mib(self, text):
        path = new_folder(self) / "list"
        path.write_text(text)
        return subprocess.run(["prlimit", f"--as={100 * MIB}", OBJCTL, "put-many", path],
                              capture_output=True).stderr

    def test_a_long_list_needs_little_more_memory_than_its_text(self):
        self.assertIn(b"line 500001", self.check_with_100_mib("name:x a\n" * 500_000 + "y"))

    def test_a_lack_of_memory_is_an_error_and_no_crash(self):
        self.assertIn(b"out of memory", self.check_with_100_mib("name:x" + " a" * 5_000_000))


if __name__ == "__main__":
    unittest.main()
