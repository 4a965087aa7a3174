# SPDX-License-Identifier: Apache-2.0
"""Each kind of transfer works once, and the counters show that verbs carried all its bytes.

The daemons choose their transport themselves, as users' do. The test is short enough for QEMU.
"""
import concurrent.futures
import glob
import json
import os
import random
import sys
import tempfile
import time
import unittest

import objd
from objd._core import read_report
from support.places import is_here

KIB, MIB = 1 << 10, 1 << 20
PATIENCE_S = 120
BROADCAST_BYTES = 4 * MIB  # the least for which the directory makes a tree


def report(node):
    """Not by objctl, whose start takes seconds in QEMU."""
    return json.loads(read_report(node, 0))["cluster"]


class EachTransfer(unittest.TestCase):
    @classmethod
    def start(cls, memory, **settings):
        return cls.enterClassContext(objd.start(
            memory, listen="127.0.0.1:0", net_devices="lo", same_host="off", objects_max=1024,
            huge_pages="off", poll_us=0, stop_timeout_s=0, rdma_timeout=18, **settings))

    @classmethod
    def setUpClass(cls):
        disk = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.holder = cls.start("6M", pool="off", spill_directory=disk,
                               local_fs_capacity_threshold=1)
        directory = report(cls.holder)["directory"]
        cls.reader = cls.start("32M", directory=directory)
        cls.giver = cls.start("6M", directory=directory, pool="give")
        cls.counted_bytes = 0

    def put(self, name, size, **options):
        data = random.randbytes(size)
        self.holder.put(name, data, timeout=PATIENCE_S, **options)
        self.addCleanup(self.holder.delete, name)
        return data

    def expect_over_verbs(self, least_bytes):
        """Since the last call."""
        reports = [report(node)["traffic"] for node in (self.holder, self.reader, self.giver)]
        received = {way: sum(each[way]["received_bytes"] for each in reports) for way in reports[0]}
        before, EachTransfer.counted_bytes = self.counted_bytes, received.pop("verbs")
        self.assertEqual(received, {"ucx": 0, "shm": 0})
        self.assertGreaterEqual(self.counted_bytes - before, least_bytes)

    def expect_get(self, key, data):
        self.assertTrue(self.reader.get(key, PATIENCE_S) == data)
        self.expect_over_verbs(len(data))

    def test_get(self):
        self.expect_get("small", self.put("small", 4 * KIB))

    def test_large_pull(self):
        self.expect_get("large", self.put("large", 3 * MIB))

    def test_ticket(self):
        data = self.put("ticketed", 4 * KIB)
        self.expect_get(self.holder.ticket("ticketed"), data)

    def test_ranges(self):
        data = self.put("ranges", 256 * KIB)
        with objd.connect(self.giver.socket) as fresh:  # its first read goes through objd
            parts = fresh.read_ranges([("ranges", 7, 100), ("ranges", KIB, 99 * KIB)], PATIENCE_S)
        self.assertTrue(parts == [data[7:107], data[KIB:100 * KIB]])
        self.expect_over_verbs(99 * KIB + 100)

    def test_registered_buffer(self):
        data, buffer = self.put("registered", MIB), self.reader.allocate(MIB)
        self.reader.get_into("registered", buffer, PATIENCE_S)
        self.assertTrue(buffer == data)
        self.expect_over_verbs(MIB)

    def test_direct_read(self):
        data = self.put("direct", 4 * KIB)
        before, deadline = report(self.reader)["direct"], time.monotonic() + PATIENCE_S
        while report(self.reader)["direct"]["verbs_bytes"] == before["verbs_bytes"]:
            self.assertLess(time.monotonic(), deadline)
            for _ in range(4):
                self.assertEqual(self.reader.read("direct", PATIENCE_S), data)
        self.expect_over_verbs(len(data))

    def test_replica(self):
        data = self.put("replica", 100 * KIB, replicas=3)
        self.expect_over_verbs(2 * len(data))
        self.assertTrue(self.reader.get("replica", 0) == data)

    def test_replicated_replace(self):
        self.put("replaced", KIB)
        data = self.put("replaced", 100 * KIB, replicas=3, replace=True)
        self.expect_over_verbs(2 * len(data))
        self.assertTrue(self.reader.get("replaced", PATIENCE_S) == data)

    def test_spilled_read(self):
        data = self.put("spilled", 2 * MIB)
        self.holder.create("leaves no room", 5 * MIB, timeout=PATIENCE_S).abort()
        deadline = time.monotonic() + PATIENCE_S
        while self.reader.lookup(["spilled"], PATIENCE_S)[0].place != "remote storage":
            self.assertLess(time.monotonic(), deadline)
        self.expect_get("spilled", data)

    def test_broadcast(self):
        data = self.put("broadcast", BROADCAST_BYTES)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            self.assertTrue(all(threads.map(lambda node: node.get("broadcast", PATIENCE_S) == data,
                                            (self.reader, self.giver))))
        self.expect_over_verbs(2 * len(data))

    def test_pool(self):
        values = {f"pooled/{number}": random.randbytes(MIB) for number in range(7)}
        self.addCleanup(self.giver.delete_prefix, "pooled/")
        for name, data in values.items():
            self.giver.put(name, data, timeout=PATIENCE_S)
        moved = [name for name in values if not is_here(self.giver, name)]
        self.expect_over_verbs(max(len(moved), 1) * MIB)
        self.assertTrue(self.reader.get(moved[0], PATIENCE_S) == values[moved[0]])


if __name__ == "__main__":
    if "OBJ_CARDS_FOLDER" not in os.environ and not glob.glob("/sys/class/infiniband/*"):
        print("skipped: this machine has no RDMA device")
        sys.exit(77)
    unittest.main(verbosity=2)
