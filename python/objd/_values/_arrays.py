# SPDX-License-Identifier: Apache-2.0
"""Stores the elements of NumPy's arrays as raw memory, outside the pickle.

NumPy itself copies subclasses, strides and dates into the pickle.
"""
import pickle
import sys
from collections.abc import Callable
from typing import Any

# NumPy's array types whose pickles hold nothing but shape, dtype and elements.
_PLAIN_TYPES = ("ndarray", "matrix", "memmap", "recarray")


def reducers(value: object) -> dict[type, Callable[[Any], Any]]:
    """Returns the dispatch table for the pickle of `value`.

    A value that is one array is stored row-major, because range reads and C programs see only its
    bytes. An array inside another value may stay column-major, which saves a copy.
    """
    numpy = sys.modules.get("numpy")  # a program that has not imported it has no arrays
    kinds = [getattr(numpy, name) for name in _PLAIN_TYPES if hasattr(numpy, name)]
    if not kinds or not isinstance(value, kinds[0]):
        return dict.fromkeys(kinds, _reduce_in_own_order)
    return {type(value): _reduce_subclass, **dict.fromkeys(kinds, _reduce)}


def _reduce_in_own_order(array: Any) -> Any:
    flags = array.flags
    return _reduce(array, "F" if flags.f_contiguous and not flags.c_contiguous else "C")


def _reduce(array: Any, order: str = "C") -> Any:
    ndarray, dtype = sys.modules["numpy"].ndarray, array.dtype
    if type(array) is not ndarray:
        return ndarray.view, (array.view(ndarray), type(array))
    if dtype.hasobject or dtype.itemsize == 0:
        return array.__reduce_ex__(5)
    # A copy of records would have whatever the heap held between their fields.
    items = array.view(f"V{dtype.itemsize}") if dtype.names is not None else array
    elements = pickle.PickleBuffer(items.ravel(order).view("u1"))
    return ndarray, (array.shape, dtype, elements, 0, None, order)


class _Elements:
    """Is stored as a row-major array, and unpickled as the bytes that it was made of."""

    def __init__(self, data: bytes, like: Any, order: str) -> None:
        self._array = sys.modules["numpy"].ndarray(like.shape, f"V{like.itemsize}", data,
                                                   order=order)
        self._order = order

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self._array).tobytes, (self._array, self._order)


def _reduce_subclass(array: Any) -> Any:
    """Keeps the subclass's own pickle, which may have more than the elements, such as a mask."""
    return _with_elements_outside(array.__reduce_ex__(5), array)


def _with_elements_outside(part: Any, array: Any) -> Any:
    """Looks for the state of an ndarray, which a subclass may have extended or wrapped."""
    if type(part) is not tuple:
        return part
    if [*map(type, part[:5])] == [int, tuple, type(array.dtype), bool, bytes]:
        version, shape, dtype, is_column_major, data, *rest = part
        if shape == array.shape and len(data) == array.nbytes > 0:
            elements = _Elements(data, array, "F" if is_column_major else "C")
            return (version, shape, dtype, is_column_major, elements, *rest)
    return tuple(_with_elements_outside(each, array) for each in part)
