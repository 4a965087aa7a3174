# SPDX-License-Identifier: Apache-2.0
"""Keeps the rest of an Arrow array out of the pickle of a slice.

Arrow pickles whole buffers. Tables, record batches and chunked arrays are pickled as their arrays.
"""
import operator
import sys
from typing import Any

from objd._values import _arrow_rows


class Trimmer:
    """Reduces the arrays and buffers of one pickle."""

    def __init__(self) -> None:
        self._arrow = sys.modules["pyarrow"]
        self.kinds = self._arrow.Array, self._arrow.Buffer
        self._buffers: dict[tuple[int, int], Any] = {}

    def reduce(self, value: Any) -> Any:
        if not getattr(value, "is_cpu", True):
            return NotImplemented
        if isinstance(value, self._arrow.Buffer):
            # Chunks may share a buffer, such as their dictionary. Pickle stores one object once.
            first = self._buffers.setdefault((value.address, value.size), value)
            return NotImplemented if first is value else (operator.getitem, ((first,), 0))
        if type(value).__reduce__ is not self._arrow.Array.__reduce__:
            return NotImplemented
        restore, [data] = value.__reduce__()
        return restore, (_arrow_rows.trimmed(data),)
