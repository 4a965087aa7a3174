#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The configuration files that a daemon's manual pages show: the daemon takes each as it stands.

Usage: config_examples_test.py PROGRAM MANUAL_PAGE...
"""
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

PROGRAM, *PAGES = sys.argv[1:]
LINE = re.compile(r"(\w+) = (\S+)( +# .*)?")


def examples():
    """The literal blocks that hold nothing but lines of a configuration file."""
    for page in PAGES:
        text = pathlib.Path(page).read_text()
        for block in re.findall(r"^```\n(.*?)^```$", text, flags=re.DOTALL | re.MULTILINE):
            if all(LINE.fullmatch(line) for line in block.splitlines()):
                yield block


class ConfigExamples(unittest.TestCase):
    def test_each_is_in_force_line_by_line(self):
        blocks = list(examples())
        self.assertGreater(len(blocks), 0)
        for block in blocks:
            with self.subTest(block), tempfile.TemporaryDirectory() as folder:
                secret = pathlib.Path(folder, "secret")
                secret.write_text("s" * 16)
                secret.chmod(0o600)
                text = block.replace("/etc/objd/secret", str(secret))
                config = pathlib.Path(folder, "example.conf")
                config.write_text(text)
                done = subprocess.run([PROGRAM, "--config", config, "--print-config"], text=True,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                self.assertEqual(done.returncode, 0, done.stdout)
                for line in text.splitlines():
                    key, value, _ = LINE.fullmatch(line).groups()
                    self.assertIn(f'# {config}\n{key} = "{value}"\n', done.stdout)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
