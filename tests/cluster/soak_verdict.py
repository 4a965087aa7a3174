# SPDX-License-Identifier: Apache-2.0
"""The two rules of the soak test: which gauge grows, and which failed call has an excuse."""
import dataclasses
import math
import statistics

PARTS = 4
SAMPLES_MIN = 2 * 3 * PARTS  # a median of three ignores one outlier
STEP_ALLOWANCES_MAX = 3


def grows(samples, allowance):
    """Whether evenly spaced samples rise by more than `allowance` in their second half.

    The first half is the warm-up. Medians hide noise. One step of moderate size does not count,
    because an allocator or a table may reach a new peak at any time.
    """
    if len(samples) < SAMPLES_MIN:
        raise ValueError(f"{len(samples)} samples are too few; run for longer")
    half = samples[len(samples) // 2:]
    levels = [statistics.median(half[part * len(half) // PARTS:(part + 1) * len(half) // PARTS])
              for part in range(PARTS)]
    step = max(0, *(later - earlier for earlier, later in zip(levels, levels[1:])))
    return levels[-1] - levels[0] - min(step, STEP_ALLOWANCES_MAX * allowance) > allowance


@dataclasses.dataclass
class Fault:
    """It lasts until the cluster must have recovered."""

    kind: str
    began: float
    ended: float = math.inf


@dataclasses.dataclass
class FailedCall:
    what: str
    began: float
    ended: float
    causes: tuple[str, ...]  # the kinds of fault that can explain this error of this call

    def excuse(self, faults):
        """Returns the fault that explains the failure, or None."""
        return next((fault for fault in faults if fault.kind in self.causes
                     and fault.began <= self.ended and self.began <= fault.ended), None)
