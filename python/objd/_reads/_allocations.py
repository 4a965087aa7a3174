# SPDX-License-Identifier: Apache-2.0
"""Refuses a read into memory that another process has from allocate().

A fork shares that memory, so workers that each read into "their" buffer would get each other's
bytes. A view lies wholly inside its buffer, so the address of any one element decides.
"""
import os
import weakref
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from objd import _core
from objd._values import _buffers


class _Allocation:
    """Lives as long as any view of the memory."""

    def __init__(self, memory: memoryview) -> None:
        self.memory = memory
        self.start = _address(memory)
        self.pid = os.getpid()


_own: "weakref.WeakSet[_Allocation]" = weakref.WeakSet()
# The addresses and the owner of each. Unlike a WeakSet, a dict can be copied beside other threads.
_inherited: "dict[weakref.ref[_Allocation], tuple[range, int]]" = {}


def _inherit() -> None:
    for each in _own:
        _inherited[weakref.ref(each, _inherited.pop)] = (
            range(each.start, each.start + len(each.memory)), each.pid)
    _own.clear()


os.register_at_fork(after_in_child=_inherit)


def claim(memory: memoryview) -> memoryview:
    """Returns a view of new shared memory, into which only this process may read."""
    allocation = _Allocation(memory)
    _own.add(allocation)
    return _core.view_of(_core.Borrowed(allocation.start, len(memory), allocation))


def check(targets: Iterable[object]) -> None:
    """Each is a buffer, an array, a tensor, or a container of them. Raises ValueError."""
    if not _inherited:
        return
    inherited = _inherited.copy().values()
    for address in _addresses(list(targets)):
        for addresses, pid in inherited:
            if address in addresses:
                raise ValueError(
                    f"the target lies in a buffer that process {pid} has allocated, and all its "
                    "forked children share that memory: call allocate() in each process, or use "
                    "register() for memory that processes share on purpose")


def _addresses(target: Any) -> Iterator[int]:
    """Leaves out what is empty, not in host memory, or no valid target."""
    if isinstance(target, (Mapping, list, tuple)):
        for item in target.values() if isinstance(target, Mapping) else target:
            yield from _addresses(item)
    elif _buffers.is_tensor(target):
        yield from _tensor_addresses(target)
    elif hasattr(type(target), "__array_interface__") and hasattr(target, "ctypes"):
        if target.size:
            yield int(target.ctypes.data)
    else:
        try:
            yield _address(_buffers.source(target))
        except (TypeError, ValueError, BufferError):
            return


def _tensor_addresses(tensor: Any) -> Iterator[int]:
    if hasattr(tensor, "to_local"):  # a DTensor
        tensor = tensor.detach().to_local()
    try:
        if tensor.is_cpu and tensor.numel():
            yield int(tensor.data_ptr())
    except RuntimeError:  # it has no memory of its own, as a sparse tensor
        return


def _address(memory: memoryview) -> int:
    import ctypes  # slow to import, and seldom needed

    return ctypes.addressof(ctypes.c_char.from_buffer(memory))
