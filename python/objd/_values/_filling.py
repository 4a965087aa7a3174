# SPDX-License-Identifier: Apache-2.0
"""Copies a value into the tensors and arrays that get_into() is given."""
import contextlib
import functools
import operator
import sys
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from typing import Any, NamedTuple

from objd import _errors, _tensors
from objd._core import THREADED_COPY_BYTES, Borrowed, Id, Pin, aligned_copy, copy_into
from objd._device import _device_bytes
from objd._device._devices import Staging, Streams
from objd._values import _buffers, _encoding, _pointers
from objd._values._segment_uses import SegmentUses


class _Upload(NamedTuple):
    target: Any
    value: Any  # a tensor, or bytes


_Step = Callable[[], object] | _Upload


def takes_value(target: object) -> bool:
    """Returns False for a plain buffer, which takes the object's bytes."""
    return isinstance(target, (Mapping, list, tuple)) or _has_elements(target)


def check_fit(key: str | Id, object_size: int, target: Any) -> None:
    """Raises RangeError if a plain buffer was too small for the object of a clipped read."""
    if object_size > (size := _buffers.source(target).nbytes):
        error = _errors.RangeError(f"the object has {object_size} bytes, and the buffer only "
                                   f"{size}", key)
        error.object_size = object_size
        raise error


def fill(target: Any, pin: Pin) -> int:
    """Returns the size of the data. Changes nothing if the value does not match the target."""
    if _buffers.is_tensor(target) and _tensors.is_on_device(target) and _encoding.is_bytes(pin):
        value = pin.view()
    elif _has_only_targets(target):
        value = _encoding.decode(pin, device="cpu", is_brief=True)
    else:
        value = _decode_mixed(target, pin)
    assign(target, value)
    return len(pin.view())


def _decode_mixed(target: Any, pin: Pin) -> Any:
    """Decodes for a target that keeps parts of the value, which must be private memory."""
    if any(_devices_of(target)) and _encoding.lacks_copy_on_write(pin):
        data = pin.private(sys.maxsize, is_source=True)
        places, stream = _encoding.places_of_tensors(pin.id, len(data), pin.metadata(sys.maxsize))
        if places:
            uses = uses_of(target, stream or data[places.pop()], len(places))
            tensors = [aligned_copy(data[place]) if number in uses.on_host else data[place]
                       for number, place in enumerate(places[:uses.tensor_count])]
            return uses.load(tensors + _encoding.private_segments(
                pin, data, places[uses.tensor_count:], True))
    return _encoding.decode(pin, device="cpu")


def uses_of(target: Any, stream: bytes | memoryview, segment_count: int) -> SegmentUses:
    return SegmentUses(stream, segment_count, functools.partial(_pairs, target))


def _pairs(target: Any, value: Any) -> Iterator[tuple[Any, Any]]:
    if not isinstance(target, (Mapping, list, tuple)) or not _has_targets(target):
        yield target, value
        return
    for name in target if isinstance(target, Mapping) else range(len(target)):
        yield from _pairs(target[name], value[name])


def assign(target: Any, value: Any) -> None:
    uploads = []
    for step in list(_steps(target, value, "the target")):
        if isinstance(step, _Upload):
            uploads.append(step)
        else:
            step()
    if uploads:
        _upload(uploads)


def streams_of(target: Any) -> Streams:
    return Streams(_devices_of(target))


def _devices_of(target: Any) -> Iterator[Any]:
    if _buffers.is_tensor(target):
        if not target.is_cpu:
            yield target.device
    elif isinstance(target, (Mapping, list, tuple)):
        for item in target.values() if isinstance(target, Mapping) else target:
            yield from _devices_of(item)


