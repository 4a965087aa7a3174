#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""ci/lint.py fails bad new files and passes old ones, in scratch repositories with the real tools.
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

PROJECT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(PROJECT / "ci"))
from linters import new_files  # noqa: E402

# Neither the user's git settings nor the variables of a git hook may reach the scratch repository.
for variable in [name for name in os.environ if name.startswith("GIT_")]:
    del os.environ[variable]
os.environ.update(GIT_CONFIG_GLOBAL=os.devnull, GIT_CONFIG_NOSYSTEM="1")

LICENCE = "// SPDX-License-Identifier: Apache-2.0\n"
UNTYPED = "def twice(x):\n    return 2 * x\n"


def bad_c(function):
    return f"int {function}(int x) {{ return x == x; }}\n"


def text(word):
    return "".join(f"{word} line {number}\n" for number in range(10))


class Repository:
    def __init__(self, root):
        self.root = root

    def git(self, *arguments):
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments]
        return subprocess.run(command, cwd=self.root, capture_output=True, text=True,
                              check=True).stdout.strip()

    def write(self, files):
        for name, content in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(content, "utf-8")

    def move(self, source, target):
        os.renames(self.root / source, self.root / target)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "--allow-empty", "-m", "change")
        return self.git("rev-parse", "HEAD")

    def start(self, files):
        self.write(files)
        self.git("init", "-b", "main")
        self.baseline = self.commit()

    def lint(self, *arguments):
        """Returns the process, and the reported line of each check and file."""
        results = self.root.parent / "results"
        results.write_text("")
        environment = {**os.environ, "CI_RESULTS": str(results),
                       "XDG_CACHE_HOME": str(self.root.parent / "cache")}
        done = subprocess.run([sys.executable, PROJECT / "ci/lint.py", "--root", self.root,
                               "--baseline", self.baseline, *arguments],
                              env=environment, capture_output=True, text=True, check=False)
        return done, {line.split()[1]: line for line in results.read_text("utf-8").splitlines()}

    def clone(self, name, *options):
        clone = Repository(self.root.parent / name)
        self.git("clone", *options, self.root.as_uri(), clone.root)
        clone.baseline = self.baseline
        return clone


def scratch_repository(add_cleanup):
    directory = tempfile.TemporaryDirectory()
    add_cleanup(directory.cleanup)
    return Repository(pathlib.Path(directory.name).resolve() / "a clone é")


