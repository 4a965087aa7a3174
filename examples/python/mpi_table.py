#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rank 0 publishes a table. Every rank reads it in place and sums its share of the rows.

    mpirun -n 4 objrun python3 mpi_table.py
"""
import sys

import numpy as np
from mpi4py import MPI

import objd

ROWS = 500_000


def main() -> int:
    rank, ranks = MPI.COMM_WORLD.Get_rank(), MPI.COMM_WORLD.Get_size()
    with objd.connect() as store:
        if rank == 0:
            store.put("table", {"price": np.arange(ROWS), "amount": np.full(ROWS, 2)})

        # The get waits for the put, so no barrier is needed. The ranks of a host share one copy.
        table = store.get("table", timeout=60)
        share = slice(rank, None, ranks)
        store.put(f"sum/{rank}", int(table["price"][share] @ table["amount"][share]))

        if rank == 0:
            total = sum(store.get_many([f"sum/{other}" for other in range(ranks)], timeout=60))
            if total != ROWS * (ROWS - 1):
                print(f"wrong total: {total}", file=sys.stderr)
                return 1
            print(f"{ranks} ranks summed {ROWS} rows: {total}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