def _upload(uploads: list[_Upload]) -> None:
    """Of targets that are the same memory, as tied weights are, only the last is written."""
    last = {(each.device, each.data_ptr(), each.dtype, each.shape, each.stride()): index
            for index, (each, _) in enumerate(uploads)}
    with Staging() as staging:
        for target, value in (uploads[index] for index in sorted(last.values())):
            if _buffers.is_tensor(value) and not value.is_cpu:
                with sys.modules["torch"].inference_mode():
                    _buffers.copy_tensor(target, value)
            elif _buffers.is_tensor(value):
                staging.upload(target, value)
            else:
                _device_bytes.fill(staging, _buffers.Targets().add(target), memoryview(value))


def _is_array(value: object) -> bool:
    numpy = sys.modules.get("numpy")
    return numpy is not None and isinstance(value, numpy.ndarray)


def _has_elements(value: object) -> bool:
    return _buffers.is_tensor(value) or _is_array(value)


def _has_targets(value: Any) -> bool:
    if isinstance(value, (Mapping, list, tuple)):
        return any(map(_has_targets, value.values() if isinstance(value, Mapping) else value))
    return _has_elements(value)


def _has_only_targets(value: Any) -> bool:
    if isinstance(value, (Mapping, list, tuple)) and value:
        return all(map(_has_only_targets, value.values() if isinstance(value, Mapping) else value))
    return _has_elements(value)


def _steps(target: Any, value: Any, path: str) -> Iterator[_Step]:
    if _has_elements(target):
        yield _copy(target, value, path)
        return
    if isinstance(target, Mapping):
        if not isinstance(value, Mapping):
            raise ValueError(f"{path} is a mapping, but the stored value is {_describe(value)}")
        if missing := [name for name in target if name not in value]:
            raise ValueError(f"{path} has {len(missing)} keys that the stored value lacks, such as "
                             f"{missing[0]!r}")
    elif not isinstance(value, (list, tuple)) or len(value) != len(target):
        raise ValueError(f"{path} has {len(target)} items, but the stored value is "
                         f"{_describe(value)}")
    for name in target if isinstance(target, Mapping) else range(len(target)):
        item, is_mutable = target[name], isinstance(target, (MutableMapping, list))
        if is_mutable and type(item) is tuple and any(map(_has_targets, item)) \
                and not all(map(_has_elements, item)):  # such as the state of NumPy's generator
            items = list(item)
            yield from _steps(items, value[name], f"{path}[{name!r}]")
            yield functools.partial(_set_tuple, target, name, items)
        elif _has_targets(item):
            yield from _steps(item, value[name], f"{path}[{name!r}]")
        elif is_mutable:
            yield functools.partial(operator.setitem, target, name, value[name])
        else:
            raise TypeError(f"{path}[{name!r}] cannot be replaced: use a list or a dict")


def _set_tuple(target: Any, name: object, items: list[Any]) -> None:
    target[name] = tuple(items)


def _in_kind_of(target: Any, value: Any) -> Any:
    """Turns an array into a tensor or the reverse, if the other library has its dtype."""
    with contextlib.suppress(TypeError, ValueError):
        if _buffers.is_tensor(target) and _is_array(value):
            return sys.modules["torch"].from_numpy(_unmarked(value))
        if _is_array(target) and _buffers.is_tensor(value):
            return value.numpy(force=True)
    return value


def _unmarked(array: Any) -> Any:
    """Returns the elements without the read-only mark, of which PyTorch warns."""
    if not (array.flags.forc and array.flags.aligned and array.size) or array.dtype.hasobject:
        return array.copy()
    memory = Borrowed(array.ctypes.data, array.nbytes, array)
    return sys.modules["numpy"].ndarray(array.shape, array.dtype, memory,
                                        order="C" if array.flags.c_contiguous else "F")


def _place_of(shard: Any) -> tuple[Any, ...]:
    """Tells which part of its whole a DTensor has. An unpickled mesh has the writer's rank."""
    mesh = shard.device_mesh
    return shard.shape, shard.placements, mesh.shape, tuple(mesh.get_coordinate() or ())


