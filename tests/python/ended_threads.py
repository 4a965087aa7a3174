# SPDX-License-Identifier: Apache-2.0
"""Tells whether a call has had threads of its own.

The CPU time of a process exceeds that of its living threads only by that of ended ones.
"""
import os
import pathlib
import time


def _has_quota_below_two_cpus():
    """It looks only where a container has its quota."""
    folder = pathlib.Path("/sys/fs/cgroup")
    files = [folder / name for name in ("cpu.max", "cpu/cpu.cfs_quota_us", "cpu/cpu.cfs_period_us")]
    words = " ".join(file.read_text() for file in files if file.exists()).split()
    return bool(words) and words[0].isdigit() and int(words[0]) < 2 * int(words[1])


HAS_CPUS = len(os.sched_getaffinity(0)) > 1 and not _has_quota_below_two_cpus()


def _ended_ns():
    """Returns a lower and an upper bound."""
    clocks = [~int(task) * 8 + 6 for task in os.listdir("/proc/self/task")]  # the kernel's encoding
    lows, highs = [], []
    for _ in range(10):
        before = sum(map(time.clock_gettime_ns, clocks))
        total = time.process_time_ns()
        lows.append(total - sum(map(time.clock_gettime_ns, clocks)))
        highs.append(total - before)
    return max(lows), min(highs)


def has_threads(call):
    before = _ended_ns()[1]
    call()
    return _ended_ns()[0] > before
