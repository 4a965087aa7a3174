#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`objctl follow` against a daemon."""
import json
import os
import signal
import subprocess
import unittest

from support import ClusterCase, spawn


class Follow(ClusterCase):
    def setUp(self):
        self.node = self.add_node(has_storage=False)

    def put(self, data):
        self.node.run("put", "--name", "x", "--replace", "-", data=data)

    def follow(self, *options, stdout=subprocess.PIPE):
        return spawn(self, [*self.node.objctl, "follow", "name:x", *options], stdout=stdout,
                     stderr=subprocess.PIPE,
                     preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))

    def waiting_follower(self):
        follower = self.follow()
        self.put(b"first")
        self.assertEqual(follower.stdout.readline(), b"first\n")
        return follower

    def test_prints_more_values_than_it_may_pin(self):
        values = [b"", b"line\n", b"a\0b", *(b"%d" % i for i in range(17))]
        follower = self.follow("--count", str(len(values)))
        for value in values:
            self.put(value)
            self.assertEqual(follower.stdout.readline(), value.rstrip() + b"\n")
        self.assertEqual(follower.wait(60), 0)

    def test_goes_on_after_a_version_that_it_has_printed(self):
        self.put(b"old")
        seen = json.loads(self.follow("--json", "--count", "1").stdout.read())
        found = json.loads(self.node.run("lookup", "--json", "name:x"))
        self.assertEqual(seen, {"id": found["id"], "version": found["version"]})
        after = ["--after", str(seen["version"]), "--count", "1"]
        late = self.follow(*after, "--json", "--timeout", "20")
        self.assertEqual(late.wait(60), 1)
        self.assertEqual(json.loads(late.stderr.read())["status"], "OBJ_ETIMEOUT")
        follower = self.follow(*after)
        self.node.run("rm", "name:x")
        self.put(b"new")
        self.assertEqual(follower.communicate(timeout=60), (b"new\n", b""))

    def test_ctrl_c_ends_it_quietly(self):
        follower = self.waiting_follower()
        follower.send_signal(signal.SIGINT)
        self.assertEqual((follower.wait(60), follower.stderr.read()), (-signal.SIGINT, b""))

    def test_a_closed_pipe_ends_it_quietly(self):
        follower = self.waiting_follower()
        follower.stdout.close()
        self.put(b"second")
        self.assertEqual((follower.wait(60), follower.stderr.read()), (-signal.SIGPIPE, b""))

    def test_the_end_of_objd_ends_it(self):
        follower = self.waiting_follower()
        self.node.process.kill()
        self.assertEqual(follower.wait(60), 3)

    def test_keeps_binary_data_from_a_terminal(self):
        self.put(b"a\0b")
        ends = os.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        follower = self.follow("--count", "1", stdout=ends[1])
        self.assertEqual(follower.wait(60), 1)
        self.assertIn(b"binary data", follower.stderr.read())

    def test_refuses_bad_numbers(self):
        for option in ["--after=", "--after=-1", "--count=-1"]:
            follower = self.follow(option)
            self.assertEqual(follower.wait(60), 2, option)
            self.assertIn(b"is no ", follower.stderr.read().partition(b"`")[2])


if __name__ == "__main__":
    unittest.main()
