# SPDX-License-Identifier: Apache-2.0
"""Copies between host memory and tensors on a device, through two page-locked buffers.

PyTorch makes the copies, on the current stream. The arena is never page-locked, because the DMA of
a killed client could outlast its claim to that memory.
"""
import contextlib
import mmap
import os
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from objd import _core
from objd._device import _stream_pool
from objd._errors import LimitError, ReadOnlyError, RefusedError

BUFFER_BYTES = 16 << 20  # a copy of this size takes far longer than its launch
_IDLE_MAX = 8  # buffers of a pool, which keeps them because page-locking is slow
_ALIGNMENT = 64  # suits every dtype
_FOR_ALL_DEVICES = 1  # cudaHostRegisterPortable
_INTEGERS = {1: "uint8", 2: "int16", 4: "int32", 8: "int64"}


def as_integers(values: Any) -> Any:
    """Returns the same bits in a dtype that PyTorch can copy; some dtypes have no copy kernel."""
    name = _INTEGERS.get(values.element_size())
    return values if name is None else values.view(getattr(sys.modules["torch"], name))


def is_flagged(values: Any) -> bool:
    """Returns whether the values differ from their memory, as after conj()."""
    return bool(values.is_conj() or values.is_neg())


def plain_like(values: Any) -> Any:
    """Returns an empty, contiguous tensor without flags, on the same device."""
    return sys.modules["torch"].empty(values.shape, dtype=values.dtype, device=values.device)


def named(device: Any) -> Any:
    """Returns the device, with its index, that `device` means in this thread."""
    import torch

    try:
        return torch.empty(0, device=device).device
    except (AssertionError, ImportError, RuntimeError) as error:
        raise _Unusable(f'this process cannot use the device "{device}": pass device="cpu", or '
                        f"one that it has ({str(error).splitlines()[0]})") from None


class _Unusable(ValueError, RuntimeError):
    """It is also what PyTorch raises for a missing device."""


def _backend(device: Any) -> Any:
    return getattr(sys.modules["torch"], device.type, None)


def _stream(device: Any) -> Any:
    """Returns None for a device without streams, whose copies block."""
    backend = _backend(device)
    return backend.current_stream(device) if hasattr(backend, "current_stream") else None


class Streams:
    """Lets another thread copy after the work that this thread has queued on these devices."""

    def __init__(self, devices: Iterable[Any]) -> None:
        self.devices = set(devices)
        self._streams = {each: stream for each in self.devices
                         if (stream := _stream(each)) is not None}
        self._events: dict[Any, Any] = {}  # after branch(): the end of the caller's earlier work
        self._borrowed: list[Any] = []  # the streams of a run() after branch()
        self._lock = threading.Lock()  # guards `_borrowed`

    def branch(self) -> "Streams":
        """Changes to objd's own streams, so that the caller's later work runs beside the copies.

        Each run() then has a stream to itself, so its function must wait for its own copies.
        """
        self._events = {device: each.record_event() for device, each in self._streams.items()}
        self._streams = {}
        return self

    def wait(self) -> None:
        """Returns when the copies that have been started have finished."""
        # An event covers none of the work that a stream gets from its next borrower.
        with self._lock:
            ends = [each.record_event() for each in (*self._streams.values(), *self._borrowed)]
        for event in ends:
            event.synchronize()

    def run(self, function: Callable[..., Any], *arguments: Any, is_save: bool = False) -> Any:
        with contextlib.ExitStack() as stack:
            for device in self._events or self._streams:
                # Otherwise a new thread would make a context on the first device.
                if hasattr(backend := _backend(device), "set_device"):
                    backend.set_device(device)
                stream = (stack.enter_context(self._borrow(device, is_save)) if self._events
                          else self._streams[device])
                stack.enter_context(backend.stream(stream))
            return function(*arguments)

    @contextlib.contextmanager
    def _borrow(self, device: Any, is_save: bool) -> Iterator[Any]:
        with _stream_pool.borrowed(_backend(device), device, is_save) as stream:
            stream.wait_event(self._events[device])
            with self._lock:
                self._borrowed.append(stream)
            try:
                yield stream
            finally:
                with self._lock:
                    self._borrowed.remove(stream)


class _Buffer:
    has_warned = False

    def __init__(self, client: _core.Client | None, size: int) -> None:
        memory = None
        if client is not None:
            with contextlib.suppress(LimitError, ReadOnlyError, RefusedError):  # costs a copy
                memory = _core.allocate_buffer(client, size)
        self.memory = memory or memoryview(mmap.mmap(-1, size))
        self.streams: dict[Any, Any] = {}  # of the copies since mark(), by device
        self._events: list[Any] = []
        self._has_tried_lock = False

    def use(self, device: Any) -> bool:
        """Precedes a copy, and returns whether that may run in the background."""
        if device not in self.streams:
            self.streams[device] = _stream(device)
            if not self._has_tried_lock and hasattr(_backend(device), "cudart"):
                self._has_tried_lock = True
                # CUDA would report a failure again, at the next kernel of the same thread.
                with contextlib.suppress(RuntimeError):  # an exiting process starts no thread
                    thread = threading.Thread(target=self._lock, args=(_backend(device), device))
                    thread.start()
                    thread.join()
        return self.streams[device] is not None

    def mark(self) -> None:
        self._events += [each.record_event() for each in self.streams.values() if each is not None]
        self.streams.clear()

    def wait(self) -> None:
        self.mark()
        for event in self._events:
            event.synchronize()
        self._events.clear()

    def _lock(self, backend: Any, device: Any) -> None:
        import ctypes  # both are slow to import, but PyTorch has already imported them
        import logging

        address = ctypes.addressof(ctypes.c_char.from_buffer(self.memory))
        try:
            if hasattr(backend, "set_device"):
                backend.set_device(device)
            runtime = backend.cudart()
            if status := int(runtime.cudaHostRegister(address, len(self.memory), _FOR_ALL_DEVICES)):
                raise RuntimeError(f"cudaHostRegister() has returned {status}")
            weakref.finalize(self, _unlock, runtime, address, self.memory,
                             os.getpid()).atexit = False
        except Exception as error:
            if not _Buffer.has_warned:
                _Buffer.has_warned = True
                logging.getLogger("objd").warning("copies to and from %s are slower, because memory"
                                                  " cannot be page-locked: %s", device, str(error))


