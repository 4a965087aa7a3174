# SPDX-License-Identifier: Apache-2.0
"""What every part of the comparison gets: daemons, a folder in memory, and a way to time work."""
import dataclasses
import pathlib
import statistics
import time
from collections.abc import Callable

import objd

KIB, MIB = 1 << 10, 1 << 20
Work = Callable[[], object]


@dataclasses.dataclass(frozen=True)
class Row:
    work: str  # its kind, a comma, and the details
    seconds: float
    baseline: str
    baseline_seconds: float
    aim: float | None = None  # the least speed-up

    @property
    def speed_up(self) -> float:
        return self.baseline_seconds / self.seconds


@dataclasses.dataclass(frozen=True)
class Bench:
    is_quick: bool  # then sizes are tiny, and times mean nothing
    folder: pathlib.Path  # empty, on tmpfs
    store: objd.Store  # a node without a cluster: 1.25 GiB, or 64 MiB in a quick run
    near: objd.Store  # these two are a cluster over TCP, with at least three quarters of that each
    far: objd.Store

    @property
    def rounds(self) -> int:
        return 1 if self.is_quick else 5

    def compare(self, work: str, ours: Work, baseline: str, theirs: Work, *,
                aim: float | None = None, before: Work = lambda: None,
                clock: Callable[[], float] = time.perf_counter) -> Row:
        """Takes the medians of alternating runs, after one of each that warms up.

        `before` precedes each run of either side. Neither it nor freeing a result is timed.
        """
        times: tuple[list[float], list[float]] = [], []
        for _ in range(1 + self.rounds):
            for side, run in zip(times, (ours, theirs)):
                before()
                start = clock()
                result = run()
                side.append(clock() - start)
                del result
        return Row(work, statistics.median(times[0][1:]), baseline,
                   statistics.median(times[1][1:]), aim)


def check(is_right: object, what: str) -> None:
    if not is_right:
        raise RuntimeError(f"{what} gave wrong data")


def size_text(size: int) -> str:
    return next(f"{size // scale} {unit}" for unit, scale in
                (("GiB", 1 << 30), ("MiB", MIB), ("KiB", KIB), ("B", 1)) if size % scale == 0)
