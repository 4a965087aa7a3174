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
from torch.distributed.tensor import DTensor, Replicate, Shard, init_device_mesh

import objd.torch
from timing import KIB, Bench, Row, check, size_text

RANKS, LAYERS, SMALL_SHARDS = 2, 16, 300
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
    found = [*checkpoint_rows(bench, rank), *small_shard_rows(bench, rank)]
    torch.distributed.destroy_process_group()
    return found


def checkpoint_rows(bench: Bench, rank: int) -> Iterator[Row]:
    side = 64 if bench.is_quick else 4096
    mesh, folder = init_device_mesh("cpu", (RANKS,)), bench.folder / "checkpoint"
    whole = (torch.arange(side * side, dtype=torch.int32) % 127).view(side, side).bfloat16()
    size = size_text(LAYERS * whole.nbytes)

    def part(axis: int | None) -> Any:
        return whole if axis is None else whole.chunk(RANKS, axis)[rank].contiguous()

    def state(axis: int | None) -> dict[str, Any]:
        placement = Replicate() if axis is None else Shard(axis)
        return {f"w{layer}": DTensor.from_local(part(axis) + layer, mesh, [placement])
                for layer in range(LAYERS)}

    def load_row(work: str, store: objd.Store, axis: int | None, aim: float | None) -> Row:
        def before() -> None:
            if store is not bench.store:  # a new save, of which the other node has no copies
                dcp.save(saved, storage_writer=objd.torch.CheckpointWriter(store, "run", keep=1))
            torch.distributed.barrier()

        target, reader = state(axis), objd.torch.CheckpointReader(store, "run")
        row = bench.compare(work, lambda: dcp.load(target, storage_reader=reader),
                            "FileSystemReader", lambda: dcp.load(target, checkpoint_id=folder),
                            aim=aim, before=before)
        last = target[f"w{LAYERS - 1}"].to_local().zero_()
        dcp.load(target, storage_reader=reader)
        check(torch.equal(last, part(axis) + LAYERS - 1), "a checkpoint")
        return row

    saved = state(0)
    writer = objd.torch.CheckpointWriter(bench.store, "run", keep=1)
    yield bench.compare(f"checkpoint save, {size}", lambda: dcp.save(saved, storage_writer=writer),
                        "FileSystemWriter", lambda: dcp.save(saved, checkpoint_id=folder), aim=3,
                        before=torch.distributed.barrier)
    yield load_row(f"checkpoint load, {size}", bench.store, 0, 3)
    yield load_row("checkpoint load, rows as columns", bench.store, 1, 1.3)
    own = (bench.near, bench.far)[rank]
    yield load_row("checkpoint load, rows as columns, two nodes", own, 1, 1)
    yield load_row("checkpoint load, rows as replicas, two nodes", own, None, None)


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
