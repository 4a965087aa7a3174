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
        page, readme = publish.FIGURES.read_text(), publish.README.read_text()
        self.assertEqual(publish.block(readme, "headlines")[1].strip(), publish.headlines(page))
        for label, _ in publish.HEADLINES.values():
            self.assertIn(f"| {label} |", readme)
        self.assertIn(f"]({publish.PLOT.relative_to(publish.ROOT)})", readme)


if __name__ == "__main__":
    unittest.main()
