#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A guest boots again if it hangs before its command, and never once that has begun."""
import importlib
import pathlib
import sys
import tempfile
import types
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "ci" / "rxe"))
guest_job = importlib.import_module("guest_job")

STALL = "echo 'rcu: INFO: rcu_preempt detected stalls on CPUs/tasks:'"
BEGIN = "touch devices.log"
END = "echo 0 > new; mv new status"


def run(*boots):
    """Each boot is the next script. Returns the failure, and how many guests hung."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        guest_job.prepare(folder, ["true"], {})
        hangs = []
        boot = types.SimpleNamespace(command=["sh", "-c", f'cd {name}; eval "$BOOT"; sleep 60'],
                                     environment={"BOOT": boots[0]})

        def say(sentence):
            hangs.append(sentence)
            boot.environment["BOOT"] = boots[len(hangs)]

        return guest_job.execute(boot, folder, 20, say).failure, len(hangs)


class Boot(unittest.TestCase):
    def test_a_stalled_boot_is_repeated(self):
        self.assertEqual(run(STALL, f"{BEGIN}; {END}"), ("", 1))

    def test_a_silent_boot_is_repeated(self):
        with mock.patch.object(guest_job, "BOOT_LIMIT_S", 0.1):
            self.assertEqual(run(":", ":", f"{BEGIN}; {END}"), ("", 2))

    def test_the_last_boot_is_judged(self):
        failure, hangs = run(STALL, STALL, f"{STALL}; exit")
        self.assertIn("its kernel complained", failure)
        self.assertEqual(hangs, 2)

    def test_a_stall_during_the_command_fails_the_run(self):
        failure, hangs = run(f"{BEGIN}; {STALL}; {END}")
        self.assertIn("its kernel complained", failure)
        self.assertEqual(hangs, 0)


if __name__ == "__main__":
    unittest.main()
