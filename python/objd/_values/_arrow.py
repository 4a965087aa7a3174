# SPDX-License-Identifier: Apache-2.0
"""Keeps the rest of an Arrow array out of the pickle of a slice.

Arrow pickles whole buffers. Tables, record batches and chunked arrays are pickled as their arrays.
"""
import operator
import sys
from typing import Any

# Arrow pads each buffer, so an array that is no slice also has a few spare bytes.
_SPARE_BYTES = 256
_SPARE_SHARE = 1 / 8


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
        try:
            return self._copy(value).__reduce__() if self._is_slice(value) else NotImplemented
        except self._arrow.ArrowNotImplementedError:
            return NotImplemented

    def _is_slice(self, array: Any) -> bool:
        try:
            used = array.nbytes
        except (self._arrow.ArrowTypeError, self._arrow.ArrowNotImplementedError):
            return True  # Arrow cannot tell for all types
        return bool(array.get_total_buffer_size() > used * (1 + _SPARE_SHARE) + _SPARE_BYTES)

    def _copy(self, array: Any) -> Any:
        # A copy of views would still refer to all the bytes that they point into.
        plain = self._without_views(array.type)
        if plain != array.type:
            return self._arrow.concat_arrays([array]).cast(plain).cast(array.type)
        return self._arrow.concat_arrays([array])

    def _without_views(self, kind: Any) -> Any:
        arrow = self._arrow
        if str(kind) in ("string_view", "binary_view"):
            return arrow.large_binary()
        fields = [kind.field(index) for index in range(kind.num_fields)]
        fields = [field.with_type(self._without_views(field.type)) for field in fields]
        if arrow.types.is_struct(kind):
            return arrow.struct(fields)
        if arrow.types.is_list(kind):
            return arrow.list_(fields[0])
        return arrow.large_list(fields[0]) if arrow.types.is_large_list(kind) else kind
