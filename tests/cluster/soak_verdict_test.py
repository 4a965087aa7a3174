#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The rules of the soak test, on series and histories that are made up."""
import random
import unittest

from soak_verdict import FailedCall, Fault, grows

ALLOWANCE = 100


def series(shape, noise=0):
    """`shape` maps the elapsed share of the run to the gauge's rise."""
    draw = random.Random(1)
    return [5000 + shape(index / 120) + draw.uniform(-noise, noise) for index in range(120)]


class Growth(unittest.TestCase):
    def test_accepts_a_bounded_gauge(self):
        for name, samples in {
            "flat": series(lambda share: 0),
            "noisy": series(lambda share: 0, noise=150),
            "warm-up": series(lambda share: 9000 * min(share, 0.5), noise=30),
            "one step": series(lambda share: 300 * (share > 0.8), noise=30),
            "a spike at the end": series(lambda share: 9000 * (share > 0.96)),
            "sawtooth": series(lambda share: 8000 * (share % 0.0417)),
            "falling": series(lambda share: -2000 * share),
        }.items():
            with self.subTest(name):
                self.assertFalse(grows(samples, ALLOWANCE))

    def test_finds_a_leak(self):
        for name, samples in {
            "slow": series(lambda share: 450 * share),
            "below noise": series(lambda share: 900 * share, noise=150),
            "late": series(lambda share: 2000 * max(0, share - 0.7)),
            "in steps": series(lambda share: 150 * int(share * 8)),
            "in one large step": series(lambda share: 500 * (share > 0.8)),
        }.items():
            with self.subTest(name):
                self.assertTrue(grows(samples, ALLOWANCE))

    def test_refuses_too_few_samples(self):
        self.assertRaises(ValueError, grows, list(range(10)), ALLOWANCE)


class Excuses(unittest.TestCase):
    FAULTS = [Fault("death", 10, 20), Fault("restart", 50)]

    def excuse(self, began, ended, *causes):
        return FailedCall("put", began, ended, causes).excuse(self.FAULTS)

    def test_a_fault_explains_a_call_that_overlaps_it(self):
        for began, ended in (5, 11), (12, 13), (19, 30), (5, 30):
            self.assertEqual(self.excuse(began, ended, "restart", "death"), self.FAULTS[0])
        self.assertEqual(self.excuse(90, 91, "restart"), self.FAULTS[1])

    def test_a_fault_explains_no_earlier_or_later_call(self):
        for began, ended in (1, 9), (21, 49):
            self.assertIsNone(self.excuse(began, ended, "restart", "death"))

    def test_a_fault_explains_no_call_that_does_not_depend_on_it(self):
        self.assertIsNone(self.excuse(12, 13, "restart"))
        self.assertIsNone(self.excuse(12, 13))


if __name__ == "__main__":
    unittest.main()
