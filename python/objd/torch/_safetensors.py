# SPDX-License-Identifier: Apache-2.0
"""Translates a tensor's dtype and shape between PyTorch and the header of a safetensors file."""
from collections.abc import Sequence
from typing import Any

import torch

_CODES = {
    "bool": "BOOL", "uint8": "U8", "int8": "I8", "uint16": "U16", "int16": "I16", "uint32": "U32",
    "int32": "I32", "uint64": "U64", "int64": "I64", "float16": "F16", "bfloat16": "BF16",
    "float32": "F32", "float64": "F64", "complex64": "C64", "float8_e4m3fn": "F8_E4M3",
    "float8_e5m2": "F8_E5M2", "float8_e8m0fnu": "F8_E8M0", "float8_e4m3fnuz": "F8_E4M3FNUZ",
    "float8_e5m2fnuz": "F8_E5M2FNUZ", "float4_e2m1fn_x2": "F4"}
_DTYPES = {code: getattr(torch, name) for name, code in _CODES.items() if hasattr(torch, name)}
_PAIRED = "F4"  # PyTorch's last axis counts pairs of these, and a header's counts single values


def to_header(name: str, dtype: Any, shape: Sequence[int]) -> dict[str, Any]:
    code, sizes = _CODES.get(str(dtype).removeprefix("torch.")), list(shape)
    if code is None:
        raise TypeError(f"{name} is of {dtype}, which safetensors lacks: use export()")
    if code == _PAIRED:
        if not sizes:
            raise TypeError(f"{name} is a scalar of {dtype}, which safetensors lacks: use export()")
        sizes[-1] *= 2
    return {"dtype": code, "shape": sizes}


def from_header(name: str, entry: dict[str, Any]) -> tuple[Any, tuple[int, ...]]:
    """Returns the dtype and the shape."""
    code, sizes = entry["dtype"], list(torch.Size(entry["shape"]))
    if code not in _DTYPES:
        raise TypeError(f"{name} has the unsupported dtype {code}")
    if code == _PAIRED:
        if not sizes or sizes[-1] % 2:
            raise ValueError(f"{name} is of {code}, so PyTorch needs an even last dimension")
        sizes[-1] //= 2
    return _DTYPES[code], tuple(sizes)
