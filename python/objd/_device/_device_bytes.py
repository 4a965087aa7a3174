# SPDX-License-Identifier: Apache-2.0
"""Lets a tensor on a device stand in a list of buffers, and divides such lists into rounds.

A round is what one staging buffer holds.
"""
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from objd._device import _devices
from objd import _core
from objd._device._devices import Staging

Cut = tuple[int, int, int]  # the index of a part, its first byte, and the end


class DeviceBytes:
    """The elements of a dense tensor on a device, in row-major order."""

    in_use = False  # saves a process without devices the search for such parts

    def __init__(self, tensor: Any) -> None:
        DeviceBytes.in_use = True
        self.tensor = tensor if _devices.is_flagged(tensor) else _devices.as_integers(tensor)
        self.nbytes: int = tensor.nbytes

    def __len__(self) -> int:
        return self.nbytes

    def copy(self, staging: Staging, start: int, memory: memoryview, *, up: bool) -> None:
        """Starts to copy the bytes from `start` on, from or to memory of staging.take()."""
        for piece, first, end in pieces(self.tensor, start, start + len(memory)):
            part, memory = memory[:end - first], memory[end - first:]
            if len(part) == piece.nbytes:
                staging.copy(piece, part, up=up)
            elif _devices.is_flagged(piece):
                _copy_within_element(staging, piece, first, part, up)
            else:
                staging.copy(flat_bytes(piece)[first:end], part, up=up)


def _copy_within_element(staging: Staging, element: Any, start: int, memory: memoryview,
                         up: bool) -> None:
    """The bytes of a flagged element are those of its value, which its memory does not have."""
    with sys.modules["torch"].inference_mode():
        value = _devices.plain_like(element).copy_(element)
        staging.copy(flat_bytes(value)[start:start + len(memory)], memory, up=up)
        if up:
            element.copy_(value)


def fill(staging: Staging, target: DeviceBytes | memoryview, data: memoryview) -> None:
    """Starts to copy bytes, which are not needed afterwards, to the start of a target."""
    if isinstance(target, DeviceBytes):
        for [(_, start, end)] in rounds([len(data)]):
            memory = staging.take(end - start)
            memory[:] = data[start:end]
            target.copy(staging, start, memory, up=True)
    elif data:
        _core.copy_into(target.cast("B")[:len(data)], data)


def flat_bytes(tensor: Any) -> Any:
    """REQUIRES: the tensor is contiguous."""
    return tensor.as_strided((tensor.numel(),), (1,)).view(sys.modules["torch"].uint8)


def pieces(tensor: Any, start: int, end: int) -> Iterator[tuple[Any, int, int]]:
    """Yields a few views, each with its first byte and the end, that make up these bytes.

    A view is whole, unless it is one element, or contiguous and without flags.
    """
    if start == end:
        return
    if (end - start == tensor.nbytes or tensor.dim() == 0
            or (tensor.is_contiguous() and not _devices.is_flagged(tensor))):
        yield tensor, start, end
    else:
        row_bytes = tensor.nbytes // len(tensor)
        while start < end:
            row, skipped = divmod(start, row_bytes)
            if skipped == 0 and end - start >= row_bytes:
                rows = tensor[row:end // row_bytes]
                yield rows, 0, rows.nbytes
                start = end - end % row_bytes
            else:
                yield from pieces(tensor[row], skipped, min(row_bytes, end - row * row_bytes))
                start = (row + 1) * row_bytes


def streams_of(parts: Iterable[object]) -> _devices.Streams:
    return _devices.Streams(each.tensor.device for each in parts if isinstance(each, DeviceBytes))


def staged_bytes(part: object) -> int:
    return part.nbytes if isinstance(part, DeviceBytes) else 0


def rounds(sizes: Iterable[int]) -> list[list[Cut]]:
    """Cuts parts of these sizes, in their order, so that each round but the last is full."""
    result: list[list[Cut]] = [[]]
    room = _devices.BUFFER_BYTES
    for index, size in enumerate(sizes):
        start = 0
        while size - start > room:
            if room:
                result[-1].append((index, start, start + room))
            result.append([])
            start, room = start + room, _devices.BUFFER_BYTES
        result[-1].append((index, start, size))
        room -= _devices.padded(size - start)
    return result


def groups(objects: Iterable[Iterable[int]]) -> list[list[int]]:
    """Groups the indices of objects whose parts of these sizes share a round. Others are alone."""
    result: list[list[int]] = []
    room = -1
    for index, sizes in enumerate(objects):
        size = sum(map(_devices.padded, sizes))
        if size > room:
            result.append([])
            room = _devices.BUFFER_BYTES
        result[-1].append(index)
        room -= size
    return result
