# SPDX-License-Identifier: Apache-2.0
"""Decodes a batch of small samples without unpickling each.

The metadata of a small sample holds its whole pickle, and its data only the elements of its arrays
and tensors. Samples with the same metadata therefore differ only in those elements. One of them is
unpickled as a *template*, and the elements of all become views of one copy of the batch.
"""
import math
import sys
from typing import Any, NamedTuple

from objd import _tensors
from objd._core import Pin
from objd._values import _encoding

_SAMPLE_BYTES_MAX = 65536  # a larger sample is mapped and not copied, as in Pin.private()
_TEMPLATES_MAX = 4096  # each label has a template of its own
_ALIGNMENT = 64


class _Field(NamedTuple):
    """A contiguous array or tensor in a sample."""

    place: Any  # its index or key
    offset: int
    library: str
    dtype: Any
    shape: tuple[int, ...]


class _Template(NamedTuple):
    layout: tuple[type | None, int, tuple[_Field, ...]]  # the container, its size, and its fields
    items: Any  # a list or dict, with None for each field


def _address(value: Any) -> int | None:
    """Returns None for anything but a plain, contiguous array or tensor with elements."""
    if type(value) is getattr(sys.modules.get("numpy"), "ndarray", None):
        if value.flags.c_contiguous and value.ndim and value.size and not value.dtype.hasobject:
            return int(value.ctypes.data)
    elif type(value) is getattr(sys.modules.get("torch"), "Tensor", None):
        if (_tensors.is_ordinary(value) and value.is_cpu and value.is_contiguous()
                and value.numel() and not value.requires_grad and not vars(value)):
            return int(value.data_ptr())
    return None


def _is_immutable(value: object) -> bool:
    return (type(value) in (int, float, bool, str, bytes, type(None))
            or isinstance(value, getattr(sys.modules.get("numpy"), "number", ())))


def _template(pin: Pin) -> _Template | None:
    size = len(pin.view())
    if size >= _SAMPLE_BYTES_MAX or not _encoding.has_inline_pickle(pin):
        return None
    value = _encoding.decode(pin, True)
    kind = type(value) if type(value) in (tuple, list, dict) else None
    items: Any = [value] if kind is None else dict(value) if kind is dict else list(value)
    found = {place: (address, items[place])
             for place in (items if kind is dict else range(len(items)))
             if (address := _address(items[place])) is not None}
    for place in found:
        items[place] = None
    others = items.values() if kind is dict else items
    if not found or not all(map(_is_immutable, others)):
        return None
    start = min(address for address, _ in found.values())
    if max(address + each.nbytes for address, each in found.values()) != start + size:
        return None  # they do not lie in the copy of the data
    fields = tuple(_Field(place, address - start, type(each).__module__, each.dtype, (*each.shape,))
                   for place, (address, each) in found.items())
    return _Template((kind, size, fields), items)


def _column(data: bytearray, count: int, field: _Field) -> Any:
    """Returns the field of each of `count` samples, which lie in `data` at equal distances."""
    library, width = sys.modules[field.library], field.dtype.itemsize
    length, distance = math.prod(field.shape), len(data) // count
    if field.library == "numpy":
        rows = library.ndarray((count, length), field.dtype, data, field.offset, (distance, width))
        return rows.reshape(count, *field.shape)
    rows = library.frombuffer(data, dtype=field.dtype).as_strided(
        (count, length), (distance // width, 1), field.offset // width)
    return rows.view(count, *field.shape).unbind()


class Decoder:
    """Remembers the templates of one data set. Threads may share it."""

    def __init__(self) -> None:
        self._templates: dict[bytes, _Template | None] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return Decoder, ()

    def decode(self, pins: list[Pin]) -> list[Any]:
        """Like decode(writable=True) of each pin."""
        templates = self._templates_of(pins)
        if not templates:
            return [_encoding.decode(pin, True) for pin in pins]
        kind, size, fields = templates[0].layout
        padding = bytearray(-size % _ALIGNMENT)
        data = padding.join(pins)  # type: ignore[arg-type]
        data += padding
        if kind is None:
            return list(_column(data, len(pins), fields[0]))
        samples = [template.items.copy() for template in templates]
        for field in fields:
            place = field.place
            for sample, value in zip(samples, _column(data, len(pins), field)):
                sample[place] = value
        return list(map(tuple, samples)) if kind is tuple else samples

    def _templates_of(self, pins: list[Pin]) -> list[_Template]:
        """Returns nothing unless all samples have templates of one layout."""
        known = self._templates
        found: list[_Template] = []
        for pin in pins:
            description = pin.metadata(sys.maxsize)[_encoding.DESCRIPTION:]
            template = known.get(description)
            if template is None and description not in known and len(known) < _TEMPLATES_MAX:
                template = known[description] = _template(pin)
            if template is None or (found and template.layout != found[0].layout):
                return []
            found.append(template)
        return found
