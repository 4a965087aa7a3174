# SPDX-License-Identifier: Apache-2.0
"""Turns Python values into the data and metadata of an object, and back.

Only the metadata says what an object is, so no data is ever mistaken for a pickle. The metadata
begins with a magic number and the object's own id, which foreign metadata does not do by accident,
not even if it was copied from another object. "Stored format" in docs/reference/python.md has the
layout.
"""
import copyreg
import io
import pickle
import struct
import sys
from typing import Any

from objd._core import Id, Pin

Part = bytes | bytearray | memoryview

_MAGIC = b"\x93objdpy\0"
_HEADER = struct.Struct("<8s16sII")  # magic, id, kind, number of sizes that follow
_SIZE_BYTES = 8
_BYTES, _BYTEARRAY, _STR, _PICKLE = range(1, 5)
# libobj aligns the data to 64 bytes, which suits every dtype and every vector instruction.
_ALIGNMENT = 64
# A pickle up to this size goes into the metadata, so that the data of an array is only its
# elements. A larger one follows the buffers, because the size of metadata is limited.
_INLINE_PICKLE_MAX = 4096
# NumPy's array types whose pickles hold nothing but shape, dtype and elements.
_ARRAYS = ("ndarray", "matrix", "memmap", "recarray")


def encode(object_id: Id, value: object) -> tuple[list[Part], bytes]:
    """Returns the parts of the data, and the metadata."""
    def header(kind: int, count: int = 0) -> bytes:
        return _HEADER.pack(_MAGIC, bytes(object_id), kind, count)

    # Subclasses are pickled, so that they keep their type.
    if type(value) is bytes:
        return [value], header(_BYTES)
    if type(value) is bytearray:
        return [value], header(_BYTEARRAY)
    if type(value) is str:
        return [value.encode("utf-8", "surrogatepass")], header(_STR)
    if type(value) is memoryview:
        return [value if value.c_contiguous else value.tobytes()], b""

    stream, segments = _pickle(value)
    inline = b""
    if segments and len(stream) <= _INLINE_PICKLE_MAX:
        inline = bytes(stream)
    else:
        segments.append(stream)
    sizes = struct.pack(f"<{len(segments)}Q", *map(len, segments))
    return _padded(segments), header(_PICKLE, len(segments)) + sizes + inline


def decode(pin: Pin) -> Any:
    """Returns the value that encode() was given, or a memoryview if the object is foreign."""
    data = pin.view()
    header = pin.metadata(_HEADER.size)
    if len(header) < _HEADER.size:
        return data
    magic, object_id, kind, count = _HEADER.unpack(header)
    if magic != _MAGIC or object_id != bytes(pin.id):
        return data
    if kind == _BYTES:
        return bytes(data)
    if kind == _BYTEARRAY:
        return bytearray(data)
    if kind == _STR:
        return str(data, "utf-8", "surrogatepass")

    rest = pin.metadata(sys.maxsize)[_HEADER.size:]
    segments = _split(data, rest, count) if kind == _PICKLE else []
    if not segments:
        raise pickle.UnpicklingError(f"object {pin.id} has a format that this version of objd does "
                                     "not know: upgrade it, or read the bytes with get_buffer()")
    stream = rest[count * _SIZE_BYTES:] or segments.pop()
    return pickle.loads(stream, buffers=segments)


def _padded(segments: list[memoryview]) -> list[Part]:
    parts: list[Part] = []
    for segment in segments[:-1]:
        parts += segment, bytes(-len(segment) % _ALIGNMENT)
    return [*parts, segments[-1]]


def _split(data: memoryview, table: bytes, count: int) -> list[memoryview]:
    """Undoes _padded(). Returns nothing if the sizes do not match the data."""
    if len(table) < count * _SIZE_BYTES:
        return []
    segments = []
    end = 0
    for size in struct.unpack_from(f"<{count}Q", table):
        start = end + -end % _ALIGNMENT
        end = start + size
        segments.append(data[start:end])
    return segments if end == len(data) else []


def _pickle(value: object) -> tuple[memoryview, list[memoryview]]:
    """Returns the stream and the out-of-band buffers."""
    stream = io.BytesIO()
    buffers: list[pickle.PickleBuffer] = []
    pickler = pickle.Pickler(stream, protocol=5, buffer_callback=buffers.append)
    # A program that has not imported NumPy has no arrays.
    numpy = sys.modules.get("numpy")
    reducers = {getattr(numpy, name): _reduce_array for name in _ARRAYS if hasattr(numpy, name)}
    pickler.dispatch_table = {**reducers, **copyreg.dispatch_table}
    pickler.dump(value)
    return memoryview(stream.getvalue()), [buffer.raw() for buffer in buffers]


def _reduce_array(array: Any) -> Any:
    """Puts an array out of band. NumPy itself copies subclasses, strides and dates in band."""
    ndarray = sys.modules["numpy"].ndarray
    if type(array) is not ndarray:
        return ndarray.view, (array.view(ndarray), type(array))
    if array.dtype.hasobject or array.dtype.itemsize == 0:
        return array.__reduce_ex__(5)
    order = "F" if array.flags.f_contiguous and not array.flags.c_contiguous else "C"
    elements = pickle.PickleBuffer(array.ravel(order).view("u1"))
    return ndarray, (array.shape, array.dtype, elements, 0, None, order)
