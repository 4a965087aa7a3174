# SPDX-License-Identifier: Apache-2.0
"""Checks the arguments of allocate() and register()."""
import mmap
import operator
import os
from typing import Protocol

from objd import _core
from objd._reads import _allocations


class File(Protocol):
    def fileno(self) -> int:
        """Returns the descriptor."""


def allocate(client: _core.Client, size: int) -> memoryview:
    size = operator.index(size)
    if not 0 < size < 1 << 63:
        raise ValueError(f"the size is {size}: pass at least one byte, and fewer than 2**63")
    return _allocations.claim(_core.allocate_buffer(client, size))


def register(client: _core.Client, file: int | File, size: int | None, offset: int) -> memoryview:
    if not isinstance(file, int) and not hasattr(file, "fileno"):
        raise TypeError(f"a file is a descriptor or an open file, not {type(file).__name__}")
    descriptor = file if isinstance(file, int) else file.fileno()
    offset = operator.index(offset)
    if offset < 0 or offset % mmap.PAGESIZE:
        raise ValueError(f"the offset is {offset}: pass a multiple of {mmap.PAGESIZE}")
    file_size = os.fstat(descriptor).st_size
    size = file_size - offset if size is None else operator.index(size)
    if not 0 < size <= file_size - offset:
        raise ValueError(f"a buffer of {size} bytes at offset {offset} is empty or beyond the "
                         f"file's {file_size} bytes: set its size with os.ftruncate()")
    return _core.register_file(client, descriptor, size, offset)
