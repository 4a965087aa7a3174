#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A cluster whose live data stays the same does not grow with its age, and its calls succeed.

Three nodes run the paced work of soak_work.py. A fourth comes and goes under ever new ids, and the
leader restarts once. The test fails for a wrong byte, a lost kept object, a crash, a gauge that
grows, or a failed call that no fault explains. Memory and disks need three minutes to fill, so a
run of less than ten may take that for growth.
Needs objd, objdir, objctl and etcd in PATH, and the Python package and tests/ in PYTHONPATH.
"""
import argparse
import collections
import contextlib
import itertools
import signal
import statistics
import sys
import threading
import time
import traceback

import objd
import soak_gauges
import soak_work
from soak_site import Abandoned, Site
from soak_verdict import grows
from support import DEADLINE

SAMPLES = 120


@contextlib.contextmanager
def working(site, periods, problems):
    """Repeats each kind of work in a thread. An exception other than a call's is a problem."""
    is_over = threading.Event()

    def repeat(work, period_s):
        for number in itertools.count():
            due = site.now() + period_s
            try:
                work(site, number)
            except Abandoned:
                pass
            except Exception:
                problems.append(traceback.format_exc())
            if is_over.wait(max(0, due - site.now())):
                return

    threads = [threading.Thread(target=repeat, args=each, daemon=True) for each in periods.items()]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        is_over.set()
        for thread in threads:
            thread.join(4 * DEADLINE)
            if thread.is_alive():
                problems.append("a call never returned")


def crashes(site):
    return [f"{name} has ended with status {daemon.process.returncode}"
            for name, daemon in site.daemons.items() if daemon.has_ended()]


def watch(site, seconds, problems):
    """Returns the samples of each gauge. It stops at the first problem."""
    series = collections.defaultdict(list)
    for sample in range(1, SAMPLES + 1):
        time.sleep(max(0, sample * seconds / SAMPLES - site.now()))
        if problems or crashes(site):
            break
        for key, value in soak_gauges.measure(site).items():
            series[key].append(value)
        # Early, so that the new leader has warmed up when the second half begins.
        if sample == SAMPLES // 4:
            site.restart_leader()
    return series


def losses(site, names):
    for name in names:
        try:
            soak_work.expect(name, site.stores[0].get(name, DEADLINE))
        except (objd.Error, AssertionError) as error:
            yield f"a kept object is lost: {error}"
    if count := site.nodes[0].cluster()["lost_objects"]:
        yield f"the leader counts {count} lost objects"


def judge_gauges(series):
    print(f"\n{'gauge':28}{'start':>10}{'middle':>10}{'end':>10}")
    for (owner, gauge), samples in series.items():
        is_growing = len(samples) == SAMPLES and grows(samples, soak_gauges.ALLOWANCES[gauge])
        start, middle, end = (statistics.median_low(samples[first:][:5])
                              for first in (0, len(samples) // 2, -5))
        print(f"{owner:14}{gauge:14}{start:10}{middle:10}{end:10}{'  grows' if is_growing else ''}")
        if is_growing:
            yield f"{owner}: {gauge} grows from {middle} to {end} in the second half"


def judge_calls(site):
    print(f"\n{'call':28}{'count':>10}{'slowest s':>10}")
    for name, count in sorted(site.calls.items()):
        print(f"{name:28}{count:10}{site.slowest_s[name]:10.2f}")
    for call in site.failed_calls:
        if fault := call.excuse(site.faults):
            print(f"{fault.kind} explains: {call.what}")
        else:
            yield f"a call failed without a fault: {call.what}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seconds", type=float, help="for how long the work runs")
    seconds = parser.parse_args().seconds
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the daemons end too
    problems, kept = [], soak_work.KeptObjects()
    with Site() as site:
        site.start()
        soak_work.put_lasting(site)
        with working(site, soak_work.periods(kept), problems):
            series = watch(site, seconds, problems)
        problems += crashes(site) or losses(site, soak_work.LASTING + kept.names)
    problems += [*judge_gauges(series), *judge_calls(site)]
    print("", *[f"FAILED: {problem}" for problem in problems] or ["passed"], sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
