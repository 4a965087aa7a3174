#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Moves pages of 80 MiB through vLLM's manager of tiers, to objd and to vLLM's file tier on tmpfs.

Run it with the Python of the tier `engines`. Below tests/cards/on-cards it reads over verbs, and
fails if a CPU copies a remote page. "vLLM" in docs/internals/figures.md has the method.
"""
import argparse
import contextlib
import ctypes
import importlib
import importlib.metadata
import importlib.util
import os
import pathlib
import shutil
import statistics
import sys
import tempfile
import time
import tracemalloc
from collections.abc import Callable
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
TESTS = HERE.parents[1] / "tests/python"
sys.path.append(str(HERE.parent / "peers"))
import compare  # noqa: E402
import isolation  # noqa: E402
import report  # noqa: E402

PAGE = 80 << 20
PAGES = 4
WARM_UP_ROUNDS = 3  # after which the process has mapped all of the rows and of the arena
ROUNDS = 15
HAS_CARDS = "OBJ_CARDS_FOLDER" in os.environ
MEMCPY = "one thread's memcpy"


class Bench(contextlib.ExitStack):
    """objd's tier on two nodes, and the file tier."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self._support = importlib.import_module("support")
        self._host = importlib.import_module("host_tier")
        self._folder = folder
        cluster = self.enter_context(self._support.Cluster(
            transport="verbs" if HAS_CARDS else "ucx", net_devices="lo", same_host="off"))
        self._near, self._far = (cluster.add_private("512M", huge_pages="auto") for _ in range(2))
        self._objd, self._remote, self._files = (
            self.enter_context(self._host.HostTier(tier, PAGE, PAGES)) for tier in (
                self._host.of_objd(self._near, timeout=60),
                self._host.of_objd(self._far, timeout=60), {"type": "fs", "root_dir": str(folder)}))
        self.times: dict[str, list[float]] = {}

    def one_round(self, number: int) -> None:
        keys = self._host.keys_of(f"{number} {page}" for page in range(PAGES))
        self._time(MEMCPY, lambda: ctypes.memmove(
            self._remote.rows.ctypes.data, self._objd.rows.ctypes.data, PAGES * PAGE))
        for name, tier in ("objd", self._objd), ("file tier", self._files):
            self._time(f"{name}, save", self._saver(tier, keys, number))
            self._load(f"{name}, local load", tier, keys, number)
        self._load("objd, remote load", self._remote, keys, number)
        self._near.delete_prefix("kv/")
        for each in self._folder.iterdir():
            shutil.rmtree(each)

    def copies(self) -> tuple[float, float]:
        """Returns how often a CPU copies each byte of a save, and of a remote load over verbs."""
        keys = self._host.keys_of(range(PAGES))
        save, before = self._saver(self._objd, keys, 0), self._direct_bytes()
        tracemalloc.start()
        save()
        staged_pages = tracemalloc.get_traced_memory()[1] // (PAGE // 100) / 100
        tracemalloc.stop()
        self._load("", self._remote, keys, 0)
        return 1 + min(staged_pages, 1), 1 - (self._direct_bytes() - before) / (PAGES * PAGE)

    def _direct_bytes(self) -> int:
        return int(self._support.status(self._far)["buffers"]["rdma_direct_bytes"])

    def _time(self, label: str, call: Callable[[], Any]) -> Any:
        began = time.perf_counter()
        result = call()
        self.times.setdefault(label, []).append(time.perf_counter() - began)
        return result

    def _saver(self, tier: Any, keys: list[bytes], number: int) -> Callable[[], None]:
        """Fills the rows, as a GPU would, and returns the call that saves them."""
        def save() -> None:
            saving.close()
            tier.drain()

        tier.forget()
        saving = contextlib.ExitStack()
        for page, row in enumerate(saving.enter_context(tier.saving(keys))):
            row[:] = number + page
        return save

    def _load(self, label: str, tier: Any, keys: list[bytes], number: int) -> None:
        tier.forget()
        tier.rows[:, ::4096] = 255
        rows = self._time(label, lambda: tier.load(keys))
        if [(row.min(), row.max()) for row in rows] != [(number + page,) * 2
                                                        for page in range(PAGES)]:
            raise RuntimeError(f"{label}: the pages are missing or wrong")


def start_again_isolated(build: pathlib.Path, is_quick: bool) -> None:
    if importlib.util.find_spec("vllm") is None:
        raise RuntimeError(f"{sys.executable} lacks vLLM; use the Python of the tier engines")
    if not any(build.glob("python/objd/_core*.so")):
        raise RuntimeError(f"{build} lacks objd's Python package; name a build with --build")
    if not is_quick:
        compare.require_optimised(build)
    os.execve(TESTS / "engines/isolated", ["isolated", sys.executable, *sys.argv], {
        **os.environ, isolation.OUTER_NETWORK: os.readlink("/proc/self/ns/net"), "UCX_TLS": "tcp",
        "PATH": f"{build}/tools/objd:{build}/tools/objctl:{os.environ['PATH']}",
        "PYTHONPATH": f"{TESTS}:{TESTS.parent}:{build}/python"})


def isolated_arguments() -> argparse.Namespace:
    """Returns only in a network namespace of the run's own."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=HERE.parents[1] / "build",
                        metavar="FOLDER", help="objd's build folder (default: build)")
    parser.add_argument("--quick", action="store_true",
                        help="one round, to try the set-up; takes any build")
    arguments = parser.parse_args()
    if not isolation.is_isolated():
        start_again_isolated(arguments.build.resolve(), arguments.quick)
    return arguments


def main() -> None:
    arguments = isolated_arguments()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder, \
            Bench(pathlib.Path(folder)) as bench:
        warm_up, rounds = (0, 1) if arguments.quick else (WARM_UP_ROUNDS, ROUNDS)
        for number in range(warm_up + rounds):
            bench.one_round(number)
        medians = {label: statistics.median(each[warm_up:]) for label, each in bench.times.items()}
        of_save, of_load = bench.copies()
    if arguments.quick:
        print("This is a quick run: its times are not measurements.")
    print(f"{report.machine_text()} vLLM {importlib.metadata.version('vllm')}.\n")
    print("| pages of 80 MiB | GB/s | over one thread's memcpy |\n|---|---|---|")
    for label, seconds in medians.items():
        print(f"| {label} | {PAGES * PAGE / seconds / 1e9:.1f} | {medians[MEMCPY] / seconds:.2f} |")
    print(f"\nCopies by a CPU: {of_save:g} for a save"
          + (f", and {of_load:g} for a remote load on mock cards." if HAS_CARDS else "."))
    if of_save != 1 or (HAS_CARDS and of_load):
        raise RuntimeError("a save must copy once, and a remote load on cards never")


if __name__ == "__main__":
    try:
        main()
    except (compare.ComparisonError, RuntimeError, OSError) as error:
        sys.exit(f"pages.py: {error}")
