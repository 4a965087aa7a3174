#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the CPU time of a prefix cache's local read of 80 MiB, as whole pages and in pieces.

    PATH=build/tools/objd:$PATH PYTHONPATH=build/python /usr/bin/python3 bench/python/paged_reads.py
"""
import statistics
import sys
import time
from typing import Any

import numpy as np

import objd
from objd.kv import PrefixCache

HALVES, BLOCKS, PIECE_BYTES = 160, 128, 4096  # keys and values of 80 layers
ROUNDS = 15


def main() -> None:
    pool = np.ones((HALVES, BLOCKS, PIECE_BYTES), "u1")
    keys = [str(block) for block in range(BLOCKS)]
    with objd.start(memory="128M") as store, PrefixCache("model", store) as cache:
        forms: dict[str, Any] = {
            "whole pages": list(pool.reshape(BLOCKS, -1)),
            "blocks of a layout": cache.register_layout(pool).blocks(range(BLOCKS)),
            "lists of buffers": [list(pool[:, block]) for block in range(BLOCKS)]}
        cache.write(keys, forms["whole pages"]).result()
        times: dict[str, list[float]] = {name: [] for name in forms}
        for name in list(forms) * ROUNDS:
            began = time.process_time()
            if not all(cache.read(keys, forms[name]).result()):
                sys.exit(f"the read of {name} has missed")
            times[name].append(time.process_time() - began)
    medians = {name: statistics.median(each) for name, each in times.items()}
    for name, seconds in medians.items():
        print(f"{name:20} {seconds * 1e3:5.1f} ms   {seconds / medians['whole pages']:.2f}")


if __name__ == "__main__":
    main()
