#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The comparison's checks, table and plot, on a made-up system that runs in this process."""
import pathlib
import re
import sys
import unittest
from xml.etree import ElementTree

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench/peers"))
import report  # noqa: E402
import work  # noqa: E402

PLAN = work.Plan({work.SMALL: 2, 8 * work.KIB: 2}, multi_get_count=3, broadcast_size=work.MIB,
                 nodes=3, rounds=1, memory_bytes=0)
RESULTS = {"objd": {"put, 4 KiB": 2e-6, "remote get, a <b>": 0.017},
           "Ray": {"put, 4 KiB": 3.1e-3, "remote get, a <b>": 0.0085}}


class DictNode(work.Node):
    def __init__(self, objects):
        self.objects = objects

    def version(self):
        return "1.0"

    def prepare(self, serial, data):
        return serial, bytes(data)

    def put(self, key, value):
        self.objects[key] = value
        return key

    def get(self, handle):
        return self.objects[handle]

    def get_many(self, handles):
        return [self.objects[handle] for handle in handles]

    def get_broadcast(self, handle):
        return self.objects[handle]

    def delete(self, handles):
        for handle in handles:
            del self.objects[handle]


class DictCluster:
    def __init__(self):
        self.objects, self.results = {}, {}
        self.nodes = [DictNode(self.objects) for _ in range(PLAN.nodes)]
        self.workers = [work.Worker(node, PLAN) for node in self.nodes]

    def start(self, rank, method, *arguments):
        self.results[rank] = getattr(self.workers[rank], method)(*arguments)

    def finish(self, rank):
        return self.results.pop(rank)


class Work(unittest.TestCase):
    def test_gives_each_row_in_order_and_leaves_no_object(self):
        cluster = DictCluster()
        version, times = work.Run(cluster, PLAN).measure()
        self.assertEqual((version, cluster.objects), ("1.0", {}))
        self.assertEqual(list(times), [
            "put, 4 KiB", "put, 8 KiB", "local get, 4 KiB", "local get, 8 KiB", "remote get, 4 KiB",
            "remote get, 8 KiB", "remote read, 4 KiB", "remote read, 8 KiB",
            "remote read, 4 KiB of a random holder", "multi-get, 3 x 4 KiB",
            "broadcast, 1 MiB to 2 nodes"])
        self.assertGreater(min(times.values()), 0)

    def test_wrong_bytes_and_warm_objects_fail_the_run(self):
        def flipped(data):
            return data[:-1] + bytes([data[-1] ^ 1])

        faults = [(0, "get", lambda data: data[:-1], "wrong"), (1, "get", flipped, "wrong"),
                  (1, "get_many", lambda results: results[::-1], "wrong"),
                  (1, "read", flipped, "wrong"), (2, "get_broadcast", flipped, "wrong"),
                  (1, "has_any", lambda _: True, "before its first get")]
        for rank, method, spoil, words in faults:
            cluster = DictCluster()
            honest = getattr(cluster.nodes[rank], method)
            setattr(cluster.nodes[rank], method, lambda handle: spoil(honest(handle)))
            with self.subTest(method), self.assertRaisesRegex(work.ComparisonError, words):
                work.Run(cluster, PLAN).measure()


class Report(unittest.TestCase):
    def test_times_have_three_digits_and_a_unit(self):
        self.assertEqual([report.time_text(time) for time in (2.104e-7, 9.996e-4, 0.01234, 4.1)],
                         ["210 ns", "1 ms", "12.3 ms", "4.1 s"])

    def test_table_marks_the_fastest_also_where_objd_loses(self):
        self.assertEqual(report.table(RESULTS).splitlines(), [
            "| work | objd | Ray |", "|---|---|---|",
            "| put, 4 KiB | **2 us** | 3.1 ms (1,600x) |",
            "| remote get, a <b> | 17 ms | **8.5 ms** (0.5x) |"])

    def test_plot_puts_each_time_between_its_ticks(self):
        svg = ElementTree.fromstring(report.plot(RESULTS, ["A & B"]))
        texts = {each.text: float(each.get("x")) for each in svg.findall("{*}text")}
        self.assertLessEqual({"objd", "Ray", "remote get, a <b>", "A & B"}, set(texts))
        marks = [float(re.search(r"[\d.]+", each.get("transform"))[0])
                 for each in svg.findall("{*}path[@transform]")][len(RESULTS):]  # after the legend
        ticks = [("1 us", "10 us"), ("1 ms", "10 ms"), ("10 ms", "100 ms"), ("1 ms", "10 ms")]
        for x, (left, right) in zip(marks, ticks, strict=True):
            self.assertTrue(texts[left] < x < texts[right], (left, right))


if __name__ == "__main__":
    unittest.main()
