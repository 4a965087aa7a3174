#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Starts a private daemon, and shares an array with a worker process without a copy."""
import multiprocessing
import sys

import numpy as np

import objd


def total(store: objd.Store) -> float:
    return float(store.get("weights").sum())


def main() -> int:
    array = np.arange(4_000_000.0)
    with objd.start(memory="128M") as store:
        store.put("weights", array)
        same = store.get("weights")
        print(f"got {same.nbytes} bytes; writable: {same.flags.writeable}")
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            theirs = pool.apply(total, (store,))
        print(f"a worker summed the same memory: {theirs:.0f}")
    return int(theirs != array.sum() or not np.array_equal(same, array))


if __name__ == "__main__":
    sys.exit(main())
