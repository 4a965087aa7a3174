# SPDX-License-Identifier: Apache-2.0
"""Joins the small pieces of pages on their device, so that many pages cross the bus in one copy."""
import sys
from collections.abc import Sequence
from typing import Any

from objd._device import _devices
from objd._device._device_bytes import flat_bytes
from objd._device._devices import Staging


def can_index(tensors: list[Any]) -> bool:
    """Returns whether copy_blocks() serves these tensors; a device may lack its operators."""
    torch = sys.modules["torch"]
    none = torch.empty(0, dtype=torch.int64, device=tensors[0].device)
    try:
        sample = none.new_empty(1)
        sample.index_copy_(0, none, sample.index_select(0, none))
    except NotImplementedError:
        return False
    return not any(map(_devices.is_flagged, tensors))


def copy_blocks(staging: Staging, tensors: list[Any], numbers: list[int], memory: memoryview,
                up: bool) -> None:
    """Starts to copy the blocks of a layout, with two kernels for each tensor."""
    torch = sys.modules["torch"]
    index = tensors[0].new_empty(len(numbers), dtype=torch.int64)
    staging.upload(index, torch.tensor(numbers, device="cpu"))
    pages = index.new_empty(len(memory), dtype=torch.uint8).view(len(numbers), -1)
    if up:
        staging.copy(pages, memory, up=True)
    columns = pages.split([each.nbytes // len(each) for each in tensors], dim=1)
    for tensor, column in zip(map(_devices.as_integers, tensors), columns):
        if up:
            rows = tensor.new_empty((len(numbers), *tensor.shape[1:]))
            flat_bytes(rows).view(column.shape).copy_(column)
            tensor.index_copy_(0, index, rows)
        else:
            column.copy_(flat_bytes(tensor.index_select(0, index).contiguous()).view(column.shape))
    if not up:
        staging.copy(pages, memory, up=False)


def copy_parts(staging: Staging, parts: Sequence[Any], memory: memoryview, up: bool) -> None:
    """Starts to copy any tensors of one device, whose bytes follow each other in `memory`."""
    torch = sys.modules["torch"]
    joined = parts[0].new_empty(len(memory), dtype=torch.uint8)
    dense = [each if each.is_contiguous() and not _devices.is_flagged(each)
             else each.new_empty(each.shape) for each in parts]
    detours = [(part, copy) for part, copy in zip(parts, dense) if part is not copy]
    apart, together = list(map(flat_bytes, dense)), joined.split([each.nbytes for each in parts])
    if up:
        staging.copy(joined, memory, up=True)
        torch._foreach_copy_(apart, together)
        for part, copy in detours:
            part.copy_(copy)
    else:
        for part, copy in detours:
            copy.copy_(part)
        torch._foreach_copy_(together, apart)
        staging.copy(joined, memory, up=False)
