#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kept, cache and named objects, as a user of objctl sees them.

Usage: put_options_test.py OBJD OBJCTL
"""
import json
import subprocess
import sys
import unittest

from loopback_nodes import new_folder, spawn, wait_until

OBJD, OBJCTL = sys.argv[1:3]
MIB = 1 << 20


class Alone:
    """An objd without storage or cluster."""

    def __init__(self, case, *options):
        socket = new_folder(case) / "objd.sock"
        self.objctl = [OBJCTL, "--socket", socket]
        self.process = spawn(case, [OBJD, "--config", "/dev/null", "--socket", socket,
                                    "--log-level", "warn", "--huge-pages", "off", *options],
                             stderr=subprocess.PIPE)
        wait_until(lambda: ctl(self, "status").returncode == 0)


def ctl(node, *arguments, data=b""):
    return subprocess.run([*node.objctl, *arguments], input=data, capture_output=True)


class Retention(unittest.TestCase):
    def test_no_kept_put_that_succeeded_is_lost(self):
        node = Alone(self, "--object-store-memory", "64M", "--objects-max", "1024")
        puts = [ctl(node, "put", "-", "--keep", "--name", str(number), "--timeout", "50",
                    data=bytes([number]) * (8 * MIB)) for number in range(20)]
        self.assertEqual([put.returncode for put in puts], [0] * 8 + [1] * 12)
        self.assertRegex(puts[-1].stderr, rb"64(\.0)? MiB in 8 kept objects")
        for number in range(8):
            got = ctl(node, "get", f"name:{number}").stdout
            self.assertTrue(got == bytes([number]) * (8 * MIB))
        self.assertIn(b"objd_ledger_kept_bytes %d\n" % (64 * MIB), ctl(node, "metrics").stdout)

        ctl(node, "rm", "name:0")
        self.assertEqual(ctl(node, "put", "-", "--keep", data=bytes(8 * MIB)).returncode, 0)
        node.process.terminate()
        self.assertIn(b"kept_objects_lost", node.process.communicate(timeout=60)[1])

    def test_a_table_that_is_full_of_kept_objects_says_so(self):
        node = Alone(self, "--object-store-memory", "16M", "--objects-max", "16")
        for _ in range(16):
            self.assertEqual(ctl(node, "put", "-", "--keep").returncode, 0)
        error = ctl(node, "put", "-", "--timeout", "50").stderr
        self.assertIn(b"objects_max", error)
        self.assertIn(b"16 kept objects", error)
        blocker, = json.loads(ctl(node, "status", "--json").stdout)["blockers"]
        self.assertEqual((blocker["why"], blocker["objects"]), ("kept", 16))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
