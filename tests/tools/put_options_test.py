#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kept, cache and named objects, as a user of objctl sees them."""
import json
import subprocess
import unittest

from support import ClusterCase

MIB = 1 << 20


def alone(case, *flags):
    return case.cluster.prepare(*flags).start()


def ctl(node, *arguments, data=b""):
    return node.call(*arguments, data=data, text=False)


class Retention(ClusterCase):
    def test_no_kept_put_that_succeeded_is_lost(self):
        node = alone(self, "--object-store-memory", "64M", "--objects-max", "1024")
        puts = [ctl(node, "put", "-", "--name", str(number), "--timeout", "50",
                    data=bytes([number]) * (8 * MIB)) for number in range(20)]
        self.assertEqual([put.returncode for put in puts], [0] * 8 + [1] * 12)
        self.assertRegex(puts[-1].stderr, rb"64(\.0)? MiB in 8 kept objects")
        for number in range(8):
            got = ctl(node, "get", f"name:{number}").stdout
            self.assertTrue(got == bytes([number]) * (8 * MIB))
        self.assertIn(b"objd_ledger_kept_bytes %d\n" % (64 * MIB), ctl(node, "metrics").stdout)

        ctl(node, "rm", "name:0")
        self.assertEqual(ctl(node, "put", "-", data=bytes(8 * MIB)).returncode, 0)
        node.stop()
        self.assertIn("kept_objects_lost", node.log())

    def test_a_table_that_is_full_of_kept_objects_says_so(self):
        node = alone(self, "--object-store-memory", "16M", "--objects-max", "16")
        for _ in range(16):
            self.assertEqual(ctl(node, "put", "-").returncode, 0)
        error = ctl(node, "put", "-", "--timeout", "50").stderr
        self.assertIn(b"objects_max", error)
        self.assertIn(b"16 kept objects", error)
        blocker, = json.loads(ctl(node, "status", "--json").stdout)["blockers"]
        self.assertEqual((blocker["why"], blocker["objects"]), ("kept", 16))


ODD_NAMES = [b"007", b"1e5", b"true", b"null", b"0123456789abcdef" * 2, b"-", b"--json", b"name:x",
             b" two words ", b"a\nb\r\t", b"\x1b[2J\x7f", b"it's \"q\" \\n", b"{}%s%n", b"[a,b]",
             b"\xff\xfe", b"\xed\xa0\x80", "\u009b\u0085\u2028\u202e".encode(),
             "gr\u00fc\u00df \u6570".encode(), b"n" * 1024]


def rows(node, *arguments):
    result = ctl(node, "--json", *arguments)
    assert result.returncode == 0, result.stderr
    return [json.loads(line) for line in result.stdout.decode().splitlines()]


def names(node, *arguments):
    return [bytes.fromhex(row["name_hex"]) if "name_hex" in row else row.get("name", "").encode()
            for row in rows(node, *arguments)]


class Names(ClusterCase):
    def test_odd_names_stay_text(self):
        node = alone(self, "--object-store-memory", "16M", "--objects-max", "1024")
        for name in ODD_NAMES:
            self.assertEqual(ctl(node, "put", "-", "--name", name).returncode, 0, name)
        self.assertEqual(names(node, "ls"), sorted(ODD_NAMES))
        self.assertEqual(names(node, "stat", *[b"name:" + name for name in ODD_NAMES]), ODD_NAMES)
        for name in ODD_NAMES:
            self.assertEqual(names(node, "ls", "--prefix", name)[0], name)

        lines = ctl(node, "ls", "--sort", "name").stdout.decode().splitlines()
        for line in lines + ctl(node, "ls", "--json").stdout.decode().splitlines():
            self.assertTrue(line.isprintable(), line)
        words = [line[lines[0].index("NAME"):] for line in lines[1:]]
        read_back = subprocess.check_output(["bash", "-fc", r"printf '%s\0' " + " ".join(words)])
        self.assertEqual(read_back.split(b"\0")[:-1], sorted(ODD_NAMES))

    def test_names_are_listed_and_deleted_across_the_cluster(self):
        one = self.add_node()
        two = self.add_node()
        one.run("put", "-", "--name", "run/1", "--ttl", "3600", data=b"one")
        two.put("run/2", 5)
        two.put("other", 5)
        two.run("put", "-", data=b"unnamed")
        two.get("run/1")
        self.assertEqual(names(one, "ls"), [b"other", b"run/1", b"run/2", b""])
        self.assertEqual(names(one, "ls", "--after", "other", "--limit", "1"),
                         [b"run/1"])
        self.assertEqual(names(one, "ls", "--cluster", "--prefix", "run/"), [b"run/1", b"run/2"])
        self.assertEqual(names(one, "ls", "--local"), [b"run/1"])
        self.assertEqual(names(two, "ls", "--local", "--prefix", "run/"), [b"run/1", b"run/2"])
        self.assertRegex(ctl(one, "put", "-", "--name", "other").stderr, b"exists")
        for command in (["where", "name:run/1"], ["ls", "--prefix", "run/1"]):
            row, = rows(two, *command)
            self.assertEqual((row["name"], row["retention"]), ("run/1", "keep"))
            self.assertTrue(3000 < row["ttl_s"] <= 3600)
            self.assertIn(b" run/1\n", two.run(*command))
        self.assertEqual(row["copies"], 2)

        self.assertEqual(ctl(one, "rm", "--prefix", "").returncode, 2)
        self.assertEqual(one.run("rm", "--prefix", "run/"), b"deleted 2 objects\n")
        self.assertEqual(names(two, "ls", "--sort", "name"), [b"other", b""])
        self.assertEqual(rows(one, "rm", "--prefix", "", "--force"), [{"deleted": 1}])
        self.assertEqual(names(one, "ls"), [b""])


if __name__ == "__main__":
    unittest.main()
