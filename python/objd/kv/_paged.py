# SPDX-License-Identifier: Apache-2.0
"""Pages that lie in many small pieces, as in the paged KV cache of an engine."""
import array
import dataclasses
import operator
import sys
from collections.abc import Iterable, Sequence
from typing import Any

from objd import _core, _tensors
from objd._device._devices import Staging
from objd._values import _buffers
from objd.kv import _device_pages, _dtypes

# With fewer or larger parts, a range for each costs less than one more copy of their bytes.
_PIECES_MIN = 8
_PIECE_BYTES_MAX = 64 << 10

Wholes = Iterable[tuple[int, memoryview]]  # the index of each page, and a buffer of all its bytes


def _is_plain(tensor: Any) -> bool:
    return bool(tensor.is_cpu and tensor.is_contiguous() and not tensor.is_conj()
                and not tensor.is_neg())


def _place(values: Any) -> tuple[int, int] | None:
    """Returns the address of block 0 and the distance of blocks, or None if PyTorch must copy."""
    if _buffers.is_tensor(values):
        if not _tensors.is_ordinary(values) or _tensors.is_expanded(values):
            raise ValueError("a layout has dense tensors whose elements do not share memory")
        _tensors.span(values)
        if not _is_plain(values[0]):
            return None
        return values.data_ptr(), values.stride(0) * values.element_size()
    if values.dtype.hasobject or not (values.flags.writeable and values[:1].flags.c_contiguous):
        raise ValueError("the arrays of a layout are writable, and their blocks contiguous")
    return values.ctypes.data, values.strides[0]


