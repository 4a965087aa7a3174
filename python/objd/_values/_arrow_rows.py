# SPDX-License-Identifier: Apache-2.0
"""Cuts the buffers of an Arrow array down to some of its rows, by Arrow's columnar format.

Only offsets, shifted bitmaps and the text of views are copied. Arrow's own functions are no
substitute: `nbytes` ends the process for some unions, and a trip through IPC keeps all the text of
views, copies each dictionary, and in Arrow 22 damages an extension type whose storage is a union.
"""
import bisect
import importlib
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

# Arrow pads each buffer, so an array that is no slice also has a few spare bytes.
_SPARE_BYTES = 256
_SPARE_SHARE = 1 / 8
_VIEW_BYTES = 16  # of a string's view, which begins with its length in 32 bits


class Data(NamedTuple):
    """An array as Arrow pickles it. Its children and its dictionary are such tuples too."""

    kind: Any
    length: int
    null_count: int
    offset: int
    buffers: list[Any]  # the first is the validity bitmap
    children: list[Any]
    dictionary: Any


# The buffers after the bitmap, and the children.
_Body = tuple[list[Any], list[Any]]


def trimmed(array: tuple[Any, ...]) -> tuple[Any, ...]:
    """Returns an equal array with only its own rows, unless that saves little."""
    if _held_bytes(array) <= _SPARE_BYTES:
        return array
    own = _rows(array, 0, Data(*array).length)
    return own if _is_wasteful(_held_bytes(array), _held_bytes(own)) else array


def _held_bytes(array: tuple[Any, ...]) -> int:
    data = Data(*array)
    return _size(data.buffers) + sum(map(_held_bytes, data.children))


def _size(buffers: list[Any]) -> int:
    return sum(each.size for each in buffers if each is not None)


def _is_wasteful(held_bytes: int, used_bytes: int) -> bool:
    return held_bytes > used_bytes * (1 + _SPARE_SHARE) + _SPARE_BYTES


def _rows(array: tuple[Any, ...], start: int, length: int) -> tuple[Any, ...]:
    kind, _, null_count, offset, buffers, children, dictionary = array
    storage = kind
    while isinstance(storage, _arrow().BaseExtensionType):
        storage = storage.storage_type
    name = str(storage).partition("<")[0]
    # With -1, Arrow counts when it needs to.
    null_count = length if name == "null" else -1 if null_count and length else 0
    data = Data(storage, length, null_count, offset + start, buffers, children, dictionary)
    cut = _empty if length == 0 else _LAYOUTS.get(name)
    if cut is None and len(buffers) == 2 and not children:
        cut = _fixed_width
    if cut is None:  # nulls have no buffers, and a layout of a later Arrow stays whole
        return kind, *data[1:]
    rest, children = cut(data)
    bitmap = _bits(data, 0) if null_count else None
    offset = data.offset if cut is _runs else 0
    return kind, length, null_count, offset, [bitmap, *rest], children, dictionary


def _empty(data: Data) -> _Body:
    """Arrow may have left out the buffers, and some of its functions read the first offset."""
    zeros = _arrow().py_buffer(bytes(8))
    return [zeros for _ in data.buffers[1:3]], [_rows(each, 0, 0) for each in data.children]


