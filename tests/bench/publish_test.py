#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench/publish.py finds its places in the documents, and the README agrees with its source."""
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
import publish  # noqa: E402

sys.path.insert(0, str(publish.ROOT / "bench/spread"))
import measure  # noqa: E402


class Publish(unittest.TestCase):
    def test_replaces_one_table_and_nothing_else(self):
        rest = "<!-- end -->\ntext\n<!-- b -->\nkept\n<!-- end -->\n"
        with tempfile.TemporaryDirectory() as folder:
            page = pathlib.Path(folder, "page.md")
            page.write_text(f"title\n<!-- a -->\nold\n{rest}")
            publish.fill(page, "a", "| new |\n")
            self.assertEqual(page.read_text(), f"title\n<!-- a -->\n\n| new |\n\n{rest}")

    def test_separates_the_aims_from_the_results(self):
        results, aims = publish.split_aims(
            "machine\n| work | time | aim | met |\n|---|---|---|---|\n"
            "| a | 1 s | >= 2 | yes |\n| b | 3 s | - | - |\n")
        self.assertEqual(results, "machine\n| work | time |\n|---|---|\n| a | 1 s |\n| b | 3 s |")
        self.assertEqual(aims, "| work | aim | met |\n|---|---|---|\n| a | >= 2 | yes |")

    def test_each_table_is_on_its_page(self):
        for name, page in {**publish.TABLES, "adapter aims": publish.FIGURES}.items():
            self.assertTrue(publish.block(page.read_text(), name)[1].strip())

    def test_the_readme_has_the_published_values(self):
        self.assertEqual(publish.block(publish.README.read_text(), "headlines")[1].strip(),
                         publish.headlines(publish.PAGE.read_text()))

    def test_the_headlines_name_each_peer_and_machine(self):
        page = ("<!-- a -->\n2 CPUs (A), Linux 6\n| work | objd | Ray | Redis | Open MPI |\n|-|\n"
                "| get | 2 s | 2000 s (1,000x) | - | **1 s** (0.5x) |\n<!-- end -->\n"
                "<!-- b -->\n4 CPUs (B), Linux 6\n"
                "| work | objd | baseline in the same run | speed-up |\n|-|\n"
                "| save | 1 s | files: 3 s | 3 |\n<!-- end -->\n")
        with mock.patch.object(publish, "HEADLINES", [("a", "get", ", small"), ("b", "save", "")]):
            lines = publish.headlines(page).splitlines()
        self.assertEqual(lines[0], "2 CPUs (A) or 4 CPUs (B), TCP on loopback.")
        self.assertEqual(lines[4:], ["| get, small | 2 s | Ray 1,000x, Open MPI 0.5x |",
                                     "| save | 1 s | files 3x |"])

    def test_a_table_names_its_release_once(self):
        for text in ("| new |", "objd 9.8.7, Redis 7\n| new |"):
            with mock.patch.object(publish, "fill") as fill:
                publish.publish("verbs", text, "objd 9.8.7")
            self.assertEqual(fill.call_args_list[0].args[2].count("objd 9.8.7"), 1)

    def test_several_holders_keep_all_rows_and_the_least_cpu_time_of_a_peer(self):
        peers = [*measure.SERVERS, measure.MPI]
        results = {"objd": [measure.Round(time, 5, 8, 100, 25) for time in (9, 3, 4)],
                   "Redis": [measure.Round(2, 2, 16, 100)],
                   "memcached": [measure.Round(8, 8, 80, 100)]}
        rows = {label: measure.table_row(label, results, peers)
                for label in [*(row.label for row in measure.ROWS), *measure.HAND_OFFS]}
        times = "| first read | 4 s | **2 s** (0.5x) | 8 s (2x) | - |"
        self.assertEqual(rows["first read"], times +
                         " 25.0% | 3 s to 9 s | 5 s | **8 s** | 16 s (2x) | 80 s (10x) | - |")
        table = "\n".join(["machine", "versions", "", measure.table_head(peers), *rows.values()])
        lines = publish.shorten_spread(table).splitlines()
        self.assertEqual(len(lines), len(table.splitlines()))
        self.assertIn(times + " 25.0% | 3 s to 9 s | **8 s** | 16 s (2x) |", lines)


if __name__ == "__main__":
    unittest.main()