class Layout:
    """The paged cache of an engine; PrefixCache.register_layout() returns it.

    It has `block_count` blocks, and a page has `page_bytes`.
    """

    def __init__(self, tensors: Iterable[Any]) -> None:
        self._tensors = list(tensors)
        ndarray = getattr(sys.modules.get("numpy"), "ndarray", ())
        if not (all(map(_buffers.is_tensor, self._tensors))
                or all(isinstance(each, ndarray) for each in self._tensors)):
            raise ValueError("a layout is a list of PyTorch's tensors, or of NumPy's arrays")
        counts = {len(each) if each.ndim and 0 not in each.shape else 0 for each in self._tensors}
        if len(counts) != 1 or 0 in counts:
            raise ValueError("the first dimension of each tensor is the block, but their numbers "
                             f"of blocks are {sorted(counts)}: pass keys and values separately")
        self.block_count: int = counts.pop()
        places = [_place(each) for each in self._tensors]
        self._sizes = [each.nbytes // self.block_count for each in self._tensors]
        self.page_bytes: int = sum(self._sizes)
        self._label = _dtypes.label_of(self._tensors, self._sizes)
        self._table = None if None in places else array.array(
            "q", [field for place, size in zip(places, self._sizes)
                  for field in (*(place or ()), size)]).tobytes()
        self._devices = {each.device for each in self._tensors if _buffers.is_tensor(each)}
        self._has_device = any(each.type != "cpu" for each in self._devices)
        if self._has_device and len(self._devices) > 1:
            raise ValueError("the tensors of a layout are on several devices: register a layout, "
                             "and use a namespace, for each")
        self._can_index = self._has_device and _device_pages.can_index(self._tensors)

    def blocks(self, numbers: Iterable[Any]) -> "Blocks":
        """Returns these blocks as the `pages` of a read or a write. That call checks them."""
        # The elements of a tensor are views, and the engine may reuse its table of blocks.
        return Blocks(self, [each.tolist() if _buffers.is_tensor(each) else each
                             for each in numbers])

    def _copy(self, blocks: Wholes, gathers: bool) -> None:
        if self._table is not None:
            _core.copy_pieces([(whole, self._table, block) for block, whole in blocks], gathers)
            return
        for block, whole in blocks:
            start, targets = 0, _buffers.Targets()
            for tensor, size in zip(self._tensors, self._sizes):
                if gathers:
                    whole[start:start + size] = _buffers.source(tensor[block])
                else:
                    targets.add(tensor[block])[:] = whole[start:start + size]
                start += size
            targets.finish()


@dataclasses.dataclass(frozen=True, slots=True)
class Blocks:
    layout: Layout
    numbers: list[int]

    def sizes(self) -> list[int]:
        for number in self.numbers:
            if not 0 <= operator.index(number) < self.layout.block_count:
                raise IndexError(f"block {number} is outside the layout's "
                                 f"{self.layout.block_count} blocks")
        return [self.layout.page_bytes] * len(self.numbers)

    def copy(self, wholes: Wholes, gathers: bool) -> None:
        """REQUIRES: sizes() has returned."""
        self.layout._copy([(int(self.numbers[index]), whole) for index, whole in wholes], gathers)

    def copy_on_device(self, staging: Staging, indices: list[int], memory: memoryview,
                       up: bool) -> None:
        tensors, numbers = self.layout._tensors, [int(self.numbers[index]) for index in indices]
        if self.layout._can_index:
            _device_pages.copy_blocks(staging, tensors, numbers, memory, up)
        else:
            _device_pages.copy_parts(
                staging, [each[number] for number in numbers for each in tensors], memory, up)


@dataclasses.dataclass(frozen=True, slots=True)
class DeviceLists:
    """Like Blocks, for pages that are lists of tensors on one device."""

    pages: list[Sequence[Any]]

    def sizes(self) -> list[int]:
        return [sum(part.nbytes for part in page) for page in self.pages]

    def copy_on_device(self, staging: Staging, indices: list[int], memory: memoryview,
                       up: bool) -> None:
        check = _buffers.Targets().add if up else _buffers.part
        parts: list[Any] = [check(part) for index in indices for part in self.pages[index]]
        _device_pages.copy_parts(staging, [each.tensor for each in parts], memory, up)


def _describe_buffers(parts: list[Any]) -> bytes | None:
    """Replaces each part by a view. A check of each would cost as much as its copy."""
    table = _core.describe_pieces(parts, _PIECE_BYTES_MAX)
    if table is not None:
        for view in {each.format: each for each in parts}.values():
            _buffers.source(view)  # raises for pointers
    return table


def _describe_tensors(parts: list[Any]) -> bytes | None:
    """Like describe_pieces(). It asks PyTorch little, since a call may have 100,000 parts."""
    torch = sys.modules["torch"]
    fields: list[int] = []
    for part in parts:
        if not (type(part) is torch.Tensor and part.layout is torch.strided
                and not part.is_quantized and not part.is_nested and _is_plain(part)
                and 0 < (size := part.nbytes) <= _PIECE_BYTES_MAX
                and part.storage_offset() * part.itemsize + size
                <= part.untyped_storage().nbytes()):
            return None
        fields += part.data_ptr(), 0, size
    return array.array("q", fields).tobytes()


@dataclasses.dataclass(frozen=True, slots=True)
class PieceLists:
    """Like Blocks, for pages that are long lists of small buffers or tensors in host memory."""

    tables: list[bytes]
    owners: object

    @staticmethod
    def of(pages: list[Sequence[Any]]) -> "PieceLists | None":
        owners, tables = list(map(list, pages)), []
        for parts in owners:
            if len(parts) < _PIECES_MIN:
                return None
            table = (_describe_tensors(parts) if _buffers.is_tensor(parts[0])
                     else _describe_buffers(parts))
            if table is None:
                return None
            tables.append(table)
        return PieceLists(tables, owners)

    def sizes(self) -> list[int]:
        return [sum(array.array("q", table)[2::3]) for table in self.tables]

    def copy(self, wholes: Wholes, gathers: bool) -> None:
        _core.copy_pieces([(whole, self.tables[index], 0) for index, whole in wholes], gathers)
