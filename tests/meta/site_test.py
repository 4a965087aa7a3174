# SPDX-License-Identifier: Apache-2.0
"""ci/site on a small tree: what it renders, and the planted faults that it must find."""
import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
MANUAL = "docs/man/libobj.3.scd"
HOME = f"""# Home
## C++ & `a_b`
[heading](#c--a_b), [call]({MANUAL}#obj_get), [folder](client/)
1. outer
   - inner

| head |
|---|
| `a \\| b` |
"""


class Site(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "ci/manual", self.root / "ci/manual")
        for name in ("ci/site", "client/include/obj/obj.h", MANUAL):
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        settings = (ROOT / "mkdocs.yml").read_text().partition("\nnav:")[0]
        self.plant("mkdocs.yml", f"{settings}\nnav:\n- Home: README.md\n- C: {MANUAL}\n")
        self.plant("README.md", HOME)

    def plant(self, name: str, text: str) -> None:
        with (self.root / name).open("a") as file:
            file.write(text)

    def build(self, *complaints: str) -> None:
        done = subprocess.run([self.root / "ci/site"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1 if complaints else 0, done.stderr)
        for complaint in complaints:
            self.assertIn(complaint, done.stderr)

    def built(self, name: str) -> str:
        return (self.root / "build/site" / name).read_text()

    def test_renders_documents_manual_pages_and_sources(self) -> None:
        self.plant(MANUAL, "\n# KEYS\n\n*a_b* _C_D_ <e> \\*\n\tf\n\n[[ g\n:< h\n|  i\n:  j\n")
        self.build()
        self.assertRegex(self.built("index.html"), r"<li>outer\s*<ul>\s*<li>inner")
        self.assertIn("<td><code>a | b</code>", self.built("index.html"))
        self.assertIn("obj_get_newer", self.built("client/include/obj/obj.h.html"))
        manual = self.built(MANUAL.replace(".scd", ".html"))
        self.assertIn("a_b</h4>\n<p><b>a_b</b> <i>C_D</i> &lt;e&gt; *</p>\n<div", manual)
        self.assertIn("<tr><td>i</td>\n<td>j</td></tr>", manual)
        self.assertIn('<a href="#obj_get">obj_get()</a>', manual)
        index = json.loads(self.built("search/search_index.json"))
        self.assertIn("obj_get", [section["title"] for section in index["docs"]])

    def test_finds_broken_links_and_files_of_other_hosts(self) -> None:
        self.plant("README.md", f"\n[a](gone.md) [b](#gone) [c]({MANUAL}#lost) ![d](gone.png)\n"
                                "![e](https://example.invalid/e.png)\n")
        self.build("broken link: gone.md", "broken anchor: #gone", "libobj.3.html#lost",
                   "broken link: gone.png", "loads from another host")

    def test_finds_faults_of_the_navigation(self) -> None:
        self.plant("docs/limits.md", "# Limits\n")
        self.plant("mkdocs.yml", "- Gone: gone.md\n")
        self.build("lacks docs/limits.md", "names the absent gone.md")

    def test_finds_a_call_that_the_header_lacks(self) -> None:
        self.plant(MANUAL, "\n; obj.h from obj_gone\n")
        self.build("begins with obj_gone")


if __name__ == "__main__":
    unittest.main()
