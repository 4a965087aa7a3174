#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench/publish.py finds its places in the documents, and the README agrees with its source."""
import pathlib
import sys
import tempfile
import unittest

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
        table = publish.block(publish.PAGE.read_text(), "spread")[1]
        self.assertEqual(publish.block(publish.README.read_text(), "headlines")[1].strip(),
                         publish.headlines(table))

    def test_the_headlines_are_the_times_of_several_holders_also_where_objd_loses(self):
        peers = [*measure.SERVERS, measure.MPI]
        results = {"objd": [measure.Round(time, 5, 8, 100, 25) for time in (9, 3, 4)],
                   "Redis": [measure.Round(2, 2, 16, 100)]}
        rows = {label: measure.table_row(label, results, peers)
                for label in [*(row.label for row in measure.ROWS), *measure.HAND_OFFS]}
        times = "| first read | 4 s | **2 s** (0.5x) | - | - |"
        self.assertEqual(rows["first read"],
                         times + " 25.0% | 3 s to 9 s | 5 s | **8 s** | 16 s (2x) | - | - |")
        table = "\n".join(["machine", "versions", "", measure.table_head(peers), *rows.values()])
        self.assertEqual(publish.headlines(table).splitlines()[:5], [
            "machine", "", "| work | objd | Redis | memcached | Open MPI |",
            "|---|---|---|---|---|", times])


if __name__ == "__main__":
    unittest.main()