def _fixed_width(data: Data) -> _Body:
    bits = data.kind.bit_width
    return [_bits(data, 1) if bits == 1 else _items(data, 1, bits // 8)], []


def _strings(data: Data) -> _Body:
    offsets, start, length = _offsets(data)
    text = data.buffers[2].slice(start, length) if length else _arrow().py_buffer(b"")
    return [offsets, text], []


def _lists(data: Data) -> _Body:
    offsets, start, length = _offsets(data)
    return [offsets], [_rows(data.children[0], start, length)]


def _fixed_lists(data: Data) -> _Body:
    size = data.kind.list_size
    return [], [_rows(data.children[0], data.offset * size, data.length * size)]


def _structs(data: Data) -> _Body:
    return [], [_rows(each, data.offset, data.length) for each in data.children]


def _sparse_unions(data: Data) -> _Body:
    return [_items(data, 1, 1)], _structs(data)[1]


def _dense_unions(data: Data) -> _Body:
    compute = _compute()
    codes, offsets = _integers(data, 1, "int8"), _integers(data, 2, "int32")
    spans = {}
    for code in codes.unique():
        has_code = compute.equal(codes, code)
        first, last = compute.min_max(offsets.filter(has_code)).values()
        offsets = compute.if_else(has_code, compute.subtract(offsets, first), offsets)
        spans[code.as_py()] = first.as_py(), last.as_py() + 1 - first.as_py()
    return [_buffer_of(codes), _buffer_of(offsets)], [
        _rows(each, *spans.get(code, (0, 0)))
        for code, each in zip(data.kind.type_codes, data.children, strict=True)]


def _list_views(data: Data) -> _Body:
    compute = _compute()
    offsets, sizes = (_integers(data, index, _offset_type(data)) for index in (1, 2))
    has_items = sizes.cast("bool")  # an empty list may point anywhere
    if not has_items.true_count:
        return [_buffer_of(sizes)] * 2, [_rows(data.children[0], 0, 0)]
    start = compute.min(offsets.filter(has_items))
    offsets = compute.if_else(has_items, compute.subtract(offsets, start), sizes)
    length = compute.max(compute.add(offsets, sizes)).as_py()
    return [_buffer_of(offsets), _buffer_of(sizes)], [
        _rows(data.children[0], start.as_py(), length)]


def _string_views(data: Data) -> _Body:
    arrow, views, text = _arrow(), _items(data, 1, _VIEW_BYTES), data.buffers[2:]
    lengths = memoryview(views).cast("i")[::_VIEW_BYTES // 4]
    if not _is_wasteful(_size(text), sum(lengths)):
        return [views, *text], []
    array = arrow.lib._restore_array((arrow.binary_view(), *data[1:]))
    try:
        return array.cast(arrow.large_binary()).cast(array.type).buffers()[1:], []
    except (arrow.ArrowCapacityError, arrow.ArrowNotImplementedError):  # as for 2 GiB of text
        return [views, *text], []


def _runs(data: Data) -> _Body:
    """The ends of runs count from the parent's first row, so the array keeps its offset."""
    ends = _arrow().lib._restore_array(data.children[0])
    first, last = (bisect.bisect(ends, row, key=lambda end: int(end.as_py()))
                   for row in (data.offset, data.offset + data.length - 1))
    return [], [_rows(each, first, last + 1 - first) for each in data.children]


_LAYOUTS: dict[str, Callable[[Data], _Body]] = {
    "string": _strings, "large_string": _strings, "binary": _strings, "large_binary": _strings,
    "string_view": _string_views, "binary_view": _string_views,
    "list": _lists, "large_list": _lists, "map": _lists, "fixed_size_list": _fixed_lists,
    "list_view": _list_views, "large_list_view": _list_views, "struct": _structs,
    "sparse_union": _sparse_unions, "dense_union": _dense_unions, "run_end_encoded": _runs}


def _items(data: Data, index: int, item_bytes: int) -> Any:
    buffer = data.buffers[index]
    return None if buffer is None else buffer.slice(data.offset * item_bytes,
                                                    data.length * item_bytes)


def _bits(data: Data, index: int) -> Any:
    if data.buffers[index] is None:
        return None
    start, shift = divmod(data.offset, 8)
    bits = data.buffers[index].slice(start, (shift + data.length + 7) // 8)
    if shift == 0:
        return bits
    shifted = int.from_bytes(bits, "little") >> shift
    return _arrow().py_buffer(shifted.to_bytes(bits.size, "little"))


def _offsets(data: Data) -> tuple[Any, int, int]:
    """Returns offsets that begin with 0, and the start and length of what they point into."""
    offsets = _integers(data._replace(length=data.length + 1), 1, _offset_type(data))
    start, end = offsets[0].as_py(), offsets[-1].as_py()
    if start:
        offsets = _compute().subtract(offsets, offsets[0])
    return _buffer_of(offsets), start, end - start


def _offset_type(data: Data) -> str:
    return "int64" if str(data.kind).startswith("large_") else "int32"


def _integers(data: Data, index: int, name: str) -> Any:
    kind = _arrow().type_for_alias(name)
    return _arrow().Array.from_buffers(kind, data.length,
                                       [None, _items(data, index, kind.byte_width)])


def _buffer_of(integers: Any) -> Any:
    width = integers.type.byte_width
    return integers.buffers()[1].slice(integers.offset * width, len(integers) * width)


def _arrow() -> Any:
    return sys.modules["pyarrow"]


def _compute() -> Any:
    return importlib.import_module("pyarrow.compute")  # slow to import, and seldom needed
