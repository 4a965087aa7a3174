# SPDX-License-Identifier: Apache-2.0
"""Digests the content of a sample, so that a stored one can be compared with its source's.

A plain pickle would not do. It also depends on the strides and the device of a tensor, on the order
in which this process iterates a set, and on whether two equal strings are one object.
"""
import hashlib
import pickle
import sys
from typing import Any

import torch

from objd import _tensors
from objd._values import _buffers


def fingerprint(value: object) -> int:
    digest = _Digest()
    _Pickler(digest).dump(value)
    return digest.value()


class _Digest:
    """A file for a pickler."""

    def __init__(self, data: Any = b"") -> None:
        self._hash = hashlib.blake2b(data, digest_size=16)

    def write(self, data: Any) -> None:
        self._hash.update(data)

    def value(self) -> int:
        return int.from_bytes(self._hash.digest(), "little")


class _Pickler(pickle.Pickler):
    def __init__(self, digest: _Digest) -> None:
        super().__init__(digest, 5)
        # By id, with its number. A dict may contain itself.
        self._dicts: dict[int, tuple[int, object]] = {}

    def persistent_id(self, value: Any) -> object:
        """Returns what stands for the value in the pickle, or None for the value itself."""
        kind = type(value)
        if kind is str:
            return _Digest(b"s" + value.encode("utf-8", "surrogatepass")).value()
        if kind in (bytes, memoryview):
            return _Digest(b"b" + bytes(value)).value()
        if isinstance(value, (set, frozenset)):
            return [kind, *sorted(map(fingerprint, value))]
        if kind is dict:
            return self._of_dict(value)
        if isinstance(value, torch.Tensor):
            return _of_tensor(value.detach())
        numpy = sys.modules.get("numpy")
        if numpy and (kind in (numpy.ndarray, numpy.memmap, numpy.matrix, numpy.recarray)
                      or isinstance(value, numpy.generic)):
            return _of_array(numpy.asarray(value))
        if str(kind.__module__).startswith("pyarrow") and hasattr(kind, "to_pylist"):
            return [str(getattr(value, "schema", None) or value.type), value.to_pylist()]
        return None

    def _of_dict(self, value: dict[Any, Any]) -> object:
        if id(value) in self._dicts:
            return self._dicts[id(value)][0]
        self._dicts[id(value)] = len(self._dicts), value
        return sorted(value.items(), key=lambda item: fingerprint(item[0]))


def _of_tensor(tensor: Any) -> object:
    if tensor.is_nested:
        return list(tensor.unbind())
    if tensor.is_quantized:
        return [str(tensor.dtype), tensor.dequantize()]
    if tensor.layout is not torch.strided:
        entries = tensor.to_sparse_coo().coalesce()
        return [str(tensor.layout), list(tensor.shape), entries.indices(), entries.values()]
    if not _tensors.is_ordinary(tensor):
        return None
    return [str(tensor.dtype), list(tensor.shape), _buffers.source(tensor.cpu())]


def _of_array(array: Any) -> object:
    """The padding between fields, and that of a long double, may hold any bytes."""
    if array.dtype.names:
        elements = [[name, array[name]] for name in array.dtype.names]
    elif array.dtype.char in "gG":
        elements = array.astype(str)
    elif array.dtype.hasobject:
        elements = array.tolist()
    else:
        elements = array.tobytes()
    return [array.dtype.str, list(array.shape), elements]
