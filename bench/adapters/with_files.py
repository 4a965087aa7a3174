# SPDX-License-Identifier: Apache-2.0
"""Zarr beside its LocalStore, and files beside fsspec's local file system, both on tmpfs."""
import functools
import random
from collections.abc import Iterator
from typing import Any

import fsspec
import numpy
import zarr

import objd.fsspec
import objd.zarr
from timing import KIB, MIB, Bench, Row, check, size_text

AIMS = {2 * MIB: 2.0, 32 * KIB: 1.0}  # by the size of a chunk
CHUNKS_MAX = 512


def rows(bench: Bench) -> Iterator[Row]:
    for chunk, aim in AIMS.items():
        yield from array_rows(bench, chunk, aim)
    yield from file_rows(bench)


def array_rows(bench: Bench, chunk: int, aim: float) -> Iterator[Row]:
    size = 2 * chunk if bench.is_quick else min(128 * MIB, CHUNKS_MAX * chunk)
    stores = objd.zarr.Store(bench.store, "zarr"), zarr.storage.LocalStore(bench.folder / "zarr")
    source = numpy.ones(size, "u1")
    arrays: list[Any] = []

    def create() -> None:
        arrays[:] = [zarr.create_array(each, shape=(size,), chunks=(chunk,), dtype="u1",
                                       compressors=None, overwrite=True,
                                       config={"write_empty_chunks": True}) for each in stores]

    def write(side: int) -> None:
        arrays[side][...] = source

    details = f"chunks of {size_text(chunk)}"
    ours, theirs = functools.partial(write, 0), functools.partial(write, 1)
    yield bench.compare(f"Zarr write, {details}", ours, "LocalStore", theirs, aim=aim,
                        before=create)
    yield bench.compare(f"Zarr overwrite, {details}", ours, "LocalStore", theirs, aim=aim)
    check((arrays[0][...] == source).all(), "Zarr")
    yield bench.compare(f"Zarr read, {details}", lambda: arrays[0][...], "LocalStore",
                        lambda: arrays[1][...], aim=aim)
    create()


def file_rows(bench: Bench) -> Iterator[Row]:
    block, count = random.Random(0).randbytes(MIB), 9 if bench.is_quick else 256
    ours = objd.fsspec.FileSystem(bench.store.socket), "file"
    theirs = fsspec.filesystem("file"), str(bench.folder / "file")

    def write(system: Any, path: str) -> None:
        with system.open(path, "wb") as file:
            for _ in range(count):
                file.write(block)

    def read(system: Any, path: str) -> None:
        buffer = bytearray(MIB)
        with system.open(path) as file:
            for _ in range(count):
                file.readinto(buffer)
        check(buffer == block, "a file")

    for work in (write, read):
        yield bench.compare(f"file {work.__name__}, {size_text(count * MIB)} in blocks of 1 MiB",
                            functools.partial(work, *ours), "local file",
                            functools.partial(work, *theirs))
    for system, path in (ours, theirs):
        system.rm(path)