class Linters(unittest.TestCase):
    """The cases share one run of the tools over one repository."""

    @classmethod
    def setUpClass(cls):
        cls.repository = repository = scratch_repository(cls.addClassCleanup)
        settings = [".clang-tidy", "tests/.clang-tidy", ".flake8", "mypy.ini", ".gitignore"]
        repository.start({
            **{name: (PROJECT / name).read_text() for name in settings},
            "meson_options.txt": "option('fuzzers', type: 'boolean', value: false)\n",
            "base/old.hh": "inline " + bad_c("old") + "inline int load(int* p) { return ++*p; }\n",
            "base/old.cc": '#include "base/user.hh"\n#include "base/bad.h"\n' + bad_c("stays"),
            "base/before.cc": bad_c("moves"),
            "ci/old.py": "import os\nWRONG: int = ''\n" + UNTYPED,
            "ci/before.py": "import os\nMOVED: int = ''\n",
        })
        repository.move("base/before.cc", "base/moved.cc")
        repository.move("ci/before.py", "ci/moved.py")
        repository.write({
            "meson.build": "project('p', 'c', 'cpp', default_options: ['unity=on'])\n"
                           "static_library('l', 'base/old.cc', 'base/moved.cc', 'base/bad é.cc',\n"
                           "  'base/bad.c', 'base/good.cc', 'base/broken.cc', 'tests/bad_test.cc',"
                           "  cpp_args: ['-DFLAG=1', '-DROOT=' + meson.project_source_root()])\n"
                           "static_library('g', 'base/first.cc', 'base/second.cc')\n",
            "base/first.cc": "int first() { return 1; }\n",
            "base/second.cc": "int second() { int* none = nullptr; return *none; }\n",
            "base/bad é.cc": bad_c("source"),
            "base/bad.c": bad_c("c_source"),
            "base/bad.h": "static inline " + bad_c("c_header"),
            "base/bad.hh": "#pragma once\ninline " + bad_c("header"),
            "base/user.hh": '#pragma once\n#include "base/bad.hh"\n',
            "base/good.hh": "#pragma once\nstatic_assert(FLAG == 1);\n"
                            "inline int same(int x) { return x == x; }  // NOLINT\n",
            "base/good.cc": '#include <stddef.h>\n#include "base/good.hh"\n#include "base/old.hh"\n'
                            "int good() { return load(nullptr); }\n",
            "base/broken.cc": '#include "base/missing.hh"\n',
            "base/unlisted.cc": "int unlisted();\n",
            "ci/good.py": f"import old\n\nprint(old.twice(1))  # {'x' * 77}\n",
            "ci/long line.py": f"# {'x ' * 49}x\n",
            "ci/script": "#!/usr/bin/env python3\nimport os\nWRONG: int = ''\n",
        })
        repository.commit()
        repository.write({
            "tests/bad_test.cc": bad_c("test"),
            "ci/untyped.py": UNTYPED,
            "tests/untyped_test.py": UNTYPED,
            "tests/bad_test.py": "import os\n",
        })
        cls.done, cls.results = repository.lint()

    def assert_fails(self, test, reason):
        self.assertRegex(self.results.get(test, self.done.stderr), f"^fail .*{reason}")

    def assert_passes(self, test):
        self.assertEqual(self.results.get(test, self.done.stderr), f"pass {test}")

    def test_findings_fail_the_run(self):
        self.assertEqual(self.done.returncode, 1)

    def test_clang_tidy_fails_bad_sources_headers_and_tests(self):
        for name in ["base/bad%20é.cc", "base/bad.c", "base/bad.hh", "base/bad.h",
                     "tests/bad_test.cc"]:
            with self.subTest(name):
                self.assert_fails(f"clang-tidy/{name}", "misc-redundant-expression")

    def test_the_analyzer_fails_only_the_bad_source_of_a_group(self):
        self.assert_passes("clang-tidy/base/first.cc")
        self.assert_fails("clang-tidy/base/second.cc", "NullDereference")

    def test_a_source_that_does_not_compile_fails(self):
        self.assert_fails("clang-tidy/base/broken.cc", "file not found")

    def test_a_source_of_no_target_fails(self):
        self.assert_fails("clang-tidy/base/unlisted.cc", "no target compiles")

    def test_flake8_fails_bad_sources_scripts_and_tests(self):
        self.assert_fails("flake8/ci/long%20line.py", r"E501.*101 > 100")
        self.assert_fails("flake8/ci/script", "F401")
        self.assert_fails("flake8/tests/bad_test.py", "F401")

    def test_mypy_fails_bad_sources_and_scripts(self):
        self.assert_fails("mypy/ci/untyped.py", "no-untyped-def")
        self.assert_fails("mypy/ci/script", "assignment")

    def test_an_untyped_test_passes(self):
        self.assert_passes("flake8/tests/untyped_test.py")
        self.assertNotIn("mypy/tests/untyped_test.py", self.results)

    def test_new_files_may_use_bad_old_files(self):
        for test in ["clang-tidy/base/good.cc", "clang-tidy/base/good.hh", "flake8/ci/good.py",
                     "mypy/ci/good.py"]:
            self.assert_passes(test)

    def test_old_and_moved_files_are_not_checked(self):
        self.assertTrue(self.results)
        self.assertEqual([test for test in self.results if "old." in test or "moved." in test], [])

    def test_an_old_file_is_checked_when_named(self):
        _, results = self.repository.lint(self.repository.root / "ci/moved.py")
        self.assertEqual([line.split()[:2] for line in results.values()],
                         [["fail", "flake8/ci/moved.py"], ["fail", "mypy/ci/moved.py"]])

    def test_the_cache_serves_another_clone_until_an_included_file_changes(self):
        clone = self.repository.clone("another")
        clone.write({"tests/bad_test.cc": ""})
        entries = {path: path.stat().st_mtime_ns
                   for path in (clone.root.parent / "cache/objd-tidy").iterdir()}
        self.assertEqual(len(entries), 2, "the header passed with its source")
        done, _ = clone.lint(clone.root / "base/good.cc", clone.root / "base/good.hh")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        # clang-tidy did not run: every pass writes an entry.
        self.assertEqual(entries, {path: path.stat().st_mtime_ns
                                   for path in (clone.root.parent / "cache/objd-tidy").iterdir()})

        header = clone.root / "base/good.hh"
        header.write_text(header.read_text().replace("NOLINT", "a comment"))
        done, _ = clone.lint(clone.root / "base/good.cc")
        self.assertIn("misc-redundant-expression", done.stdout)


