# SPDX-License-Identifier: Apache-2.0
"""Stores the elements of PyTorch's tensors as raw memory, outside the pickle.

The pickle has only the number of each tensor. A table says where its elements lie, so tensors that
share memory can share a segment. PyTorch is imported only for a value that has tensors.
"""
import bisect
import dataclasses
import functools
import math
import pickle
import sys
from typing import Any

from objd._core import Borrowed, view_of
from objd._device._device_bytes import DeviceBytes
from objd._device._devices import Staging, as_integers, named

# dtype, shape, strides in elements, device, segment, offset in elements. Without elements, the
# segment is None.
Row = tuple[str, tuple[int, ...], tuple[int, ...], str, int | None, int]


def tensor(number: int, requires_grad: bool) -> Any:
    """Stands for Loader.tensor() in stored pickles, so it must keep its name."""
    raise pickle.UnpicklingError("this pickle lacks its tensors: read the object with get()")


@functools.cache
def dtype_named(name: str) -> Any:
    import torch

    dtype = getattr(torch, name, None)
    if not isinstance(dtype, torch.dtype):
        raise pickle.UnpicklingError(f"PyTorch {torch.__version__} has no dtype {name}: upgrade it")
    return dtype


def resolved(values: Any) -> Any:
    """A plain tensor whose memory has the values; conj() and neg() may only have set a flag."""
    import torch

    if type(values) is not torch.Tensor:
        values = values.as_subclass(torch.Tensor)
    return values.detach().resolve_conj().resolve_neg()


def is_ordinary(values: Any) -> bool:
    """Returns whether a tensor is nothing but strided memory."""
    import torch

    return (type(values).__torch_dispatch__ is torch.Tensor.__torch_dispatch__
            and values.layout is torch.strided and torch._C._has_storage(values)
            and not (values.is_quantized or values.is_nested or values.is_meta))


def is_distributed(value: object) -> bool:
    return isinstance(value, getattr(sys.modules.get("torch.distributed.tensor"), "DTensor", ()))


def is_shard(value: Any) -> bool:
    """Returns whether `value` is a DTensor of which its rank does not have all the values."""
    return is_distributed(value) and (value.device_mesh.get_coordinate() is None
                                      or not all(each.is_replicate() for each in value.placements))


def is_on_device(values: Any) -> bool:
    return not values.is_cpu and is_ordinary(values)


def is_expanded(values: Any) -> bool:
    return bool(math.prod(_own_shape(values)) < values.numel())


def span(values: Any) -> tuple[int, int]:
    """Returns the first byte of a tensor with elements in its storage, and the end."""
    steps = sum((size - 1) * stride for size, stride in zip(values.shape, values.stride()))
    start = values.storage_offset() * values.element_size()
    end = start + (steps + 1) * values.element_size()
    if end > values.untyped_storage().nbytes():
        raise ValueError("the storage of a tensor is smaller than the tensor: it was freed")
    return start, end


@dataclasses.dataclass
class _Segment:
    storage: Any
    start: int
    end: int
    members: list[int]
    with_gaps: Any = None  # a tensor on a device, whose elements take the place of the storage


class Collector:
    """Takes the tensors out of one pickle."""

    def __init__(self) -> None:
        self.tensors: list[Any] = []

    def reduce(self, value: Any) -> Any:
        """Leaves the other kinds to PyTorch, which takes most of them apart into ordinary ones."""
        import torch

        kind = type(value)
        if kind is not torch.Tensor and is_shard(value):
            raise TypeError("this rank has only a part of a sharded or partial DTensor: put its "
                            "full_tensor(), put its to_local() under a key of this rank, or save "
                            "a checkpoint with objd.torch.CheckpointWriter")
        if kind is torch.Tensor and value.is_quantized \
                and value.untyped_storage().nbytes() > value.nbytes:
            return value.clone().__reduce_ex__(5)  # a view's pickle would have its whole base
        if (kind.__reduce_ex__ is not torch.Tensor.__reduce_ex__ or not is_ordinary(value)
                or any(getattr(value, "names", ()))):
            return NotImplemented
        arguments = len(self.tensors), value.requires_grad
        self.tensors.append(resolved(value))
        state = torch._utils._get_obj_state(value)
        if kind is torch.Tensor and not state:
            return tensor, arguments
        return torch._tensor._rebuild_from_type_v2, (tensor, kind, arguments, state)

    def lay_out(self, is_one_tensor: bool) -> tuple[list[Row], list[memoryview | DeviceBytes]]:
        """Returns the table and the segments.

        If the value is one tensor, the data begins with its elements in row-major order, because
        range reads and C programs see only those bytes. The other tensors are its attributes.
        """
        stored = list(self.tensors)
        segments = []
        if is_one_tensor and not _begins_with_first(stored):
            segments.append(_row_major(stored, 0, stored[0].shape))
        by_storage: dict[tuple[Any, int, int], list[int]] = {}
        for number, each in enumerate(stored):
            if each.numel() > 0 and number >= len(segments):
                storage = each.untyped_storage()
                place = each.device, storage.data_ptr(), storage.nbytes()
                by_storage.setdefault(place, []).append(number)
        segments += [segment for numbers in by_storage.values()
                     for segment in _segments(stored, numbers)]
        places: dict[int, tuple[int, int]] = {}
        for index, segment in enumerate(segments):
            segment.start -= segment.start % max(stored[n].element_size() for n in segment.members)
            for number in segment.members:
                skipped = segment.start // stored[number].element_size()
                places[number] = index, stored[number].storage_offset() - skipped
        table: list[Row] = []
        for number, each in enumerate(self.tensors):
            home, offset = places.get(number, (None, 0))
            table.append((str(each.dtype).removeprefix("torch."), tuple(each.shape),
                          stored[number].stride(), str(each.device), home, offset))
        return table, [_bytes_of(segment) for segment in segments]


