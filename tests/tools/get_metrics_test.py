#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A slow get's time appears in the phase that held it up, and its bytes under their transport.

The tests hold a get in one phase between two real daemons. Only lower bounds on time are checked.
"""
import subprocess
import time
import unittest

from support.network import load_tests  # noqa: F401
from support import ClusterCase, spawn, wait_until

PHASES = ("lookup", "queue", "transfer", "restore")
MIB = 1 << 20


def counts(node):
    latency = node.status()["get_latency"]
    return [latency[phase]["count"] for phase in PHASES]


class GetMetrics(ClusterCase):
    def start(self, *options):
        self.reader = self.add_node("--node-id", "1", *options)
        self.holder = self.add_node("--node-id", "2", *options)

    def hold_get(self, is_held, release):
        """Gets "a" and calls `release` once `is_held`. Returns the time it was surely held."""
        get = spawn(self, [*self.reader.objctl, "--timeout", "60000", "get", "name:a", "-"],
                    stdout=subprocess.DEVNULL)
        wait_until(is_held)
        since = time.monotonic()
        wait_until(lambda: is_held() and time.monotonic() - since > 0.2)
        release()
        self.assertEqual(get.wait(60), 0)
        return 0.2

    def assert_took_at_least(self, phase, seconds):
        latency = self.reader.status()["get_latency"]
        took = latency[phase]["sum_s"]
        self.assertGreaterEqual(took, seconds, latency)
        self.assertEqual(latency[phase]["buckets"],
                         [int(took <= bound) for bound in latency["bounds_s"]])
        self.assertEqual(counts(self.reader), [1, 1, 1, 0])

    def test_waiting_for_the_put_is_lookup(self):
        self.start()
        held = self.hold_get(lambda: self.reader.status()["cluster"]["wanted_objects"] == 1,
                             lambda: self.holder.put("a", 1000))
        self.assert_took_at_least("lookup", held)

    def test_waiting_for_memory_is_queue(self):
        self.start()
        self.reader.put("full", 14 * MIB)
        self.reader.run("pin", "--owner", "test", "name:full")
        self.holder.put("a", 8 * MIB)
        wait_until(lambda: b'"sealed"' in self.reader.run("where", "--json", "name:a"))
        held = self.hold_get(lambda: self.reader.status()["waiting"]["gets"] == 1,
                             lambda: self.reader.run("unpin", "--owner", "test", "name:full"))
        self.assert_took_at_least("queue", held / 2)  # the lookup may have taken some of it

    def test_a_slow_link_is_transfer(self):
        self.start("--pull-bandwidth", "16M")
        self.holder.put("a", 8 * MIB)
        self.reader.get("a")
        self.assert_took_at_least("transfer", 0.2)

    def test_a_read_of_another_nodes_storage_counts_as_a_restore_on_the_reader(self):
        self.start()
        self.holder.put("a", 10 * MIB)
        self.holder.put("evicts a", 10 * MIB)
        wait_until(lambda: b'"sealed"' not in self.reader.run("where", "--json", "name:a"))
        self.assertEqual(self.reader.get("a"), 10 * MIB)
        self.assertEqual(counts(self.reader), [1, 1, 1, 1])
        self.assertEqual(counts(self.holder), [0, 0, 0, 0])
        self.assertGreater(self.reader.status()["get_latency"]["restore"]["sum_s"], 0)

    def test_prefetches_and_local_hits_are_not_counted(self):
        self.start()
        self.holder.put("a", 1000)
        self.reader.run("prefetch", "name:a")
        wait_until(lambda: self.reader.status()["ledger"]["secondary"]["objects"] == 1)
        self.reader.get("a")
        self.assertEqual(counts(self.reader), [0, 0, 0, 0])

    def test_ucx_bytes_are_counted_at_both_ends(self):
        self.start("--transport", "ucx")
        sizes = (1024, 3 * MIB)  # one fits into a message, the other takes several reads
        for size in sizes:
            self.holder.put(str(size), size)
            self.reader.get(str(size))
        unused = {"sent_bytes": None, "received_bytes": 0, "received_from_bytes": {}}
        self.assertEqual(self.reader.status()["cluster"]["traffic"],
                         {"shm": unused, "verbs": unused,
                          "ucx": {"sent_bytes": 0, "received_bytes": sum(sizes),
                                  "received_from_bytes": {"2": sum(sizes)}}})
        self.assertEqual(self.holder.status()["cluster"]["traffic"]["ucx"],
                         {**unused, "sent_bytes": sum(sizes)})

    def test_shared_memory_bytes_are_counted_by_the_reader(self):
        self.start()
        self.holder.put("connects", 1024)
        self.reader.get("connects")
        wait_until(lambda: self.reader.status()["cluster"]["same_host"]["neighbours"] == 1)
        self.holder.put("a", MIB)
        self.reader.get("a")
        cluster = self.reader.status()["cluster"]
        read_bytes = cluster["same_host"]["read_bytes"]
        self.assertGreaterEqual(read_bytes, MIB)
        self.assertEqual(cluster["traffic"]["shm"]["received_from_bytes"], {"2": read_bytes})
        self.assertEqual(sum(each["received_bytes"] for each in cluster["traffic"].values()),
                         cluster["pulled_bytes"])


if __name__ == "__main__":
    unittest.main()
