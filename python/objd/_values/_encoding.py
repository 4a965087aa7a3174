# SPDX-License-Identifier: Apache-2.0
"""Turns Python values into the data and metadata of an object, and back.

Only the metadata says what an object is, so no data is ever mistaken for a pickle. The metadata
begins with a magic number and the object's own id, which foreign metadata does not do by accident,
not even if it was copied from another object. "Stored format" in docs/reference/python.md has the
layout.
"""
import copyreg
import io
import itertools
import pickle
import struct
import sys
from typing import Any

from objd import _tensors
from objd._core import Borrowed, Id, Pin, aligned_copy, bytes_of
from objd._device._device_bytes import DeviceBytes
from objd._values import _arrays, _arrow, _pointers

Part = bytes | bytearray | memoryview | DeviceBytes

_MAGIC = b"\x93objdpy\0"
_HEADER = struct.Struct("<8s16sII")  # magic, id, kind, number of sizes that follow
DESCRIPTION = 24  # where the metadata goes on after the id
_SIZE_BYTES = 8
_BYTES, _BYTEARRAY, _STR, _PICKLE, _TENSORS = range(1, 6)
# libobj aligns the data to 64 bytes, which suits every dtype and every vector instruction.
_ALIGNMENT = 64
# A pickle up to this size goes into the metadata, so that the data of an array is only its
# elements. A larger one follows the buffers, because the size of metadata is limited.
_INLINE_PICKLE_MAX = 4096
# The smallest buffers of an object are copied, as long as they are together below both limits.
_TINY_SHARE, _TINY_BYTES_MAX = 16, 1 << 20
_MAPPED_BYTES_MIN = 65536  # Pin.private() copies less
_COPIED_BYTES_MAX = 16 << 20  # of a source, by Pin.private() without copy-on-write


class WouldWait(Exception):
    """Decoding would wait for the devices in `args`."""


def encode(object_id: Id, value: object) -> tuple[list[Part], bytes]:
    """Returns the parts of the data, and the metadata."""
    raw_id = object_id.__bytes__()
    # Subclasses are pickled, so that they keep their type.
    if type(value) is bytes:
        return [value], _HEADER.pack(_MAGIC, raw_id, _BYTES, 0)
    if type(value) is bytearray:
        return [value], _HEADER.pack(_MAGIC, raw_id, _BYTEARRAY, 0)
    if type(value) is str:
        return [value.encode("utf-8", "surrogatepass")], _HEADER.pack(_MAGIC, raw_id, _STR, 0)
    if type(value) is memoryview:
        _pointers.check(value)
        return [value if value.c_contiguous else value.tobytes()], b""

    kind, stream, segments = _pickle(value)
    inline = b""
    if segments and len(stream) <= _INLINE_PICKLE_MAX:
        inline = bytes(stream)
    else:
        segments.append(stream)
    sizes = struct.pack(f"<{len(segments)}Q", *map(len, segments))
    return _padded(segments), _HEADER.pack(_MAGIC, raw_id, kind, len(segments)) + sizes + inline