def _local_pair(target: Any, value: Any, path: str) -> tuple[Any, Any]:
    """Returns the target and the values of a stored DTensor, if they belong there."""
    if not _tensors.is_shard(value):
        return target, value.detach().to_local()
    if not _tensors.is_distributed(target) or _place_of(target) != _place_of(value):
        raise ValueError(f"the stored value of {path} is one rank's shard of a DTensor, and the "
                         "target is not that shard: put its full_tensor(), or save it with "
                         "objd.torch.CheckpointWriter")
    return target.detach().to_local(), value.detach().to_local()


def _own_shard(target: Any, value: Any, path: str) -> tuple[Any, Any]:
    """Returns this rank's shard of a DTensor, and the same part of the whole value."""
    if not _buffers.is_tensor(value) or value.shape != target.shape:
        raise ValueError(f"{path} is {_describe(target)}, but the stored value is "
                         f"{_describe(value)}")
    if any(each.is_partial() for each in target.placements):
        raise TypeError(f"{path} is a partial DTensor: redistribute it first")
    [chunk] = target.__create_chunk_list__()
    part = tuple(slice(start, start + size) for start, size in zip(chunk.offsets, chunk.sizes))
    return target.detach().to_local(), value[part]


def _copy(target: Any, value: Any, path: str) -> _Step:
    is_tensor = _buffers.is_tensor(target)
    if _tensors.is_distributed(value):
        return _copy(*_local_pair(target, value, path), path)
    if _tensors.is_distributed(target):
        return _copy(*_own_shard(target, _in_kind_of(target, value), path), path)
    if not is_tensor and not target.flags.writeable:
        raise TypeError(f"{path} is read-only")
    if is_tensor and target.is_meta:
        raise TypeError(f"{path} is a meta tensor, which has no memory: call to_empty() first")
    if is_tensor and _tensors.is_ordinary(target) and _tensors.is_expanded(target):
        raise TypeError(f"{path} is expanded, so its elements share memory: pass a clone()")
    if is_tensor != _buffers.is_tensor(value):
        value = _in_kind_of(target, value)
    on_device = is_tensor and _tensors.is_on_device(target)
    if isinstance(value, (bytes, bytearray, memoryview)) and len(value) == target.nbytes:
        if on_device:
            return _Upload(target, value)
        _pointers.check_array(target)
        return functools.partial(_copy_bytes, target, value)
    if (not (_buffers.is_tensor(value) if is_tensor else _is_array(value))
            or (value.shape, value.dtype) != (target.shape, target.dtype)):
        raise ValueError(f"{path} is {_describe(target)}, but the stored value is "
                         f"{_describe(value)}")
    if on_device and _tensors.is_ordinary(value):
        return _Upload(target, value)
    if is_tensor:
        return functools.partial(_buffers.copy_tensor, target, value)
    return functools.partial(_copy_array, target, value)


def _copy_array(target: Any, value: Any) -> None:
    """NumPy copies on one thread. REQUIRES: the arrays have the same shape and dtype."""
    numpy = sys.modules["numpy"]
    if (target.nbytes >= THREADED_COPY_BYTES and type(target) is type(value) is numpy.ndarray
            and target.dtype.kind in "biufc" and target.flags.forc
            and target.strides == value.strides and not numpy.may_share_memory(target, value)):
        copy_into(target.ravel("K"), value.ravel("K"))
    else:
        target[...] = value


def _copy_bytes(target: Any, data: bytes | bytearray | memoryview) -> None:
    if not data:
        return
    if _is_array(target):
        elements = sys.modules["numpy"].frombuffer(data, target.dtype)
        _copy_array(target, elements.reshape(target.shape))
    else:
        targets = _buffers.Targets()
        copy_into(targets.add(target), data)
        targets.finish()


def _describe(value: Any) -> str:
    kind = f"a {type(value).__name__}"
    if _has_elements(value):
        return f"{kind} of {value.dtype} with shape {tuple(value.shape)}"
    has_length = isinstance(value, (list, tuple, bytes, bytearray, memoryview))
    return f"{kind} of length {len(value)}" if has_length else kind
