# SPDX-License-Identifier: Apache-2.0
"""Checkpoints of two ranks beside PyTorch's own files, and a data set beside numpy.memmap."""
import functools
import multiprocessing
import time
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import numpy
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import DTensor, Replicate, Shard, init_device_mesh

import objd.torch
from timing import KIB, Bench, Row, check, size_text

RANKS, LAYERS, SMALL_SHARDS = 2, 16, 300
SAMPLE_BYTES, BATCH = 4 * KIB, 256

RankRows = Callable[[Bench, int], Iterator[Row]]


def rows(bench: Bench) -> Iterator[Row]:
    yield from on_two_ranks(bench, checkpoint_rows, small_shard_rows)
    yield from dataset_rows(bench)


def on_two_ranks(bench: Bench, *parts: RankRows) -> Iterator[Row]:
    other = multiprocessing.get_context("spawn").Process(target=run_rank, args=(bench, 1, parts),
                                                         daemon=True)
    other.start()
    yield from run_rank(bench, 0, parts)
    other.join()
    check(other.exitcode == 0, "the second rank")


def run_rank(bench: Bench, rank: int, parts: tuple[RankRows, ...]) -> list[Row]:
    warnings.filterwarnings("ignore", "Detected an existing checkpoint|TypedStorage is")
    torch.distributed.init_process_group("gloo", f"file://{bench.folder}/ranks", rank=rank,
                                         world_size=RANKS)
    found = [row for part in parts for row in part(bench, rank)]
    torch.distributed.destroy_process_group()
    return found


class Checkpoints:
    """One rank's saves and loads of a model that the ranks have split by rows."""

    def __init__(self, bench: Bench, rank: int, store: objd.Store,
                 replicas: int | None = None) -> None:
        side = 64 if bench.is_quick else 4096
        self._bench, self._rank, self._folder = bench, rank, bench.folder / "checkpoint"
        self._mesh = init_device_mesh("cpu", (RANKS,))
        numbers = torch.arange(side * side, dtype=torch.int32) % 127
        self._whole = numbers.view(side, side).bfloat16()
        self._saved = self._state(0)
        self._writer = objd.torch.CheckpointWriter(store, "run", keep=1, replicas=replicas)
        self.reader = objd.torch.CheckpointReader(store, "run")
        self.size = size_text(LAYERS * self._whole.nbytes)

    def save_row(self, work: str, aim: float | None = None) -> Row:
        return self._bench.compare(work, self._save, "FileSystemWriter",
                                   lambda: dcp.save(self._saved, checkpoint_id=self._folder),
                                   aim=aim, before=torch.distributed.barrier)

    def load_row(self, work: str, axis: int | None, aim: float | None = None,
                 is_first: bool = False) -> Row:
        """With `is_first`, each load has a new save, of which no reader has made copies."""
        def before() -> None:
            if is_first:
                self._save()
            torch.distributed.barrier()

        target = self._state(axis)
        row = self._bench.compare(work, lambda: dcp.load(target, storage_reader=self.reader),
                                  "FileSystemReader",
                                  lambda: dcp.load(target, checkpoint_id=self._folder),
                                  aim=aim, before=before)
        last = target[f"w{LAYERS - 1}"].to_local().zero_()
        dcp.load(target, storage_reader=self.reader)
        check(torch.equal(last, self._part(axis) + LAYERS - 1), "a checkpoint")
        return row

    def _save(self) -> None:
        dcp.save(self._saved, storage_writer=self._writer)

    def _part(self, axis: int | None) -> Any:
        whole = self._whole
        return whole if axis is None else whole.chunk(RANKS, axis)[self._rank].contiguous()

    def _state(self, axis: int | None) -> dict[str, Any]:
        placement = Replicate() if axis is None else Shard(axis)
        return {f"w{layer}": DTensor.from_local(self._part(axis) + layer, self._mesh, [placement])
                for layer in range(LAYERS)}


def checkpoint_rows(bench: Bench, rank: int) -> Iterator[Row]:
    run = Checkpoints(bench, rank, bench.store)
    yield run.save_row(f"checkpoint save, {run.size}", 3)
    yield run.load_row(f"checkpoint load, {run.size}", 0, 3)
    yield run.load_row("checkpoint load, rows as columns", 1, 1.3)
    # With one copy, these loads have to move bytes between the nodes.
    run = Checkpoints(bench, rank, (bench.near, bench.far)[rank], replicas=1)
    yield run.load_row("checkpoint load, rows as columns, two nodes", 1, 1, is_first=True)
    yield run.load_row("checkpoint load, rows as replicas, two nodes", None, is_first=True)


def small_shard_rows(bench: Bench, rank: int) -> Iterator[Row]:
    count, folder = 10 if bench.is_quick else SMALL_SHARDS, bench.folder / "small"
    state = {f"rank{rank}.w{number}": torch.full((16 * KIB,), number, dtype=torch.int32)
             for number in range(count)}
    writer = objd.torch.CheckpointWriter(bench.store, "small", keep=1)
    reader = objd.torch.CheckpointReader(bench.store, "small")
    details = f"{count} shards of 64 KiB a rank"
    yield bench.compare(f"checkpoint save, {details}",
                        lambda: dcp.save(state, storage_writer=writer), "FileSystemWriter",
                        lambda: dcp.save(state, checkpoint_id=folder),
                        before=torch.distributed.barrier)
    yield bench.compare(f"checkpoint load, {details}",
                        lambda: dcp.load(state, storage_reader=reader), "FileSystemReader",
                        lambda: dcp.load(state, checkpoint_id=folder),
                        before=torch.distributed.barrier)
    last = state[f"rank{rank}.w{count - 1}"].zero_()
    dcp.load(state, storage_reader=reader)
    check((last == count - 1).all(), "a checkpoint of small shards")


class Pairs:
    def __init__(self, samples: Any) -> None:
        self._samples = samples

    def __len__(self) -> int:
        return len(self._samples)

    def __getitem__(self, index: int) -> tuple[Any, int]:
        return torch.from_numpy(self._samples[index]), index % 10


def dataset_rows(bench: Bench) -> Iterator[Row]:
    count = 2 * BATCH if bench.is_quick else 64 * BATCH
    mapped: Any = numpy.memmap(bench.folder / "samples", "u1", "w+", shape=(count, SAMPLE_BYTES))
    mapped[:] = (numpy.arange(count) % 251)[:, None]
    plain = numpy.asarray(mapped)  # the subclass would slow each access down
    total = int(plain[:, -1].sum())

    def epoch(source: Any) -> None:
        loader = torch.utils.data.DataLoader(source, BATCH, shuffle=True)
        batches = (batch[0] if isinstance(batch, list) else batch for batch in loader)
        check(sum(int(batch[:, -1].sum()) for batch in batches) == total, "an epoch")

    pairs: Any = Pairs(plain)
    for kind, source, aim in (("arrays", plain, 1 / 1.3), ("labelled tensors", pairs, 0.6)):
        samples = objd.torch.Dataset(bench.store, kind, source)
        yield bench.compare(f"Dataset, CPU time for {count:,} {kind} of 4 KiB",
                            functools.partial(epoch, samples), "numpy.memmap",
                            functools.partial(epoch, source), aim=aim, clock=time.process_time)