def decode(pin: Pin, writable: bool = False, copy: bool = False, device: Any = None,
           is_brief: bool = False, may_wait: bool = True) -> Any:
    """Returns the value that encode() was given, or a memoryview if the object is foreign.

    `is_brief` says that the caller only copies from the value, which then needs no mapping.
    Without `may_wait`, a value that goes to a device raises WouldWait.
    """
    header = pin.metadata(_HEADER.size)
    if len(header) < _HEADER.size:
        header = bytes(_HEADER.size)
    magic, object_id, kind, count = _HEADER.unpack(header)
    if magic != _MAGIC or object_id != bytes(pin.id):
        return (aligned_copy(pin.view()) if copy else pin.private(sys.maxsize) if writable
                else pin.view())
    data = memoryview(pin)  # type: ignore[arg-type]
    if kind == _BYTES:
        return bytes_of(data)
    if kind == _BYTEARRAY:
        return bytes_of(data, True)
    if kind == _STR:
        return str(data, "utf-8", "surrogatepass")

    rest = pin.metadata(sys.maxsize)[_HEADER.size:]
    places = _split(len(data), rest, count) if kind in (_PICKLE, _TENSORS) else []
    if not places:
        raise pickle.UnpicklingError(f"object {pin.id} has a format that this version of objd does "
                                     "not know: upgrade it, or read the bytes with get_buffer()")
    stream = rest[count * _SIZE_BYTES:] or data[places.pop()]
    if kind == _PICKLE and (is_brief or not places):
        return pickle.loads(stream, buffers=[data[place] for place in places])
    if kind == _PICKLE and not (writable or copy):
        return pickle.loads(stream, buffers=private_segments(pin, data, places, True))

    file = io.BytesIO(stream)
    tensor_count, table = pickle.load(file) if kind == _TENSORS else (0, [])
    table, devices = _tensors.placed(table, device) if table else (table, {})
    if devices and not may_wait:
        raise WouldWait(*devices.values())
    if devices and (copy or lacks_copy_on_write(pin)):
        uploaded = {row[4] for row in table if row[3] in devices}
        sources = private_segments(pin, data, places, False, True)
        own = len(places) if writable or copy else tensor_count
        segments = [each if number in uploaded else aligned_copy(each)
                    for number, each in enumerate(sources[:own])]
        segments += private_segments(pin, data, places[own:], True)
    elif copy:
        segments = [aligned_copy(data[place]) for place in places]
    else:  # tensors have no read-only flag
        own = len(places) if writable else tensor_count
        is_source = is_brief or (own == tensor_count and all(row[3] in devices for row in table))
        segments = private_segments(pin, data, places[:own], False, is_source)
        if own < len(places):
            segments += private_segments(pin, data, places[own:], True)
    if writable or copy:
        file = io.BytesIO(_without_read_only_marks(file.read()))
    loader = _tensors.Loader(table, segments)
    if devices:
        loader.upload(devices)
    return load(file, loader, segments[tensor_count:])


def load(file: io.BytesIO, loader: _tensors.Loader, buffers: list[memoryview]) -> Any:
    unpickler = _Unpickler(file, buffers=buffers)
    unpickler.loader = loader
    try:
        return unpickler.load()
    finally:
        if unpickler.has_sparse:  # PyTorch lists them until this call, which would pin the object
            sys.modules["torch"]._utils._validate_loaded_sparse_tensors()


def last_buffer(pin: Pin) -> bytes:
    """Returns a copy of a value's last out-of-band buffer, if it has one, and unpickles nothing."""
    metadata = pin.metadata(sys.maxsize)
    count = _HEADER.unpack_from(metadata.ljust(_HEADER.size))[-1]
    places = _split(len(pin.view()), metadata[_HEADER.size:], count)
    buffers = places if has_inline_pickle(pin) else places[:-1]
    return bytes(pin.view()[buffers[-1]]) if buffers else b""


def places_of_tensors(object_id: Id, size: int, metadata: bytes) -> tuple[list[slice], bytes]:
    """Returns the segments of a value with tensors, and its pickle unless that is the last one."""
    *start, count = _HEADER.unpack_from(metadata.ljust(_HEADER.size))
    if start != [_MAGIC, bytes(object_id), _TENSORS]:
        return [], b""
    rest = metadata[_HEADER.size:]
    return _split(size, rest, count), rest[count * _SIZE_BYTES:]


def lacks_copy_on_write(pin: Pin) -> bool:
    """Returns whether the object is large, and writable memory of it would be a whole copy."""
    return (len(pin.view()) > _COPIED_BYTES_MAX
            and isinstance(pin.private(sys.maxsize, is_source=True).obj, Borrowed))


def is_bytes(pin: Pin) -> bool:
    """Returns whether decode() would return a copy of the data."""
    return any(pin.metadata(_HEADER.size) == _HEADER.pack(_MAGIC, bytes(pin.id), kind, 0)
               for kind in (_BYTES, _BYTEARRAY))


def has_inline_pickle(pin: Pin) -> bool:
    """Returns whether the metadata has the value's pickle, so that the data is only its buffers."""
    metadata = pin.metadata(sys.maxsize)
    if len(metadata) < _HEADER.size:
        return False
    magic, _, kind, count = _HEADER.unpack_from(metadata)
    return bool(magic == _MAGIC and kind in (_PICKLE, _TENSORS)
                and len(metadata) > _HEADER.size + count * _SIZE_BYTES)


