# SPDX-License-Identifier: Apache-2.0
"""heat_picture.py FILE STEPS: fails unless the PNG shows these steps of examples/mpi/simulation.c.

It computes the field again on one grid, without ranks or a store, and compares each pixel.
"""
import pathlib
import struct
import sys
import zlib

import numpy as np


def read_pixels(data):
    assert data[:8] == b"\x89PNG\r\n\x1a\n"
    chunks, data = {}, data[8:]
    while data:
        end = 8 + int.from_bytes(data[:4], "big")
        assert zlib.crc32(data[4:end]) == int.from_bytes(data[end:end + 4], "big")
        chunks[data[4:8]], data = data[8:end], data[end + 4:]
    assert list(chunks) == [b"IHDR", b"PLTE", b"IDAT", b"IEND"]
    width, height, *layout = struct.unpack(">II5B", chunks[b"IHDR"])
    assert layout == [8, 3, 0, 0, 0]
    lines = np.frombuffer(zlib.decompress(chunks[b"IDAT"]), np.uint8).reshape(height, width + 1)
    assert not lines[:, 0].any(), "a line has a filter"
    return np.frombuffer(chunks[b"PLTE"], np.uint8).reshape(-1, 3)[lines[:, 1:]]


def simulate(steps):
    field = np.zeros((128, 128))
    field[12:52, 44:84] = 1
    for _ in range(steps):
        yield field
        for _ in range(80):
            field = 0.1 * field + 0.3 * np.roll(field, 1, 0) + 0.2 * (
                np.roll(field, -1, 0) + np.roll(field, 1, 1) + np.roll(field, -1, 1))


if __name__ == "__main__":
    brightness = read_pixels(pathlib.Path(sys.argv[1]).read_bytes()).mean(axis=2)
    np.testing.assert_allclose(brightness, 255 * np.hstack(list(simulate(int(sys.argv[2])))),
                               atol=0.501)
