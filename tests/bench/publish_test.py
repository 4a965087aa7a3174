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

    def test_the_readme_has_the_values_of_the_performance_page(self):
        page, readme = publish.PAGE.read_text(), publish.README.read_text()
        for name in publish.TABLES:
            self.assertTrue(publish.block(page, name)[1].strip())
        self.assertEqual(publish.block(readme, "headlines")[1].strip(), publish.headlines(page))
        self.assertEqual(publish.block(readme, "reads")[1].strip(), publish.reads(page))
        self.assertIn("| remote read, 4 KiB of a random holder |", readme)
        for label, _ in publish.HEADLINES.values():
            self.assertIn(f"| {label} |", readme)
        self.assertIn(f"]({publish.PLOT.relative_to(publish.ROOT)})", readme)


if __name__ == "__main__":
    unittest.main()
