# SPDX-License-Identifier: Apache-2.0
"""The lower layer of a store: the state of its connection, the puts and the plain get.

Ref and Scope build on this layer. Store, which returns them, adds the other calls in _store.py.
"""
import operator
import os
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from objd import _core, _fork, _rebuild
from objd._calls import _awaiting, _batches, _steps, _writes
from objd._core import Client, Id, PutOptions, Ticket, run_call
from objd._daemon import PrivateDaemon
from objd._device import _devices
from objd._device._device_bytes import DeviceBytes
from objd._draft import Draft
from objd._errors import NotFoundError, TooLargeError
from objd._losses import Losses
from objd._reads import _ranges
from objd._values import _encoding

Key = str | Id
_Store = TypeVar("_Store", bound="BaseStore")


class BaseStore(Client):
    """The base class of Store. It owns everything that close() ends."""

    def __init__(self, socket: str | None = None, read_only: bool = False) -> None:
        super().__init__(None if socket is None else os.fsencode(socket), read_only, True)
        self._socket = socket
        self._read_only = read_only
        self._daemon: PrivateDaemon | None = None
        self._dependents: set[weakref.ref[Any]] = set()  # drafts and streams
        self._open_scopes: dict[str, set[int]] = {}  # the id() of each open Scope, by name
        _fork.register(self)
        _rebuild.register(self)

    @property
    def socket(self) -> str | None:
        """The path of the daemon's socket; None if libobj's default path is used."""
        return self._socket

    def put(self, key: Key, value: object, *, timeout: float | None = 30.0,
            keep: bool | None = None, cache: bool = False, scope: str | None = None,
            ttl: float | None = None, exclusive: bool = False, replicas: int | None = None,
            durable: bool | None = None, replace: bool = False, visible: bool = False,
            miss_fast: bool = False, if_version: int | None = None,
            rebuild: Callable[[], object] | None = None) -> None:
        """Stores a copy of `value`, waiting up to `timeout` for room and for other nodes.

        bytes, bytearray, str and memoryview are stored as they are. Anything else is pickled with
        protocol 5, with its arrays and tensors out of band. Raises ExistsError if any node has the
        key, and MemoryError if there is no room. Once it has returned, all nodes find the object.

        The object is kept until it is deleted, its `scope` ends or `ttl` seconds have passed. With
        cache=True, a full node may drop it. The call returns when `replicas` nodes hold the object;
        with durable=True, when each has it in storage.

        A put waits for an unsealed object of its key, and at least 5 s for a leader or a failed
        node. With `miss_fast` it raises ExistsError or UnavailableError at once instead.

        With replace=True it takes the place of the key's object on all nodes, and readers get the
        old value or the new one. `if_version` replaces only that version, and 0 only a key that
        does not exist; otherwise it raises ExistsError, or LostError if the object is lost.
        The new object inherits `replicas`, `durable` and `scope` unless the call names them, and
        scope="" means none. With `if_version` it also expires when the old one would, unless the
        call names a `ttl`.

        If the last copy is lost, a thread of this process calls `rebuild()` and puts the result,
        and gets wait for that. The process needs an open store of a running daemon for it.

        `keep`, `exclusive` and `visible` describe every put. keep=False means cache=True.
        """
        options = PutOptions(key, keep, cache, scope, ttl, exclusive, replicas, durable, replace,
                             miss_fast, if_version)
        if rebuild is not None and not callable(rebuild):
            raise TypeError(f"rebuild is a function, not {type(rebuild).__name__}")
        if rebuild is not None and (cache or keep is False):
            raise ValueError("only a kept object is rebuilt: drop keep=False and cache=True")
        parts, metadata = _encoding.encode(Id.from_name(key), value)
        if DeviceBytes.in_use and DeviceBytes in map(type, parts):
            self._write(_writes.puts([(key, value)], lambda *_: (parts, metadata), timeout, keep,
                                     cache, scope, ttl, exclusive, replicas, durable, replace,
                                     miss_fast, if_version), False)
        else:
            self._put(key, parts, metadata, timeout, options)  # type: ignore[arg-type]
        if rebuild is None:
            _rebuild.forget(key)
        else:
            scope = os.environ.get("OBJD_SCOPE", "") if scope is None else scope
            others = {"ttl": ttl, "replicas": replicas, "durable": durable}
            _rebuild.remember(_rebuild.Recipe(key, rebuild, scope, others))

    def put_many(self, items: _writes.Items, *, return_exceptions: bool = False,
                 timeout: float | None = 30.0, keep: bool | None = None, cache: bool = False,
                 scope: str | None = None, ttl: float | None = None, exclusive: bool = False,
                 replicas: int | None = None, durable: bool | None = None, replace: bool = False,
                 visible: bool = False, miss_fast: bool = False) -> _writes.Outcomes:
        """Stores the values of a mapping, or of (key, value) pairs, as one batch.

        The options are those of put(), but for `rebuild` and `if_version`; one `timeout` covers the
        batch. All items are tried, and then the first failure is raised. With
        return_exceptions=True, the result has None or an exception for each item. An iterator may
        reuse its buffers, so its items are copied first; those of a dict or a list are not.
        """
        batch = _writes.puts(items, _encoding.encode, timeout, keep, cache, scope, ttl, exclusive,
                             replicas, durable, replace, miss_fast)
        return self._write(batch, return_exceptions)

    def put_buffers(self, items: _writes.Items, *, return_exceptions: bool = False,
                    timeout: float | None = 30.0, keep: bool | None = None, cache: bool = False,
                    scope: str | None = None, ttl: float | None = None, exclusive: bool = False,
                    replicas: int | None = None, durable: bool | None = None, replace: bool = False,
                    visible: bool = False, miss_fast: bool = False) -> _writes.Outcomes:
        """Like put_many(), but each value is a list of contiguous buffers, which are concatenated.

        Tensors and DLPack objects are buffers too. They are copied once, straight into the store.
        get() returns such an object as a memoryview.
        """
        batch = _writes.puts(items, _writes.concatenate, timeout, keep, cache, scope, ttl,
                             exclusive, replicas, durable, replace, miss_fast)
        return self._write(batch, return_exceptions)

    def create(self, key: Key, size: int, *, timeout: float | None = 30.0, keep: bool | None = None,
               cache: bool = False, scope: str | None = None, ttl: float | None = None,
               exclusive: bool = False, replicas: int | None = None, durable: bool | None = None,
               replace: bool = False, visible: bool = False, miss_fast: bool = False,
               if_version: int | None = None) -> Draft:
        """Reserves an object of `size` bytes, and returns a Draft to be filled in place.

        The options are those of put(). The seal may raise ExistsError too.
        """
        options = PutOptions(key, keep, cache, scope, ttl, exclusive, replicas, durable, replace,
                             miss_fast, if_version)
        size = operator.index(size)
        if size < 0:
            raise ValueError(f"the size is negative: {size}")
        if size >= 1 << 63:
            raise TooLargeError(f"{size} bytes can never fit", key)
        draft = Draft(self._create(key, size, timeout, options))
        self._dependents.add(weakref.ref(draft, self._dependents.discard))
        self._check_open()  # another thread may have closed the store meanwhile
        return draft

    def get(self, key: Key | Ticket, *positional: _ranges.Timeout, timeout: _ranges.Timeout = ...,
            if_exists: bool = False, default: object = ..., writable: bool = False,
            copy: bool = False, device: Any = None) -> Any:
        """Returns the value that was put, or `default` instead of a KeyError.

        Its large arrays and tensors are copy-on-write, and pin the object. Arrays are marked as
        read-only unless `writable`. With `copy`, all are writable copies, and pin nothing. A second
        positional argument is the timeout. Tensors go to `device`, or else to the writer's device.

        This unpickles, so whoever can write to the store can run code in this process. If you do
        not trust all writers, use get_buffer(). An object from C, objctl or create() is returned as
        a memoryview.

        With a timeout, get() waits that long for the object to be put and to arrive; 0 finds only
        what is in this node's memory. With `if_exists` or without a timeout, it waits for no put,
        and raises KeyError at once if no node has the object. One that exists has 60 s by default.

        A lost object raises LostError, also with `default`.
        """
        if positional:
            timeout = _batches.timeout_of_get(positional, timeout)
        try:
            pin = self._pin(key, timeout, if_exists)
        except NotFoundError:
            if default is ...:
                raise
            return default
        return _encoding.decode(pin, writable, copy, device)

    def losses(self, scope: str | None = None) -> Losses:
        """Subscribes to the losses of a scope's kept objects, and returns a Losses.

        None means $OBJD_SCOPE, and "" the objects without a scope.
        """
        return Losses(*self._subscribe_losses(scope))

    def close(self) -> None:
        """Aborts drafts and streams, interrupts waiting calls, and stops a daemon of start().

        Waiting threads and tasks raise ClosedError. Values that were read stay valid. Raises
        LostError if that daemon has a `spill_directory` which could not take all its kept objects.
        """
        self._close()
        _awaiting.interrupt(self)
        _devices.free_buffers(self)
        for reference in self._dependents.copy():
            if (dependent := reference()) is not None:
                dependent._discard()
        if self._daemon is not None:
            try:
                self._daemon.stop()
            finally:
                _core.forget_ended_daemons()

    def __del__(self) -> None:
        self._leave_if_shared()  # a session of its own ends, and its scopes with it

    def __enter__(self: _Store) -> _Store:
        self._check_open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _write(self, batch: _writes.Batch | _writes.DeviceBatch,
               return_exceptions: bool) -> _writes.Outcomes:
        if isinstance(batch, _writes.DeviceBatch):
            return _steps.run(self, batch.steps(self, return_exceptions))
        run_call(self, batch.call)
        return batch.outcomes(return_exceptions)

    def _after_fork(self) -> None:
        self._disconnect()
