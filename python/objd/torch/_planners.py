# SPDX-License-Identifier: Apache-2.0
"""Lets a planner do with objd what it may do with PyTorch's file storage.

That storage handles one item at a time, and stores each shard with its dtype and shape. objd moves
items in batches, and stores only their elements.
"""
import dataclasses
import math
from collections.abc import Iterable, Iterator
from typing import Any

from torch.distributed.checkpoint import DefaultLoadPlanner, DefaultSavePlanner
from torch.distributed.checkpoint.planner import WriteItemType
from torch.distributed.tensor import DTensor

from objd import _tensors
from objd._values import _buffers


def _inherits(planner: object, base: type, *methods: str) -> bool:
    return all(getattr(getattr(planner, name, None), "__func__", None) is getattr(base, name)
               for name in methods)


def loads_in_place(planner: object) -> bool:
    """Returns whether many tensors may be resolved before the first one is committed."""
    return _inherits(planner, DefaultLoadPlanner, "resolve_tensor", "lookup_tensor",
                     "transform_tensor", "commit_tensor")


def _makes_its_shards(value: object) -> bool:
    """Returns whether a value of the state gives the default planner tensors by code of its own."""
    return hasattr(value, "__get_tensor_shard__") and type(value) is not DTensor


def resolve(planner: Any, items: Iterable[Any]) -> Iterator[tuple[Any, Any, Any, bool]]:
    """Yields each item of a save, its data, a tensor's dtype, and whether the tensor is *lent*.

    A lent tensor may change when the planner resolves the next one.
    The data is a memoryview that the planner will not reuse, or the planner's tensor on a device.
    """
    is_default = _inherits(planner, DefaultSavePlanner, "resolve_data", "lookup_object",
                           "transform_object")
    for item in items:
        value = planner.resolve_data(item)
        if item.type == WriteItemType.BYTE_IO:
            yield item, memoryview(value.getvalue()), None, False
            continue
        _check_shard(item, value)
        is_lent = not is_default or _makes_its_shards(planner.state_dict[item.index.fqn])
        data = _buffers.source(value) if value.is_cpu else value.detach()
        if is_lent and value.is_cpu and value.is_contiguous():  # source() has copied the others
            data = memoryview(bytes(data))
        yield item, data, value.dtype, is_lent


def _check_shard(item: Any, tensor: Any) -> None:
    if not _tensors.is_ordinary(tensor):
        raise TypeError(f"{item.index.fqn} is no dense tensor: convert it, or save PyTorch's own "
                        'files with checkpoint_id="objd://PATH" and no writer')
    shape, planned = tuple(tensor.shape), tuple(item.tensor_data.chunk.sizes)
    # A planner may flatten a shard, since that keeps the order of its elements.
    if shape != planned and (tensor.numel() != math.prod(planned)
                             or (tensor.numel() > 0 and len(shape) == len(planned))):
        raise ValueError(f"a shard of {item.index.fqn} has the shape {shape}, but its plan has "
                         f"{planned}: let the planner change both")


def with_dtypes(metadata: Any, written: Iterable[tuple[str, Any]]) -> Any:
    """Returns a copy of the metadata with the dtypes that were written for these names.

    The planned ones are wrong if the planner converts tensors, or has cached an earlier plan.
    """
    described = dict(metadata.state_dict_metadata)
    dtypes: dict[str, Any] = {}
    for name, dtype in written:
        if dtypes.setdefault(name, dtype) != dtype:
            raise TypeError(f"the ranks have shards of {name} in {dtypes[name]} and in {dtype}: "
                            "convert them to one dtype")
        if (stored := described.get(name)) and stored.properties.dtype != dtype:
            described[name] = dataclasses.replace(
                stored, properties=dataclasses.replace(stored.properties, dtype=dtype))
    return dataclasses.replace(metadata, state_dict_metadata=described)
