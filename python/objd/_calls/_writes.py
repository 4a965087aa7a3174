# SPDX-License-Identifier: Apache-2.0
"""Prepares batches of puts and deletes, and turns their statuses into exceptions."""
import collections
import dataclasses
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from objd import _core, _errors, _rebuild
from objd._calls._steps import Steps
from objd._core import Call, Client, Id, PutOptions
from objd._device import _device_puts
from objd._device._device_bytes import DeviceBytes
from objd._values import _buffers, _encoding

Items = Mapping[Any, Any] | Iterable[tuple[Any, Any]]
Outcomes = list[Exception | None]
Encoder = Callable[[Id, Any], tuple[list[_encoding.Part], bytes]]

# The iterators of the built-in containers, which run no code of the caller.
_CONTAINERS: list[Iterable[Any]] = [[], (), {}, {}.values(), {}.items(), collections.OrderedDict()]
_PASSIVE_ITERATORS = {type(iter(each)) for each in _CONTAINERS}


@dataclasses.dataclass
class Batch:
    keys: tuple[str | Id, ...]
    call: Call
    is_put: bool

    def outcomes(self, return_exceptions: bool) -> Outcomes:
        """After the call, returns None or an exception for each key, or raises the first."""
        if self.call.status == _errors.OK:
            if self.is_put:
                _rebuild.forget_all(self.keys)
            return [None] * len(self.keys)
        outcomes: Outcomes = []
        message = self.call.message
        for index, (key, status) in enumerate(zip(self.keys, self.call.take_results())):
            assert isinstance(status, int)
            if status == _errors.OK:
                outcomes.append(None)
                if self.is_put:
                    _rebuild.forget(key)
                continue
            # libobj keeps the message of the first failure only.
            outcomes.append(_errors.from_status(status, message or _core.status_name(status), key,
                                                outcome_unknown=self.call.unknown[index] != 0))
            message = ""
        for outcome in outcomes:
            if outcome is not None and not return_exceptions:
                raise outcome
        return outcomes


@dataclasses.dataclass
class DeviceBatch:
    """Puts that take several calls, because they have parts on a device."""

    keys: tuple[str | Id, ...]
    objects: list[tuple[list[_encoding.Part], bytes]]
    timeout: float | None
    options: tuple[Any, ...]  # the arguments of PutOptions after the key

    def steps(self, client: Client, return_exceptions: bool) -> Steps:
        # A bad key or buffer must raise before anything is stored, as it does in one call.
        _core.put_call(self.keys, [([each for each in parts if not isinstance(each, DeviceBytes)],
                                    b"") for parts, _ in self.objects],
                       self.timeout, PutOptions(None, *self.options))
        outcomes = yield from _device_puts.put(
            client, self.keys, self.objects, self.timeout,
            lambda key: PutOptions(key, *self.options),
            lambda keys, call: Batch(keys, call, False).outcomes(True))
        _rebuild.forget_all(tuple(key for key, error in zip(self.keys, outcomes) if error is None))
        if not return_exceptions and any(outcomes):
            raise next(filter(None, outcomes))
        return outcomes


def concatenate(_: Id, buffers: Any) -> tuple[list[_encoding.Part], bytes]:
    """The encoder of put_buffers()."""
    if not isinstance(buffers, (list, tuple)):
        raise TypeError(f"the buffers of an object are a list, not {type(buffers).__name__}")
    return [_buffers.part(buffer) for buffer in buffers], b""


def puts(items: Items, encode: Encoder, timeout: float | None, keep: bool | None = None,
         cache: bool = False, scope: str | None = None, ttl: float | None = None,
         exclusive: bool = False, replicas: int | None = None, durable: bool | None = None,
         replace: bool = False, miss_fast: bool = False,
         if_version: int | None = None) -> Batch | DeviceBatch:
    given = keep, cache, scope, ttl, exclusive, replicas, durable, replace, miss_fast, if_version
    options = PutOptions(None, *given)
    keys = []
    objects: list[Any] = []
    id_of = Id.from_name
    pairs = iter(items.items() if isinstance(items, Mapping) else items)
    must_copy = not is_passive(pairs)
    for key, value in pairs:
        keys.append(key)
        encoded = encode(id_of(key), value)
        objects.append(([*map(_lasting, encoded[0])], encoded[1]) if must_copy else encoded)
        del value, encoded  # a view would keep the iterator from resizing its buffer
    if DeviceBytes.in_use and any(DeviceBytes in map(type, parts) for parts, _ in objects):
        return DeviceBatch(tuple(keys), objects, timeout, given)
    return Batch(tuple(keys), _core.put_call(tuple(keys), objects, timeout, options), True)


def is_passive(iterator: Iterator[Any]) -> bool:
    """Returns False if asking for the next item may change the memory of an earlier one."""
    if type(iterator) is zip:
        return all(map(is_passive, iterator.__reduce__()[1]))
    return type(iterator) in _PASSIVE_ITERATORS


def _lasting(part: _encoding.Part) -> _encoding.Part:
    """Returns the bytes that the part has now. A read-only view may show memory that changes."""
    if type(part) is bytes:
        return part
    if isinstance(part, DeviceBytes):
        return _device_puts.download(part)
    view = memoryview(part)
    if not view.c_contiguous:
        raise BufferError("the buffer is not contiguous")
    return view if type(view.obj) is bytes else _core.bytes_of(view)


def deletes(keys: tuple[str | Id, ...]) -> Batch:
    batch = Batch(keys, _core.delete_call(keys), False)
    _rebuild.forget_all(keys)
    return batch
