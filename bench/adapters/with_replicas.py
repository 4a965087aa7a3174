# SPDX-License-Identifier: Apache-2.0
"""A checkpoint with the default of a cluster: two ranks on two nodes, and a copy on each."""
from collections.abc import Iterator

from timing import Bench, Row, check
from with_training import Checkpoints, on_two_ranks


def rows(bench: Bench) -> Iterator[Row]:
    return on_two_ranks(bench, rank_rows)


def rank_rows(bench: Bench, rank: int) -> Iterator[Row]:
    run = Checkpoints(bench, rank, (bench.near, bench.far)[rank])
    yield run.save_row(f"checkpoint save, {run.size}, two copies")
    check([each.copies for each in run.reader.checkpoints()] == [2], "a save with two copies")
    yield run.load_row(f"checkpoint load, {run.size}, two copies", 0)
