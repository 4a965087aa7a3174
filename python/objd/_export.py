# SPDX-License-Identifier: Apache-2.0
"""Copies a checkpoint into files. Tensors pass in blocks, so memory is bounded at any size."""
import contextlib
import dataclasses
import io
import json
import math
import os
import struct
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch.distributed.checkpoint import FileSystemWriter
from torch.distributed.checkpoint.metadata import (
    ChunkStorageMetadata, MetadataIndex, TensorStorageMetadata)
from torch.distributed.checkpoint.planner import (
    LoadItemType, ReadItem, SavePlan, TensorWriteData, WriteItem, WriteItemType)
from torch.distributed.checkpoint.planner_helpers import create_read_items_for_chunk_list

from objd import _buffers
from objd._shard_reads import ShardReads
from objd._store import Store

_BLOCK_BYTES = 8 << 20
_SAFETENSORS_TYPES = {
    "bool": "BOOL", "uint8": "U8", "int8": "I8", "uint16": "U16", "int16": "I16", "uint32": "U32",
    "int32": "I32", "uint64": "U64", "int64": "I64", "float16": "F16", "bfloat16": "BF16",
    "float32": "F32", "float64": "F64", "complex64": "C64", "float8_e4m3fn": "F8_E4M3",
    "float8_e5m2": "F8_E5M2", "float8_e8m0fnu": "F8_E8M0"}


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
    """A checkpoint. It stands for the planner of a save that reads each item when it is due."""

    store: Store
    metadata: Any
    timeout: float | None

    def block(self, name: str, chunk: Any) -> Any:
        stored = self.metadata.state_dict_metadata[name]
        target = _Target(torch.zeros(chunk.sizes, dtype=stored.properties.dtype, device="cpu"))
        return self._read(create_read_items_for_chunk_list(name, stored, [chunk]), target)

    def resolve_data(self, item: Any) -> Any:
        if item.type != WriteItemType.BYTE_IO:
            return self.block(item.index.fqn, item.tensor_data.chunk)
        none = torch.Size([0])
        whole = ReadItem(LoadItemType.BYTE_IO, item.index, none, item.index, none, none)
        return self._read([whole], _Target())

    def _read(self, items: list[Any], target: _Target) -> Any:
        ShardReads(self.store, self.metadata, items, self.timeout).run(target, {}, in_place=True)
        return target.value


def to_folder(source: Source, folder: str | os.PathLike[str]) -> None:
    """PyTorch's writer holds all tensors of a file, so each file gets about one block."""
    described, files, file_bytes = dict(source.metadata.state_dict_metadata), [SavePlan([])], 0
    for name, stored in source.metadata.state_dict_metadata.items():
        if not isinstance(stored, TensorStorageMetadata):
            files[-1].items.append(WriteItem(MetadataIndex(name), WriteItemType.BYTE_IO))
            continue
        described[name] = dataclasses.replace(stored, chunks=_chunks(stored))
        for number, chunk in enumerate(described[name].chunks):
            if file_bytes >= _BLOCK_BYTES:
                files.append(SavePlan([]))
                file_bytes = 0
            file_bytes += math.prod(chunk.sizes) * stored.properties.dtype.itemsize
            data = TensorWriteData(chunk, stored.properties, stored.size)
            files[-1].items.append(WriteItem(MetadataIndex(name, chunk.offsets, number),
                                             WriteItemType.SHARD, tensor_data=data))
    if os.path.exists(os.path.join(folder, ".metadata")):
        raise FileExistsError(f"{os.fspath(folder)!r} has a checkpoint: export to a new folder")
    os.makedirs(folder, exist_ok=True)
    writer = FileSystemWriter(folder)
    writer.set_up_storage_writer(True)
    results = [writer.write_data(plan, source).wait() for plan in writer.prepare_global_plan(files)]
    writer.finish(dataclasses.replace(source.metadata, state_dict_metadata=described), results)


def _safetensors_header(tensors: dict[str, Any], prefix: str) -> bytes:
    header: dict[str, Any] = {"__metadata__": {"format": "pt"}}
    end = 0
    for name, stored in tensors.items():
        dtype = stored.properties.dtype
        if (kind := _SAFETENSORS_TYPES.get(str(dtype).removeprefix("torch."))) is None:
            raise TypeError(f"{name} is of {dtype}, which safetensors lacks: use export()")
        start, end = end, end + math.prod(stored.size) * dtype.itemsize
        header[name.removeprefix(prefix)] = {"dtype": kind, "shape": list(stored.size),
                                             "data_offsets": [start, end]}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    return struct.pack("<Q", len(text)) + text


def to_safetensors(source: Source, path: str | os.PathLike[str], prefix: str) -> None:
    """The file appears when it is whole. The widest dtypes come first, so that all are aligned."""
    chosen = [(name, stored) for name, stored in source.metadata.state_dict_metadata.items()
              if name.startswith(prefix) and isinstance(stored, TensorStorageMetadata)]
    if not chosen:
        raise ValueError(f"the checkpoint has no tensor whose name begins with {prefix!r}")
    tensors = dict(sorted(chosen, key=lambda each: -int(each[1].properties.dtype.itemsize)))
    unfinished = f"{os.fspath(path)}.{uuid.uuid4().hex}.tmp"
    try:
        with open(unfinished, "xb") as file:
            file.write(_safetensors_header(tensors, prefix))
            for name, stored in tensors.items():
                for chunk in _chunks(stored):
                    file.write(_buffers.source(source.block(name, chunk)))
            file.flush()
            os.fsync(file.fileno())
        os.replace(unfinished, path)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.remove(unfinished)