def _segments(tensors: list[Any], numbers: list[int]) -> list[_Segment]:
    """Covers the tensors of one storage. One with gaps is copied, unless others cover it."""
    merged: list[_Segment] = []
    with_gaps = []
    for (start, end), number in sorted((span(tensors[number]), number) for number in numbers):
        each = tensors[number]
        if end - start > math.prod(_own_shape(each)) * each.element_size():
            with_gaps.append((start, end, number))
        elif merged and start < merged[-1].end:
            merged[-1].end = max(merged[-1].end, end)
            merged[-1].members.append(number)
        else:
            merged.append(_Segment(each.untyped_storage(), start, end, [number]))
    copies: dict[tuple[Any, ...], _Segment] = {}
    for start, end, number in with_gaps:
        each = tensors[number]
        before = bisect.bisect(merged, start, key=lambda segment: segment.start) - 1
        view = start, each.element_size(), each.shape, each.stride()
        if before >= 0 and end <= merged[before].end:
            merged[before].members.append(number)
        elif view in copies:
            tensors[number] = tensors[copies[view].members[0]]
            copies[view].members.append(number)
        else:
            copies[view] = _row_major(tensors, number, _own_shape(each))
    return [*merged, *copies.values()]


def _begins_with_first(tensors: list[Any]) -> bool:
    """Returns whether _segments() would begin with the first tensor's elements, row-major."""
    first, *others = tensors
    if first.numel() == 0:
        return True
    return first.is_contiguous() and not any(
        each.untyped_storage().data_ptr() == first.untyped_storage().data_ptr()
        and (each.data_ptr() < first.data_ptr() or each.element_size() > first.element_size())
        for each in others)


def _row_major(tensors: list[Any], number: int, shape: list[int]) -> _Segment:
    """Gives a tensor a segment of its own. `shape` is its shape, with or without an expand()."""
    each = tensors[number]
    span(each)  # raises if its storage was freed
    own = as_integers(each).as_strided(shape, each.stride())
    # A device may have no room for a copy, so the download closes the gaps.
    copy = own.contiguous() if own.is_cpu else own.new_empty(own.shape, device="meta")
    tensors[number] = copy.expand(each.shape)
    return _Segment(copy.untyped_storage(), *span(copy), [number], None if own.is_cpu else own)


def _own_shape(values: Any) -> list[int]:
    """Returns the shape that the tensor had before an expand()."""
    return [size if stride else 1 for size, stride in zip(values.shape, values.stride())]


def _bytes_of(segment: _Segment) -> memoryview | DeviceBytes:
    import torch

    if segment.with_gaps is not None:
        return DeviceBytes(segment.with_gaps)
    raw = torch.empty(0, dtype=torch.uint8, device=segment.storage.device)
    raw = raw.set_(segment.storage, segment.start, (segment.end - segment.start,), (1,))
    return view_of(Borrowed(raw.data_ptr(), raw.numel(), raw)) if raw.is_cpu else DeviceBytes(raw)


def placed(table: list[Row], device: Any) -> tuple[list[Row], dict[str, Any]]:
    """Returns the table for a get with `device`, and its devices but the host, by name."""
    if device is None or device == "cpu":
        for row in table:
            if row[3] != "cpu":
                break
        else:
            return table, {}
    if device is not None:
        name = "cpu" if device == "cpu" else str(named(device))
        table = [row if row[3] == name else (*row[:3], name, *row[4:]) for row in table]
    return table, {name: named(name) for name in {row[3] for row in table} - {"cpu"}}


class Loader:
    """Makes the tensors of one pickle from writable segments, or from tensors of their bytes."""

    def __init__(self, table: list[Row], segments: list[Any]) -> None:
        self._table = table
        self._segments = segments
        self._bases: dict[int, Any] = {}  # for each segment, a tensor that has its storage

    def upload(self, devices: dict[str, Any]) -> None:
        """Precedes the unpickling, whose code may read the tensors."""
        import torch

        with Staging() as staging:
            for _, _, _, name, segment, _ in self._table:
                if name in devices and segment is not None and segment not in self._bases:
                    raw = torch.frombuffer(self._segments[segment], dtype=torch.uint8)
                    self._bases[segment] = raw.new_empty(raw.shape, device=devices[name])
                    staging.upload(self._bases[segment], raw)

    def tensor(self, number: int, requires_grad: bool) -> Any:
        import torch

        name, shape, strides, device, segment, offset = self._table[number]
        dtype = dtype_named(name)
        if segment is None:
            made = torch.empty_strided(shape, strides, dtype=dtype, device=device)
        elif not isinstance(raw := self._segments[segment], memoryview):
            made = raw.new_empty(0, dtype=dtype).set_(
                raw.untyped_storage(), raw.storage_offset() // dtype.itemsize + offset, shape,
                strides)
        elif (segment not in self._bases and device == "cpu"
              and len(self._segments[segment]) % dtype.itemsize == 0):
            # The storage keeps this memoryview, which no other code can release.
            made = self._bases[segment] = torch.frombuffer(self._segments[segment], dtype=dtype)
            made.as_strided_(shape, strides, offset)
        else:
            if segment not in self._bases:
                self._bases[segment] = torch.frombuffer(self._segments[segment], dtype=torch.uint8)
            made = torch.empty(0, dtype=dtype, device=device)
            made.set_(self._bases[segment].untyped_storage(), offset, shape, strides)
        return made.requires_grad_() if requires_grad else made
