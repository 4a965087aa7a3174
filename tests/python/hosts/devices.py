# SPDX-License-Identifier: Apache-2.0
"""The device of the tests: a real GPU if there is one, and otherwise a simulated one.

The simulated device runs the work of a stream only when something waits for it, so a missing wait
gives wrong bytes. Its addresses fault on the CPU. It needs a private API of PyTorch 2.10.

Its copies treat the flags of conjugated and negated views as PyTorch's copy_kernel_cuda() does.
long_kernel() holds up a stream, and all that waits for that stream.
"""
import collections
import contextlib
import ctypes
import mmap
import threading

import torch

IS_REAL = torch.cuda.is_available()
Copy = collections.namedtuple("Copy", "direction size is_locked thread stream")
watchers = []  # each is called with each Copy between the host and the device, before it starts
locked = {}  # the size of each page-locked buffer of the simulated device, by address

_MEMORY_BYTES, _BASE = 16 << 30, 1 << 60
_aten, _thread, _lock, _streams = torch.ops.aten, threading.local(), threading.RLock(), []


def _note(target, source):
    if target.is_cpu != source.is_cpu and target.numel():
        host = target if target.is_cpu else source
        is_locked = host.is_pinned() if IS_REAL else any(
            0 <= host.data_ptr() - start <= size - host.nbytes
            for start, size in locked.copy().items())
        for watcher in watchers:
            watcher(Copy("down" if target.is_cpu else "up", host.nbytes,
                         is_locked and host.is_contiguous(), threading.get_ident(),
                         backend.current_stream()))


class Stream:
    """Its work consists of functions, of events, and of a threading.Event for each long kernel."""

    def __init__(self, device=None):
        self.work, self.done = collections.deque(), 0
        _streams.append(self)

    def record_event(self):
        with _lock:
            return Event(self, self.done + len(self.work))

    def wait_event(self, event):
        if event.stream.done < event.count:
            self.work.append(event)

    def query(self):
        return not self.work

    def synchronize(self):
        self.record_event().synchronize()


class Event(collections.namedtuple("Event", "stream count")):
    def synchronize(self):
        while kernel := self.advance():
            kernel.wait()

    def advance(self):
        """Runs the work before this event. Returns the long kernel at which it stops, if any."""
        with _lock, torch.inference_mode():
            while self.stream.done < self.count:
                work = self.stream.work[0]
                if isinstance(work, threading.Event) and not work.is_set():
                    return work
                if isinstance(work, Event) and (kernel := work.advance()):
                    return kernel
                self.stream.done += 1
                self.stream.work.popleft()
                if callable(work):
                    work()
        return None


class _Backend:
    """What torch.cuda is for a GPU."""

    Stream = Stream
    is_available = is_initialized = staticmethod(lambda: True)
    current_device = _is_in_bad_fork = manual_seed_all = staticmethod(lambda *_: 0)
    device_count = staticmethod(lambda: 1)
    _default = Stream()

    def current_stream(self, device=None):
        return getattr(_thread, "stream", self._default)

    @contextlib.contextmanager
    def stream(self, stream):
        before, _thread.stream = self.current_stream(), stream
        try:
            yield
        finally:
            _thread.stream = before

    def synchronize(self):
        for stream in _streams:
            stream.synchronize()

    def cudart(self):
        return self

    def cudaHostRegister(self, address, size, flags):
        assert address not in locked
        locked[address] = size
        return 0

    def cudaHostUnregister(self, address):
        ctypes.string_at(address + locked.pop(address) - 1, 1)  # faults if it is unmapped


def _allocate(size, stride=None, dtype=None, **_):
    global _used
    like = (torch.empty(size, dtype=dtype, device="meta") if stride is None
            else torch.empty_strided(size, stride, dtype=dtype, device="meta"))
    count = like.untyped_storage().nbytes()
    with _lock:
        start, _used = _used, _used + count + 512 - count % 512
    storage = torch._C._construct_storage_from_data_pointer(_BASE + start, DEVICE, count)
    return torch._C._acc.create_empty_tensor((0,), like.dtype).set_(storage, 0, size, like.stride())