def _unlock(runtime: Any, address: int, memory: memoryview, pid: int) -> None:
    """Takes `memory` so that it stays mapped until here."""
    if os.getpid() == pid:
        runtime.cudaHostUnregister(address)


_idle: list[_Buffer] = []
_registered: "weakref.WeakKeyDictionary[_core.Client, list[_Buffer]]" = weakref.WeakKeyDictionary()
# A child would share the memory with its parent.
os.register_at_fork(after_in_child=_idle.clear)
os.register_at_fork(after_in_child=_registered.clear)


def free_buffers(client: _core.Client) -> None:
    _registered.pop(client, None)


class Staging:
    """The two buffers of one transfer. At the end of its with block, all copies have finished.

    With `client` they are registered, so that the network fills them directly.
    """

    def __init__(self, client: _core.Client | None = None, size_min: int = 0) -> None:
        self.size = max(BUFFER_BYTES, size_min)
        self._client = client
        self._pool = _idle if client is None else _registered.setdefault(client, [])
        self._current: _Buffer | None = None
        self._other: _Buffer | None = None
        self._used_bytes = 0

    def __enter__(self) -> "Staging":
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        for buffer in filter(None, (self._other, self._current)):
            buffer.wait()
            # After an exception, a request may still use a buffer: a read only the current one.
            is_free = kind is None or (self._client is not None and buffer is self._other)
            if is_free and len(self._pool) < _IDLE_MAX:
                self._pool.append(buffer)
        self._current = self._other = None

    def flip(self) -> None:
        """Changes to the other buffer, and waits for the copies of that one."""
        if self._current is not None:
            self._current.mark()
        self._current, self._other, self._used_bytes = self._other, self._current, 0
        if self._current is not None:
            self._current.wait()

    def take(self, size: int) -> memoryview:
        """Returns the next bytes of the current buffer. Flips first if it has too few."""
        if self._used_bytes + size > self.size:
            self.flip()
        if self._current is None:
            with contextlib.suppress(IndexError):
                self._current = self._pool.pop()
            if self._current is None or len(self._current.memory) < self.size:
                self._current = _Buffer(self._client, self.size)
        start, self._used_bytes = self._used_bytes, self._used_bytes + padded(size)
        return self._current.memory[start:start + size]

    def copy(self, tensor: Any, memory: memoryview, *, up: bool, dtype: Any = None) -> None:
        """Starts to copy a tensor's elements from or to a part of the current buffer.

        A flagged tensor is resolved on its device. PyTorch would conjugate or negate the host's
        buffer at once, before the bytes have arrived there.
        """
        import torch

        assert self._current is not None
        host = torch.frombuffer(memory, dtype=dtype or tensor.dtype).view(tensor.shape)
        in_background = self._current.use(tensor.device)
        with torch.inference_mode():  # only this mode may write an engine's inference tensors
            if not is_flagged(tensor):
                target, source = (tensor, host) if up else (host, tensor)
                target.copy_(source, non_blocking=in_background)
            elif up:
                tensor.copy_(plain_like(tensor).copy_(host, non_blocking=in_background))
            else:
                host.copy_(plain_like(tensor).copy_(tensor), non_blocking=in_background)

    def upload(self, target: Any, values: Any) -> None:
        """Starts to copy a host tensor of the same shape, which is not needed afterwards."""
        import torch

        target, values = target.detach(), values.detach()
        if target.dtype == values.dtype and not (is_flagged(target) or is_flagged(values)):
            target, values = as_integers(target), as_integers(values)
        for into, part in slabs(target, values, lambda each: int(each.nbytes)):
            memory = self.take(part.nbytes)
            torch.frombuffer(memory, dtype=part.dtype).view(part.shape).copy_(part)
            self.copy(into, memory, up=True, dtype=part.dtype)


def padded(size: int) -> int:
    return size + -size % _ALIGNMENT


def slabs(target: Any, values: Any, size_of: Callable[[Any], int]) -> Iterator[tuple[Any, Any]]:
    """Cuts two tensors of one shape alike, until each part of `values` fits into a buffer."""
    if values.numel() == 0:
        return
    if size_of(values) <= BUFFER_BYTES:
        yield target, values
    elif len(values) == 1:
        yield from slabs(target[0], values[0], size_of)
    else:
        for half in slice(len(values) // 2), slice(len(values) // 2, None):
            yield from slabs(target[half], values[half], size_of)
