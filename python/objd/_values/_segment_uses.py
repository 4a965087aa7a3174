# SPDX-License-Identifier: Apache-2.0
"""Finds out which tensors of a stored value get_into() only copies to a device.

Those need no memory in the process. Unpickling may read or keep any tensor that it passes to a
class or function, so a dry run notes these tensors. It runs none of the value's code.
"""
import collections
import copyreg
import io
import itertools
import pickle
from collections.abc import Callable, Iterable
from typing import Any

from objd import _tensors
from objd._values import _buffers, _encoding

# Yields each tensor or other entry of the target, with the part of a value at its place.
Pairs = Callable[[Any], Iterable[tuple[Any, Any]]]


class _Tensor:
    def __init__(self, number: int, requires_grad: bool) -> None:
        self.number = number


class _DryRun(pickle.Unpickler):
    passed: list[Any]

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) in getattr(copyreg, "_extension_registry"):
            raise LookupError("pickle would cache the substitute for the whole process")
        passed = self.passed

        class Other:
            def __new__(cls, /, *arguments: Any, **keywords: Any) -> Any:
                passed.append((arguments, keywords))
                return object.__new__(cls)

            __call__ = __setstate__ = __setitem__ = append = extend = classmethod(__new__)

        return {"objd._tensors.tensor": _Tensor, "collections.OrderedDict": collections.OrderedDict,
                "torch._utils._rebuild_parameter": lambda data, *_: data,
                }.get(f"{module}.{name}", Other)


class _Search(pickle.Pickler):
    """Visits the results of a dry run, which may have cycles."""

    numbers: set[int]

    def persistent_id(self, value: Any) -> int | None:
        if isinstance(value, _Tensor):
            self.numbers.add(value.number)
        return 0 if getattr(value, "__module__", None) == __name__ else None


class SegmentUses:
    """A segment that is neither `on_host` nor `on_device` belongs to keys that the target lacks."""

    def __init__(self, stream: bytes | memoryview, count: int, pairs: Pairs) -> None:
        file = io.BytesIO(stream)
        self.tensor_count, table = pickle.load(file)
        self._table = _tensors.placed(table, "cpu")[0]
        self._stream = file.read()
        run = _DryRun(io.BytesIO(self._stream), buffers=itertools.repeat(b""))
        search = _Search(io.BytesIO())
        run.passed, search.numbers, devices = [], set(), {}
        try:
            for target, value in pairs(run.load()):
                if (isinstance(value, _Tensor) and _buffers.is_tensor(target)
                        and not (target.is_cpu or target.is_meta)):
                    devices[table[value.number][4]] = target.device
                else:
                    run.passed.append(value)
            search.dump(run.passed)
        except Exception:  # the real unpickling decides whether this is an error
            search.numbers = set(range(len(table)))
        self.on_host = {table[n][4] for n in search.numbers} - {None}
        self.on_host.update(range(self.tensor_count, count))
        self.on_device = {segment: device for segment, device in devices.items()
                          if segment is not None and segment not in self.on_host}

    def load(self, segments: list[Any]) -> Any:
        return _encoding.load(io.BytesIO(self._stream), _tensors.Loader(self._table, segments),
                              segments[self.tensor_count:])
