# SPDX-License-Identifier: Apache-2.0
"""Refuses buffers whose bytes are addresses in this process.

Stored addresses mean nothing to a reader, and a read into such a buffer would end the process.
"""
import functools
import re
import sys
from typing import Any

_FIELD_NAMES = re.compile(":[^:]*:")
# PEP 3118's codes for objects and pointers, and those of ctypes for strings. Zd is a complex.
_POINTER_CODES = re.compile("[OPX&z]|Z(?![efdg])")
_KINDS_MAX = 256  # a program has few, unless it makes a ctypes array type for each length
_REFUSAL = ("the buffer holds Python objects or other pointers, which are valid only in this "
            "process: use put() and get() for such an array, or give it a dtype of fixed size")


def check(view: memoryview) -> None:
    """Raises TypeError if the view shows pointers."""
    exporter = view.obj  # it still knows its elements after a cast to bytes
    kind: Any = type(exporter)
    if _has_pointers(kind, view.format):
        raise TypeError(_REFUSAL)
    if getattr(getattr(exporter, "dtype", None), "kind", "") in ("O", "V"):  # objects or records
        check_array(exporter)


def check_array(array: Any) -> None:
    """Raises TypeError if `array` is one of NumPy's, and has pointers."""
    if not isinstance(array, getattr(sys.modules.get("numpy"), "ndarray", ())):
        return
    if array.dtype.hasobject:
        raise TypeError(_REFUSAL)
    if array.dtype.names is not None:  # a view of some fields has the others in its gaps
        check_array(array.base)


@functools.lru_cache(_KINDS_MAX)
def _has_pointers(exporter: Any, layout: str) -> bool:
    if _POINTER_CODES.search(_FIELD_NAMES.sub("", layout)):
        return True
    # The format of a union or a packed structure is that of plain bytes.
    ctypes = sys.modules.get("ctypes")
    if ctypes is None:
        return False
    if issubclass(exporter, (ctypes.Structure, ctypes.Union)):
        return any(_has_pointers(field[1], "") for base in exporter.__mro__
                   for field in vars(base).get("_fields_", ()))
    if issubclass(exporter, ctypes.Array):
        return _has_pointers(exporter._type_, "")
    if issubclass(exporter, ctypes._SimpleCData):
        return bool(_POINTER_CODES.search(exporter._type_))
    return issubclass(exporter, (ctypes._Pointer, ctypes._CFuncPtr))
