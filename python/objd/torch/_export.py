# SPDX-License-Identifier: Apache-2.0
"""Copies a checkpoint into files. Tensors pass in blocks, so memory is bounded at any size."""
import collections
import dataclasses
import io
import json
import math
import os
import pickle
import posixpath
import struct
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch.distributed.checkpoint.filesystem import _StorageInfo
from torch.distributed.checkpoint.metadata import (
    ChunkStorageMetadata, MetadataIndex, StorageMeta, TensorStorageMetadata)
from torch.distributed.checkpoint.planner import LoadItemType, ReadItem
from torch.distributed.checkpoint.planner_helpers import create_read_items_for_chunk_list

from objd._store import Store
from objd._values import _buffers
from objd.torch import _safetensors
from objd.torch._destination import Destination
from objd.torch._shard_reads import ShardReads

_BLOCK_BYTES = 8 << 20
_FILE_BYTES = 4 << 30  # below the 5 GiB that S3 copies in one request
_FORMAT_VERSION = "1.0.0"  # of PyTorch's folders


def _blocks(shape: Sequence[int], count_max: int) -> Iterator[tuple[list[int], list[int]]]:
    """Yields the offsets and sizes of blocks that cover a tensor in row-major order."""
    row = math.prod(shape[1:])
    if math.prod(shape) <= count_max:
        yield [0] * len(shape), list(shape)
    elif row <= count_max:
        for start in range(0, shape[0], rows := count_max // row):
            yield [start] + [0] * len(shape[1:]), [min(rows, shape[0] - start), *shape[1:]]
    else:
        for start in range(shape[0]):
            for offsets, sizes in _blocks(shape[1:], count_max):
                yield [start, *offsets], [1, *sizes]


def _chunks(stored: Any) -> list[Any]:
    return [ChunkStorageMetadata(torch.Size(offsets), torch.Size(sizes)) for offsets, sizes
            in _blocks(stored.size, _BLOCK_BYTES // stored.properties.dtype.itemsize)]


@dataclasses.dataclass
class _Target:
    """Stands for the planner of a load into one block."""

    value: Any = None

    def resolve_tensor(self, item: Any) -> Any:
        return self.value[tuple(slice(start, start + length)
                                for start, length in zip(item.dest_offsets, item.lengths))]

    def commit_tensor(self, item: Any, tensor: Any) -> None:
        """The tensor is a view of the block."""

    def load_bytes(self, item: Any, value: io.BytesIO) -> None:
        self.value = value


@dataclasses.dataclass
class Source:
    """A checkpoint, whose items are read when they are due."""

    store: Store
    metadata: Any
    timeout: float | None

    def block(self, name: str, chunk: Any) -> Any:
        stored = self.metadata.state_dict_metadata[name]
        target = _Target(torch.zeros(chunk.sizes, dtype=stored.properties.dtype, device="cpu"))
        return self._read(create_read_items_for_chunk_list(name, stored, [chunk]), target)

    def serialized(self, index: Any, chunk: Any) -> Any:
        """Returns a block, or without `chunk` another value, as PyTorch's files hold it."""
        if chunk is not None:
            torch.save(self.block(index.fqn, chunk), data := io.BytesIO())
            return data.getvalue()
        none = torch.Size([0])
        whole = ReadItem(LoadItemType.BYTE_IO, index, none, index, none, none)
        return self._read([whole], _Target()).getvalue()

    def _read(self, items: list[Any], target: _Target) -> Any:
        ShardReads(self.store, self.metadata, items, self.timeout).run(target, {}, in_place=True)
        return target.value


def _write_data(source: Source, target: Destination, paths: list[str]) -> Any:
    """Returns the folder's metadata, and adds each file to `paths` before it is begun.

    PyTorch's own writer would hold all tensors of a file in memory.
    """
    described = dict(source.metadata.state_dict_metadata)
    items: collections.deque[tuple[Any, Any]] = collections.deque()
    for name, stored in source.metadata.state_dict_metadata.items():
        if isinstance(stored, TensorStorageMetadata):
            described[name] = dataclasses.replace(stored, chunks=_chunks(stored))
            items.extend((MetadataIndex(name, chunk.offsets, number), chunk)
                         for number, chunk in enumerate(described[name].chunks))
        else:
            items.append((MetadataIndex(name), None))
    places, save_id = {}, str(uuid.uuid4())
    while items:
        name, offset = f"__{len(paths)}_{save_id}.distcp", 0  # no other export has this name
        paths.append(posixpath.join(target.path, name))
        with target.create(paths[-1], _FILE_BYTES) as file:
            while items and offset < _FILE_BYTES:
                index, chunk = items.popleft()
                file.write(data := source.serialized(index, chunk))
                places[index] = _StorageInfo(name, offset, len(data))
                offset += len(data)
                del data  # before the next block is read
    metadata = dataclasses.replace(source.metadata, state_dict_metadata=described,
                                   storage_data=places, storage_meta=StorageMeta(save_id=save_id))
    metadata.version = _FORMAT_VERSION
    return metadata


def to_folder(source: Source, folder: str | os.PathLike[str],
              storage_options: dict[str, Any] | None = None) -> None:
    """The file .metadata makes the folder a checkpoint, so it comes last."""
    target = Destination(folder, storage_options)
    last, is_finishing = posixpath.join(target.path, ".metadata"), False
    paths: list[str] = []

    def check_unused() -> None:
        if target.exists(last):
            raise FileExistsError(f"{target.path!r} has a checkpoint: export to a new folder")

    target.make_folder(target.path)
    check_unused()
    try:
        metadata = _write_data(source, target, paths)
        check_unused()
        with target.create(last) as file:
            file.write(pickle.dumps(metadata))
            is_finishing = True
    except BaseException:
        if not (is_finishing and target.exists(last)):  # a commit may succeed and still raise
            for path in paths:
                target.clean_up(path)
        raise


def _safetensors_header(tensors: dict[str, Any], prefix: str) -> bytes:
    header: dict[str, Any] = {"__metadata__": {"format": "pt"}}
    end = 0
    for name, stored in tensors.items():
        dtype = stored.properties.dtype
        start, end = end, end + math.prod(stored.size) * dtype.itemsize
        header[name.removeprefix(prefix)] = {**_safetensors.to_header(name, dtype, stored.size),
                                             "data_offsets": [start, end]}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    return struct.pack("<Q", len(text)) + text


def to_safetensors(source: Source, path: str | os.PathLike[str], prefix: str,
                   storage_options: dict[str, Any] | None = None) -> None:
    """The file appears when it is whole. The widest dtypes come first, so that all are aligned."""
    chosen = [(name, stored) for name, stored in source.metadata.state_dict_metadata.items()
              if name.startswith(prefix) and isinstance(stored, TensorStorageMetadata)]
    if not chosen:
        raise ValueError(f"the checkpoint has no tensor whose name begins with {prefix!r}")
    tensors = dict(sorted(chosen, key=lambda each: -int(each[1].properties.dtype.itemsize)))
    header = _safetensors_header(tensors, prefix)
    size_bytes = sum(math.prod(each.size) * each.properties.dtype.itemsize for _, each in chosen)
    target = Destination(path, storage_options)
    if target.is_url:
        target.make_folder(posixpath.dirname(target.path))
    with target.create(target.path, size_bytes) as file:
        file.write(header)
        for name, stored in tensors.items():
            for chunk in _chunks(stored):
                file.write(_buffers.source(source.block(name, chunk)))