class NewFiles(unittest.TestCase):
    def setUp(self):
        self.repository = scratch_repository(self.addCleanup)
        self.repository.start({"a.cc": text("a"), "b é.py": "import os\n" + text("b")})

    def assert_new(self, *names):
        index = self.repository.root / ".git/index"
        before = index.read_bytes()
        found = new_files.new_files(self.repository.root, self.repository.baseline)
        self.assertEqual(found, list(names))
        self.assertEqual(index.read_bytes(), before)

    def rebaseline(self, files):
        self.repository.write(files)
        self.repository.baseline = self.repository.commit()

    def test_added_files_are_new_committed_or_not(self):
        self.repository.write({"committed": text("c")})
        self.repository.commit()
        self.repository.write({"staged": text("s"), "untracked ü": text("u")})
        self.repository.git("add", "staged")
        self.assert_new("committed", "staged", "untracked ü")

    def test_several_moves_and_rewrites_keep_a_file_old(self):
        for source, target in ("a.cc", "x/c.cc"), ("x/c.cc", "y/d ü.cc"):
            self.repository.move(source, target)
            self.repository.commit()
            self.repository.write({target: text(target)})
            self.repository.commit()
        self.repository.move("y/d ü.cc", "unstaged.cc")
        self.repository.git("mv", "b é.py", "staged.py")
        self.repository.write({"staged.py": text("rewritten")})
        self.assert_new()

    def test_a_move_on_a_merged_branch_is_followed(self):
        self.repository.git("switch", "-c", "side")
        self.repository.move("a.cc", "c.cc")
        self.repository.commit()
        self.repository.write({"c.cc": text("rewritten"), "side.cc": text("side")})
        self.repository.commit()
        self.repository.git("switch", "main")
        self.repository.move("b é.py", "d.py")
        self.repository.commit()
        self.repository.git("merge", "--no-edit", "side")
        self.assert_new("side.cc")

    def test_a_copy_is_new(self):
        shutil.copy(self.repository.root / "a.cc", self.repository.root / "copy.cc")
        self.assert_new("copy.cc")
        self.repository.commit()
        self.repository.move("a.cc", "x/a.cc")
        self.repository.write({"z.cc": text("a")})
        self.assert_new("copy.cc", "z.cc")

    def test_a_reused_path_is_new_and_a_restored_file_is_old(self):
        self.repository.git("rm", "a.cc", "b é.py")
        self.repository.commit()
        self.repository.write({"a.cc": text("other"), "b é.py": "import os\n" + text("b")})
        self.assert_new("a.cc")

    def test_tiny_old_files_do_not_exempt_unrelated_files(self):
        frame = LICENCE + "#pragma once\n#include <cstdint>\nnamespace obj {\n%s}\n"
        self.rebaseline({"one.hh": frame % "int one();\nint x;\n", "two.hh": frame % "int two();\n",
                         "empty.py": ""})
        self.repository.git("rm", "one.hh", "two.hh", "empty.py")
        self.repository.write({"six.hh": frame % "int six();\nint x;\n", "blank.py": "",
                               "ten.hh": frame % "int ten();\n"})
        self.repository.commit()
        self.assert_new("blank.py", "six.hh", "ten.hh")

    def test_a_tiny_file_stays_old_when_its_move_changes_most_lines(self):
        frame = '// {0}/t.hh -- a title\n#include "{0}/u.hh"\n#include "{0}/v.hh"\nint t();\n'
        self.rebaseline({"here/t.hh": frame.format("here")})
        self.repository.git("rm", "here/t.hh")
        self.repository.write({"there/t.hh": frame.format("there")})
        self.repository.commit()
        self.assert_new()

    def test_bad_old_files_pass_without_meson(self):
        self.repository.move("a.cc", "c.cc")
        done, results = self.repository.lint()
        self.assertEqual((done.returncode, results), (0, {}), done.stderr)
        self.assertFalse((self.repository.root / "build-lint").exists())

    def test_a_shallow_clone_is_told_the_fix(self):
        self.repository.commit()
        done, _ = self.repository.clone("shallow", "--depth=1").lint()
        self.assertEqual(done.returncode, 1)
        self.assertIn("git fetch --unshallow", done.stderr)


if __name__ == "__main__":
    unittest.main()
