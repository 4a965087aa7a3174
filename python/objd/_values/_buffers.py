# SPDX-License-Identifier: Apache-2.0
"""Gives access to the bytes of buffers, tensors and DLPack objects."""
import sys
from typing import Any

from objd import _core, _tensors
from objd._device._device_bytes import DeviceBytes
from objd._device._devices import as_integers, is_flagged
from objd._values import _pointers


def is_tensor(value: object) -> bool:
    torch = sys.modules.get("torch")  # a program that has not imported it has no tensors
    return torch is not None and isinstance(value, torch.Tensor)


def source(buffer: Any) -> memoryview:
    """Returns the bytes of a buffer in host memory. A tensor is copied unless it is contiguous."""
    return _of_tensor(_on_host(buffer)) if is_tensor(buffer) else _of_other(buffer)


def part(buffer: Any) -> memoryview | DeviceBytes:
    """Like source(), but also for a tensor on a device, whose bytes stay there."""
    if not is_tensor(buffer):
        return _of_other(buffer)
    return _of_tensor(_on_host(buffer)) if buffer.is_cpu else _on_device(buffer)


class Targets:
    """The destinations of one read. PyTorch copies into tensors that libobj cannot fill."""

    def __init__(self) -> None:
        self._staged: list[tuple[Any, Any]] = []
        self.has_device = False

    def add(self, buffer: Any) -> Any:
        """Returns a memoryview, or DeviceBytes, which the caller must fill."""
        if not is_tensor(buffer):
            return _of_other(buffer)
        if not buffer.is_cpu:
            target, self.has_device = _on_device(buffer), True
            if _tensors.is_expanded(buffer):
                raise TypeError("a target is expanded, so its elements share memory: clone() it")
            return target
        staged = _on_host(buffer)
        if staged.data_ptr() != buffer.data_ptr():
            self._staged.append((buffer, staged))
        return _of_tensor(staged)

    def finish(self) -> None:
        for target, staged in self._staged:
            copy_tensor(target, staged.view(target.dtype))


def copy_tensor(target: Any, values: Any) -> None:
    """REQUIRES: both tensors have the same dtype."""
    target, values = target.detach(), values.detach()
    if (_tensors.is_ordinary(target) and _tensors.is_ordinary(values)
            and not (is_flagged(target) or is_flagged(values))):
        target, values = as_integers(target), as_integers(values)
    target.copy_(values)


def _check_dense(tensor: Any) -> None:
    if not _tensors.is_ordinary(tensor):
        raise TypeError("a sparse, quantized, nested, meta or distributed tensor is no buffer: "
                        "pass a dense tensor, such as the result of to_dense() or to_local()")
    if tensor.numel() > 0:
        _tensors.span(tensor)


def _on_device(tensor: Any) -> DeviceBytes:
    _check_dense(tensor)
    return DeviceBytes(tensor.detach())


def _on_host(tensor: Any) -> Any:
    _check_dense(tensor)
    return as_integers(_tensors.resolved(tensor)).contiguous()


def _of_tensor(tensor: Any) -> memoryview:
    assert tensor.is_cpu
    size = tensor.numel() * tensor.element_size()
    return _core.view_of(_core.Borrowed(tensor.data_ptr(), size, tensor))


def _of_other(buffer: Any) -> memoryview:
    try:
        view = memoryview(buffer)
    except ValueError:  # NumPy exports no StringDType
        _pointers.check_array(buffer)
        raise
    except TypeError:
        if not hasattr(buffer, "__dlpack__"):
            raise TypeError("a buffer is a bytes-like object, a tensor or a DLPack object, not "
                            f"{type(buffer).__name__}") from None
        return _of_dlpack(buffer)
    _pointers.check(view)
    return view


def _of_dlpack(buffer: Any) -> memoryview:
    try:
        capsule = buffer.__dlpack__(max_version=(1, 0))
    except TypeError:  # the library is too old to know that keyword
        capsule = buffer.__dlpack__()
    return _core.view_of(_core.borrow_dlpack(capsule))