def private_segments(pin: Pin, data: memoryview, places: list[slice],
                     read_only: bool, is_source: bool = False) -> list[memoryview]:
    """Returns memory that may be written, since native code ignores the read-only flag.

    A tiny part of the object is a copy, so that it does not pin the rest.
    """
    if len(places) == 1 and places[0].stop - places[0].start == len(data):
        return [pin.private(len(data), read_only, is_source)]
    sizes, mapped_bytes_min = [place.stop - place.start for place in places], 0
    if len(data) >= _MAPPED_BYTES_MIN:
        rising, total_max = sorted(sizes), min(len(data) // _TINY_SHARE, _TINY_BYTES_MAX)
        mapped_bytes_min = next((size for size, total in zip(rising, itertools.accumulate(rising))
                                 if total > total_max), sys.maxsize)
    has_mapped = max(sizes, default=-1) >= mapped_bytes_min
    private = pin.private(places[-1].stop, read_only, is_source) if has_mapped else data
    return [private[place] if size >= mapped_bytes_min else aligned_copy(data[place], read_only)
            for place, size in zip(places, sizes)]


class _Unpickler(pickle.Unpickler):
    loader: _tensors.Loader
    has_sparse = False

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if name == "_rebuild_sparse_tensor":
            self.has_sparse = True
        return self.loader.tensor if found is _tensors.tensor else found


def _without_read_only_marks(stream: bytes) -> bytes:
    """Removes the marks that pickle gives to read-only buffers, and the optional frames."""
    if pickle.NEXT_BUFFER + pickle.READONLY_BUFFER not in stream:
        return stream
    import pickletools  # slow to import, and seldom needed

    starts = [(opcode.name, start) for opcode, _, start in pickletools.genops(stream)]
    ends = [start for _, start in starts[1:]] + [len(stream)]
    return b"".join(stream[start:end] for (name, start), end in zip(starts, ends)
                    if name not in ("FRAME", "READONLY_BUFFER"))


def _padded(segments: list[Part]) -> list[Part]:
    parts: list[Part] = []
    for segment in segments[:-1]:
        parts += segment, bytes(-len(segment) % _ALIGNMENT)
    return [*parts, segments[-1]]


def _split(data_size: int, table: bytes, count: int) -> list[slice]:
    """Undoes _padded(). Returns nothing if the sizes do not match the data."""
    if len(table) < count * _SIZE_BYTES:
        return []
    places = []
    end = 0
    for size in struct.unpack_from(f"<{count}Q", table):
        start = end + -end % _ALIGNMENT
        end = start + size
        places.append(slice(start, end))
    return places if end == data_size else []


class _Pickler(pickle.Pickler):
    """Also reduces tensors and Arrow's arrays, which have too many types for a dispatch table."""

    tensors: _tensors.Collector
    tensor_kinds: tuple[type, ...]
    trimmer: _arrow.Trimmer | None

    def reducer_override(self, value: Any) -> Any:
        if type(value) in copyreg.dispatch_table:
            return NotImplemented
        if isinstance(value, self.tensor_kinds):
            return self.tensors.reduce(value)
        if self.trimmer is not None and isinstance(value, self.trimmer.kinds):
            return self.trimmer.reduce(value)
        return NotImplemented


def _pickle(value: object) -> tuple[int, memoryview, list[Part]]:
    """Returns the kind, the stream and the segments."""
    stream = io.BytesIO()
    buffers: list[pickle.PickleBuffer] = []
    # A program has only values of the libraries that it has imported.
    torch, arrow = sys.modules.get("torch"), sys.modules.get("pyarrow")
    pickler = (_Pickler if torch or arrow else pickle.Pickler)(stream, protocol=5,
                                                               buffer_callback=buffers.append)
    if isinstance(pickler, _Pickler):
        pickler.tensors = _tensors.Collector()
        pickler.tensor_kinds = (torch.Tensor,) if torch and hasattr(torch, "Tensor") else ()
        pickler.trimmer = _arrow.Trimmer() if hasattr(arrow, "Array") else None
    pickler.dispatch_table = {**_arrays.reducers(value), **copyreg.dispatch_table}
    pickler.dump(value)
    segments: list[Part] = [buffer.raw() for buffer in buffers]
    if not isinstance(pickler, _Pickler) or not pickler.tensors.tensors:
        return _PICKLE, memoryview(stream.getvalue()), segments
    table, first = pickler.tensors.lay_out(
        isinstance(value, pickler.tensor_kinds) and _tensors.is_ordinary(value))
    both = pickle.dumps((len(first), table), 5) + stream.getvalue()
    return _TENSORS, memoryview(both), [*first, *segments]
