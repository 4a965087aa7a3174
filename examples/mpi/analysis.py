#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Reads the stream of simulation.c on any number of ranks, and draws its steps into heat.png.

    mpirun -n 3 objrun --join heat python3 -m mpi4py analysis.py

With `-m mpi4py`, an exception on one rank ends all ranks.
"""
import struct
import zlib
from collections.abc import Iterator

import numpy as np
from mpi4py import MPI
from numpy.typing import NDArray

import objd

SIDE = 128  # as in simulation.c
ROW_BYTES = SIDE * 8
TIMEOUT = 120
WORLD = MPI.COMM_WORLD


def band(rank: int, ranks: int) -> range:
    return range(rank * SIDE // ranks, (rank + 1) * SIDE // ranks)


def steps(store: objd.Store) -> Iterator[list[str]]:
    """Yields the keys of each step's pieces on all ranks. Only rank 0 opens the stream."""
    if WORLD.rank == 0:
        with store.stream_reader("field", timeout=TIMEOUT) as stream:
            for step in stream:
                yield WORLD.bcast(step.keys)
        WORLD.bcast(None)
    else:
        while keys := WORLD.bcast(None):
            yield keys


def read_rows(store: objd.Store, keys: list[str], wanted: range) -> NDArray[np.float64]:
    """Reads these rows of the field from the pieces that have them."""
    rows = np.empty((len(wanted), SIDE))
    ranges = []
    for writer, key in enumerate(keys):
        piece = band(writer, len(keys))
        start, stop = max(wanted.start, piece.start), min(wanted.stop, piece.stop)
        if start < stop:
            target = rows[start - wanted.start:stop - wanted.start]
            ranges.append((key, (start - piece.start) * ROW_BYTES, target))
    store.read_ranges_into(ranges, timeout=TIMEOUT)
    return rows


def write_png(path: str, pixels: NDArray[np.uint8]) -> None:
    """The colours run from black for 0, through red and yellow, to white for 255."""
    height, width = pixels.shape
    palette = bytes(min(max(3 * level - start, 0), 255)
                    for level in range(256) for start in (0, 255, 510))
    chunks = [(b"IHDR", struct.pack(">II5B", width, height, 8, 3, 0, 0, 0)),  # 8-bit palette
              (b"PLTE", palette),
              (b"IDAT", zlib.compress(b"".join(b"\0" + row.tobytes() for row in pixels))),
              (b"IEND", b"")]
    with open(path, "wb") as file:
        file.write(b"\x89PNG\r\n\x1a\n")
        for kind, data in chunks:
            file.write(struct.pack(">I", len(data)) + kind + data)
            file.write(struct.pack(">I", zlib.crc32(kind + data)))


def main() -> None:
    frames = []
    with objd.connect() as store:
        for keys in steps(store):
            rows = read_rows(store, keys, band(WORLD.rank, WORLD.size))
            # The gather also keeps rank 0 at this step until all ranks have read its pieces.
            if bands := WORLD.gather(np.rint(255 * rows).astype(np.uint8)):
                frames.append(np.vstack(bands))
    if WORLD.rank == 0:
        write_png("heat.png", np.hstack(frames))
        print(f"analysis: {WORLD.size} ranks drew {len(frames)} steps into heat.png")


if __name__ == "__main__":
    main()
