# SPDX-License-Identifier: Apache-2.0
"""Writes and reads the commit of a checkpoint, which describes the save and its items.

PyTorch's classes change their pickles between releases. A commit is therefore a description in
Python's own types, from which a reader builds the metadata of its PyTorch. Only this module knows
the other stored forms. See "Stored format" in docs/reference/training.md.
"""
import dataclasses
import pickle
from collections.abc import Iterable
from typing import Any, NamedTuple

import torch
from torch.distributed.checkpoint.metadata import (
    BytesStorageMetadata, ChunkStorageMetadata, Metadata, MetadataIndex, TensorProperties,
    TensorStorageMetadata)

from objd import _tensors
from objd._core import Id
from objd._store import Store
from objd._values import _encoding

_MAGIC = b"\x93objdck\1"
_KNOWN_TYPES = {Metadata, TensorStorageMetadata, BytesStorageMetadata}

Fields = dict[str, Any]


class Commit(NamedTuple):
    save: Fields  # those that the commit has; its key and version tell the most important others
    metadata: Any  # PyTorch's; a place is a key, an offset, and a size or None for all the object
    awaits_record: bool = True  # whether its writer goes on to enter it into the name's record


def to_value(save: Fields, metadata: Any) -> tuple[object, ...]:
    items = metadata.state_dict_metadata
    if not {type(metadata), *map(type, items.values())} <= _KNOWN_TYPES:
        return save, metadata  # only the pickle gives a planner its own classes back
    description = {
        "save": save,
        "items": {name: _describe(item) for name, item in items.items()},
        "places": [(index.fqn, None if index.offset is None else tuple(index.offset), index.index,
                    place) for index, place in metadata.storage_data.items()],
        "planner_data": metadata.planner_data,
        "version": getattr(metadata, "version", None)}
    return (pickle.PickleBuffer(_MAGIC + pickle.dumps(description, 5)),)


def read(store: Store, key: str | Id, timeout: float | None) -> Commit:
    last = _encoding.last_buffer(store._pin(key, timeout, True))
    if not last.startswith(_MAGIC):
        value = store.get(key, timeout, if_exists=True)
        return Commit(value[0], value[1]) if isinstance(value, tuple) else _from_bare(value)
    description = pickle.loads(last[len(_MAGIC):])
    metadata = Metadata(
        {name: _build(item) for name, item in description["items"].items()},
        description["planner_data"],
        {MetadataIndex(*index): place for *index, place in description["places"]})
    metadata.version = description["version"]
    return Commit(description["save"], metadata)


def count_objects(keys: Iterable[str]) -> list[int]:
    """Returns for each rank the number of its objects among these keys of shards."""
    counts: list[int] = []
    for key in set(keys):
        rank = int(key.rsplit("/", 2)[1])
        counts += [0] * (rank + 1 - len(counts))
        counts[rank] += 1
    return counts


def _from_bare(metadata: Any) -> Commit:
    """Release 0.2 has stored the metadata alone, each shard as an object, and no record."""
    keys = metadata.storage_data
    metadata.storage_data = {index: (key, 0, None) for index, key in keys.items()}
    return Commit({"objects": count_objects(keys.values())}, metadata, awaits_record=False)


def _describe(item: Any) -> Fields | None:
    if isinstance(item, BytesStorageMetadata):
        return None
    properties = item.properties
    strides = getattr(properties, "strides", None)
    return {"dtype": str(properties.dtype).removeprefix("torch."), "shape": tuple(item.size),
            "chunks": [(tuple(each.offsets), tuple(each.sizes)) for each in item.chunks],
            "properties": {"requires_grad": properties.requires_grad,
                           "pin_memory": properties.pin_memory,
                           "strides": strides and tuple(strides)}}


def _build(item: Fields | None) -> Any:
    if item is None:
        return BytesStorageMetadata()
    properties = {field.name: item["properties"][field.name]
                  for field in dataclasses.fields(TensorProperties)
                  if field.name in item["properties"]}
    return TensorStorageMetadata(
        TensorProperties(_tensors.dtype_named(item["dtype"]), **properties),
        torch.Size(item["shape"]),
        [ChunkStorageMetadata(torch.Size(offsets), torch.Size(sizes))
         for offsets, sizes in item["chunks"]])
