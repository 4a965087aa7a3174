# SPDX-License-Identifier: Apache-2.0
"""The labels that tell the dtypes of a page's bytes. A stored page has its label as metadata.

A label is _MAGIC and the JSON of the page's runs: a dtype and a number of bytes for each. Plain
bytes have the dtype "", which agrees with any other. A page of plain bytes has an empty label.
"""
import ctypes
import functools
import itertools
import json
import mmap
import operator
import re
from collections.abc import Iterable, Sequence
from typing import Any

from objd._core import Borrowed
from objd._values import _buffers

_MAGIC = b"\x93objdkv\0"
_PLAIN = frozenset((bytes, bytearray, mmap.mmap, Borrowed))
_ONE_BYTE = re.compile(r"bool|int8|float[468]_.*")
# The kinds of the module struct's characters, and of DLPack's codes.
_FORMATS = {**dict.fromkeys("bhilqn", "int"), **dict.fromkeys("HILQN", "uint"),
            **dict.fromkeys("efdg", "float"), "Zf": "complex", "Zd": "complex", "?": "bool"}
_CODES = {0: "int", 1: "uint", 2: "float", 4: "bfloat", 5: "complex", 6: "bool"}
# Where the code and the bits of the dtype lie in each kind of DLPack's capsules.
_CODE_OFFSETS = {b"dltensor": 20, b"dltensor_versioned": 52}

_capsule_name = ctypes.PYFUNCTYPE(ctypes.c_char_p, ctypes.py_object)(
    ("PyCapsule_GetName", ctypes.pythonapi))
_capsule_pointer = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
    ("PyCapsule_GetPointer", ctypes.pythonapi))


def label_of(parts: Sequence[Any], sizes: Iterable[int] | None = None) -> bytes:
    """Returns the label of a page. `sizes` has the bytes that each part adds, if not all of it."""
    kinds = set(map(type, parts))
    if kinds <= _PLAIN:
        return b""
    # A call may have 100,000 parts, so the usual ones take no Python code of their own.
    if all(hasattr(kind, "dtype") and hasattr(kind, "nbytes") for kind in kinds):
        dtypes = list(map(operator.attrgetter("dtype"), parts))
        sizes = map(operator.attrgetter("nbytes"), parts) if sizes is None else sizes
        if dtypes.count(dtypes[0]) == len(dtypes):
            return _encode(((_name(dtypes[0]), sum(sizes)),))
        return _encode(tuple(zip(map(_name, dtypes), sizes)))
    if kinds == {memoryview} and set(map(operator.attrgetter("format"), parts)) == {"B"}:
        return b""
    names = list(map(_dtype_of, parts))
    return _encode(tuple(zip(names, sizes or (_buffers.part(part).nbytes for part in parts))))


def judge(name: str, stored: bytes, wanted: bytes) -> bool | Exception:
    """Returns True if a page with the label `wanted` may take an object with this metadata."""
    if stored == wanted or not (wanted and stored.startswith(_MAGIC)):
        return True
    theirs, ours = _ends(stored), _ends(wanted)
    while theirs and ours:
        (their_end, their_dtype), (our_end, our_dtype) = theirs[-1], ours[-1]
        if not _agree(their_dtype, our_dtype):
            return ValueError(f"{name!r} was written as {their_dtype}, and its page is "
                              f"{our_dtype}: give each dtype a namespace of its own")
        if their_end <= our_end:
            theirs.pop()
        if our_end <= their_end:
            ours.pop()
    return True


def _agree(one: str, other: str) -> bool:
    """Programs pass the bytes of wider dtypes as uint8, since tensors have no plain bytes."""
    if "uint8" in (one, other):
        return not (_ONE_BYTE.fullmatch(one) or _ONE_BYTE.fullmatch(other))
    return one == other or not (one and other)


def _ends(label: bytes) -> list[tuple[int, str]]:
    """Returns the end and the dtype of each run, the last run first."""
    dtypes, sizes = zip(*json.loads(label[len(_MAGIC):]))
    return list(zip(itertools.accumulate(sizes), dtypes))[::-1]


@functools.lru_cache(64)
def _encode(parts: tuple[tuple[str, int], ...]) -> bytes:
    groups = itertools.groupby((each for each in parts if each[1]), operator.itemgetter(0))
    runs = [(dtype, sum(size for _, size in group)) for dtype, group in groups]
    return _MAGIC + json.dumps(runs).encode() if any(dtype for dtype, _ in runs) else b""


@functools.lru_cache(64)
def _name(dtype: object) -> str:
    """PyTorch and NumPy have the same names."""
    if getattr(dtype, "hasobject", False):
        raise TypeError("a page has Python objects, whose bytes are pointers: pass numbers")
    return str(dtype).removeprefix("torch.")


def _sized(kind: str, bits: int) -> str:
    return kind if kind == "bool" else f"{kind}{bits}"


def _dtype_of(part: Any) -> str:
    if hasattr(part, "dtype"):
        return _name(part.dtype)
    view = _buffers.source(part)
    if not hasattr(part, "__dlpack__"):
        code = view.format.lstrip("@=<")
        return "" if code in ("B", "c") else _sized(_FORMATS.get(code, code), 8 * view.itemsize)
    try:
        capsule = part.__dlpack__(max_version=(1, 0))
    except TypeError:  # the library is too old to know that keyword
        capsule = part.__dlpack__()
    kind = _capsule_name(capsule)
    number, bits = ctypes.string_at(_capsule_pointer(capsule, kind) + _CODE_OFFSETS[kind], 2)
    return _sized(_CODES[number], bits) if number in _CODES else f"float{bits}_dlpack{number}"
