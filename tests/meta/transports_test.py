# SPDX-License-Identifier: Apache-2.0
"""tests/transports/run fails a test that avoids verbs, and finds one that its list lacks."""
import json
import os
import pathlib
import subprocess
import unittest

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "transports"


def daemon(*transports, status=0):
    lines = "".join(f"objd[7] moves objects over {each}\n" for each in transports)
    return ["sh", "-c", f'printf "{lines}" >> "$OBJD_TRANSPORT_TRACE"; exit {status}']


def call(program, *arguments, **options):
    return subprocess.run([FOLDER / program, *arguments], capture_output=True, text=True,
                          env={**os.environ, "OBJ_TEST_HAS_DEVICE": "1"}, **options)


class Transports(unittest.TestCase):
    def test_only_a_success_over_verbs_alone_passes(self):
        for command, status in ((daemon("verbs"), 0), (daemon("verbs", status=3), 1), (daemon(), 1),
                                (daemon("verbs", "ucx"), 1), (daemon("shm", "verbs"), 1),
                                (daemon(status=77), 77)):
            with self.subTest(command):
                self.assertEqual(call("run", "one", "new", *command).returncode, status)

    def test_a_test_that_moves_objects_without_verbs_must_be_listed(self):
        for name, command, status in (("tools/nodes", daemon("ucx"), 0),
                                      ("tools/new", daemon("ucx"), 1),
                                      ("tools/new", daemon("shm"), 1),
                                      ("verbs/new", daemon("ucx", "verbs"), 0),
                                      ("tools/nodes", daemon(), 1)):
            with self.subTest((name, command)):
                log = json.dumps({"name": name, "command": command,
                                  "stderr": call("traced", *command).stderr})
                self.assertEqual(call("run", "unlisted", "-", input=log).returncode, status)

    def test_the_wrapper_keeps_the_exit_status(self):
        self.assertEqual(call("traced", *daemon(status=77)).returncode, 77)


if __name__ == "__main__":
    unittest.main()
