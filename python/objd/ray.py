# SPDX-License-Identifier: Apache-2.0
"""A backend for Ray Direct Transport. Only this module imports Ray.

The tensors of a result are one object, and Ray passes its ticket on. Each process puts into a scope
of its own, because Ray frees nothing of an actor that has died.
"""
import contextlib
import importlib
import inspect
import logging
import os
import threading
import uuid
from collections.abc import Iterator
from typing import Any

from ray.experimental import (
    CommunicatorMetadata, TensorTransportManager, TensorTransportMetadata,
    register_tensor_transport)

from objd import _naming
from objd._core import Ticket
from objd._errors import DisconnectedError, Error, ScopeEndedError
from objd._reads import _allocations
from objd._store import Store, connect
from objd._values import _filling

__all__ = ["Transport", "register"]

_GRACE_SECONDS = 5.0
# Releases after 2.54 ask for the type of the tensors, and name their device by a str.
_TAKES_TYPE = "data_type" in inspect.signature(register_tensor_transport).parameters

_log = logging.getLogger("objd")


def register(store: _naming.StoreLike = None) -> None:
    """Makes tensor_transport="objd" known. Call it before defining an actor class that uses it.

    Call it in the process that creates the actors. The socket of `store` must have the same path on
    all machines. Without one, each process finds its daemon as connect() does, so set OBJD_SOCKET
    for a raylet whose daemon is not the machine's. A driver needs a daemon only to get results
    itself.
    """
    kind: type = Transport
    if store is not None:  # Ray sends the class to the actors, which make it without arguments
        kind = type("Transport", (Transport,), {"_socket": _naming.as_store(store).socket})
    more = [importlib.import_module("torch").Tensor] if _TAKES_TYPE else []
    with contextlib.suppress(ValueError):  # the transport is already registered
        register_tensor_transport("objd", ["cpu", "cuda"], kind, *more)


class _Stored(TensorTransportMetadata):
    def __init__(self, tensors: list[Any], outcome: Ticket | Exception) -> None:
        device = tensors[0].device if tensors else None
        super().__init__([(each.shape, each.dtype) for each in tensors],
                         device.type if device and _TAKES_TYPE else device)
        self.outcome = outcome


class Transport(TensorTransportManager):
    """Ray makes one transport in each process, which calls connect() for its first transfer."""

    _socket: str | None = None

    def __init__(self, store: _naming.StoreLike = None) -> None:
        if store is not None:
            self._socket = _naming.as_store(store).socket
        self._lock = threading.Lock()
        self._store: Store | None = None
        self._scope = f"ray-{uuid.uuid4().hex}"
        self._has_scope = False
        # Ray gives a transfer up after this time.
        self._timeout = int(os.environ.get("RAY_rdt_fetch_fail_timeout_milliseconds", 60000)) / 1000

    def tensor_transport_backend(self) -> str:
        return "OBJD"

    @staticmethod
    def is_one_sided() -> bool:
        return True

    @staticmethod
    def can_abort_transport() -> bool:
        return True  # or else Ray kills both actors after a failed transfer

    def abort_transport(self, obj_id: str, communicator_metadata: object) -> None:
        """A get ends by its own timeout, and involves no other actor."""

    def actor_has_tensor_transport(self, actor: object) -> bool:
        return True

    def get_communicator_metadata(self, src_actor: object, dst_actor: object,
                                  backend: str | None = None) -> Any:
        return CommunicatorMetadata()

    def extract_tensor_transport_metadata(self, obj_id: str, gpu_object: list[Any]) -> _Stored:
        """A failure goes to the receivers, which would otherwise wait for this metadata."""
        key = f"ray/{obj_id}/{uuid.uuid4().hex}"  # a task that is run again has the same id
        try:
            with self._connected() as store:
                if not self._has_scope:
                    store.scope(self._scope, grace=_GRACE_SECONDS)
                    self._has_scope = True
                store.put(key, list(gpu_object), scope=self._scope, timeout=self._timeout / 2)
                return _Stored(gpu_object, store.ticket(key))
        except (Error, TypeError) as error:  # the latter for a sharded DTensor
            return _Stored(gpu_object, error.with_traceback(None))

    def send_multiple_tensors(self, *_: object) -> None:
        raise NotImplementedError("the transport is one-sided, so only the receiver acts")

    def recv_multiple_tensors(self, obj_id: str, stored: _Stored, _: object,
                              target_buffers: list[Any] | None = None) -> list[Any]:
        if isinstance(stored.outcome, Exception):
            raise stored.outcome
        with self._connected() as store:
            if target_buffers:
                _allocations.check(target_buffers)
                _filling.fill(tuple(target_buffers),
                              store._pin(stored.outcome, self._timeout, if_exists=True))
                return list(target_buffers)
            tensors = store.get(stored.outcome, timeout=self._timeout, if_exists=True)
        # Ray fails on two tensors of a result that begin at one address, such as tied weights.
        first: dict[int, Any] = {}
        return [each if first.setdefault(each.data_ptr(), each) is each else each.clone()
                for each in tensors]

    def garbage_collect(self, obj_id: str, stored: _Stored, tensors: object = None) -> None:
        if isinstance(stored.outcome, Ticket):
            try:
                with self._connected() as store:
                    store.delete(stored.outcome.id)
            except Error as error:  # Ray would keep its own tensors after an exception
                _log.warning("a result of Ray stays until its actor ends: %s", str(error))

    @contextlib.contextmanager
    def _connected(self) -> Iterator[Store]:
        with self._lock:
            if self._store is None:
                self._store, self._has_scope = connect(self._socket), False
            store = self._store
        try:
            yield store
        except (DisconnectedError, ScopeEndedError):
            self._store = None  # the next call starts afresh
            raise