def _visible(tensor):
    if tensor.is_cpu:
        return tensor
    seen = torch.frombuffer(_memory, dtype=tensor.dtype, offset=tensor.data_ptr() - _BASE)
    return _flipped(seen.as_strided(tensor.shape, tensor.stride()), tensor)


def _flipped(tensor, *others):
    """Returns a view in which each flag of each other tensor has toggled that flag."""
    for other in others:
        tensor = tensor.conj() if other.is_conj() else tensor
        tensor = torch._neg_view(tensor) if other.is_neg() else tensor
    return tensor


def _queue(function, *tensors):
    if all(each.numel() for each in tensors):
        seen = list(map(_visible, tensors))
        backend.current_stream().work.append(lambda: function(*seen))
    return tensors[0]


def _copy(target, source, non_blocking=False):
    _note(target, source)
    if target.is_cpu == source.is_cpu:
        return _queue(torch.Tensor.copy_, target, source)
    # The bus carries bits. Closing a source's gaps resolves it, but CUDA's copy keeps its flags.
    bits = _flipped(source, source) if source.is_contiguous() else source
    _queue(torch.Tensor.copy_, _flipped(target, target), bits)
    if not non_blocking:
        backend.current_stream().synchronize()
    if (target.is_conj(), target.is_neg()) != (source.is_conj(), source.is_neg()):
        def correct(values):
            values.copy_(_flipped(values.clone(), target, source))

        if target.is_cpu:
            correct(target)  # the host does not wait for the bits
        else:
            _queue(correct, target)
    return target


def _index_select(source, axis, index):
    return _queue(lambda into, values, at: into.copy_(values.index_select(axis, at)),
                  _allocate((len(index), *source.shape[1:]), dtype=source.dtype), source, index)


def _index_copy(target, axis, index, source):
    return _queue(lambda into, at, values: into.index_copy_(axis, at, values),
                  target, index, source)


def is_idle():
    return backend.current_stream().query() if IS_REAL else not any(s.work for s in _streams)


def copy_late(target, source):
    """Queues a copy within the device, which has not run when this returns."""
    if IS_REAL:
        torch.cuda._sleep(200_000_000)
    target.copy_(source)


@contextlib.contextmanager
def long_kernel():
    """Changes to a new stream of the simulated device, whose kernel runs until the block ends."""
    kernel, stream = threading.Event(), Stream()
    stream.work.append(kernel)
    try:
        with backend.stream(stream):
            yield
    finally:
        kernel.set()


def peek(tensor):
    """Returns the values that a tensor has now, without waiting for the work of any stream."""
    with backend.stream(backend.Stream()):
        return tensor.detach().cpu()


def reset():
    """Frees the memory of all tensors."""
    backend.synchronize()
    if not IS_REAL:
        _memory.madvise(mmap.MADV_REMOVE)


if IS_REAL:
    DEVICE, backend, _plain_copy = torch.device("cuda", 0), torch.cuda, torch.Tensor.copy_
    torch.Tensor.copy_ = lambda target, source, non_blocking=False: (
        _note(target, source) or _plain_copy(target, source, non_blocking))
else:
    _MAP_NORESERVE = 0x4000
    backend, _used = _Backend(), 0
    _memory = mmap.mmap(-1, _MEMORY_BYTES, mmap.MAP_SHARED | _MAP_NORESERVE)
    torch.utils.backend_registration._setup_privateuseone_for_python_backend("simulated", backend)
    DEVICE, _library = torch.device("simulated", 0), torch.library.Library("aten", "IMPL")
    _kernels = {"empty.memory_format": _allocate, "empty_strided": _allocate, "copy_": _copy,
                "index_select": _index_select, "index_copy_": _index_copy}
    for _view in (_aten.as_strided.default, _aten.view.default, _aten._reshape_alias.default,
                  _aten.view_as_real.default, _aten.set_.source_Storage_storage_offset):
        _kernels[_view] = lambda *given, view=_view: view.redispatch(
            torch._C.DispatchKeySet(torch._C.DispatchKey.CPU), *given)
    for _name, _kernel in _kernels.items():
        _library.impl(_name, _kernel, "PrivateUse1")
