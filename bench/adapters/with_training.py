# SPDX-License-Identifier: Apache-2.0
"""Checkpoints of two ranks beside PyTorch's own files, and a data set beside numpy.memmap."""
import functools
import multiprocessing
import time
import warnings
from collections.abc import Iterator
from typing import Any

import numpy
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import DTensor, Shard, init_device_mesh

import objd.torch
from timing import KIB, Bench, Row, check, size_text

RANKS, LAYERS = 2, 16
SAMPLE_BYTES, BATCH = 4 * KIB, 256


def rows(bench: Bench) -> Iterator[Row]:
    other = multiprocessing.get_context("spawn").Process(target=run_rank, args=(bench, 1),
                                                         daemon=True)
    other.start()
    yield from run_rank(bench, 0)
    other.join()
    check(other.exitcode == 0, "the second rank")
    yield from dataset_rows(bench)


def run_rank(bench: Bench, rank: int) -> list[Row]:
    warnings.filterwarnings("ignore", "Detected an existing checkpoint|TypedStorage is")
    torch.distributed.init_process_group("gloo", f"file://{bench.folder}/ranks", rank=rank,
                                         world_size=RANKS)
    found = list(checkpoint_rows(bench, rank))
    torch.distributed.destroy_process_group()
    return found


def checkpoint_rows(bench: Bench, rank: int) -> Iterator[Row]:
    side = 64 if bench.is_quick else 4096
    mesh, folder = init_device_mesh("cpu", (RANKS,)), bench.folder / "checkpoint"
    whole = (torch.arange(side * side, dtype=torch.int32) % 127).view(side, side).bfloat16()
    size = size_text(LAYERS * whole.nbytes)

    def state(axis: int) -> dict[str, Any]:
        return {f"w{layer}": DTensor.from_local(whole.chunk(RANKS, axis)[rank].contiguous() + layer,
                                                mesh, [Shard(axis)]) for layer in range(LAYERS)}

    def load_row(work: str, store: objd.Store, axis: int, aim: float | None) -> Row:
        target, reader = state(axis), objd.torch.CheckpointReader(store, "run")
        row = bench.compare(work, lambda: dcp.load(target, storage_reader=reader),
                            "FileSystemReader", lambda: dcp.load(target, checkpoint_id=folder),
                            aim=aim, before=torch.distributed.barrier)
        last = target[f"w{LAYERS - 1}"].to_local().zero_()
        dcp.load(target, storage_reader=reader)
        check(torch.equal(last, whole.chunk(RANKS, axis)[rank] + LAYERS - 1), "a checkpoint")
        return row

    saved = state(0)
    writer = objd.torch.CheckpointWriter(bench.store, "run", keep=1)
    yield bench.compare(f"checkpoint save, {size}", lambda: dcp.save(saved, storage_writer=writer),
                        "FileSystemWriter", lambda: dcp.save(saved, checkpoint_id=folder), aim=3,
                        before=torch.distributed.barrier)
    yield load_row(f"checkpoint load, {size}", bench.store, 0, 3)
    yield load_row("checkpoint load, rows as columns", bench.store, 1, 1.3)
    own = (bench.near, bench.far)[rank]
    dcp.save(saved, storage_writer=objd.torch.CheckpointWriter(own, "run"))
    yield load_row("checkpoint load, rows as columns, two nodes", own, 1, None)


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
    for kind, source, aim in (("arrays", plain, 1 / 1.3), ("labelled tensors", pairs, None)):
        samples = objd.torch.Dataset(bench.store, kind, source)
        yield bench.compare(f"Dataset, CPU time for {count:,} {kind} of 4 KiB",
                            functools.partial(epoch, samples), "numpy.memmap",
                            functools.partial(epoch, source), aim=aim, clock=time.process_time)
