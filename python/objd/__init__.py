# SPDX-License-Identifier: Apache-2.0
"""Shares immutable objects between processes and machines through objd, without copies.

    import objd
    with objd.start(memory="1G") as store:     # or objd.connect(), for a running daemon
        store.put("weights", array)
        same = store.get("weights")            # read-only, no copy
"""
from objd import _core, _moved
from objd._async_store import AsyncStore
from objd._base_store import Key
from objd._core import Id, Ticket
from objd._draft import Draft
from objd._errors import (
    ClosedError, DamagedError, DisconnectedError, Error, ExistsError, LimitError, LostError,
    NotFoundError, NotFoundInTimeError, NotOwnerError, ReadOnlyError, RefusedError,
    NotFoundAndLostError, ScopeEndedError, StartError,
    RangeError, StoreFullError, SystemCallError, TimedOutError, TooLargeError, UnavailableError)
from objd._losses import Loss, Losses
from objd._reads._listing import Entry
from objd._reads._lookup import Presence
from objd._ref import Ref
from objd._scope import Scope
from objd._store import Store, connect, start
from objd._streams import Step, StreamReader, StreamWriter

__version__: str = _core.version

__all__ = [
    "AsyncStore",
    "ClosedError", "DamagedError", "DisconnectedError", "Draft", "Error", "ExistsError", "Id",
    "Key", "LimitError", "NotFoundError", "NotFoundInTimeError", "ReadOnlyError", "RefusedError",
    "StartError", "Store", "StoreFullError", "SystemCallError", "TimedOutError", "TooLargeError",
    "UnavailableError", "Entry", "Ref", "Scope", "ScopeEndedError", "NotOwnerError",
    "Loss", "Losses", "LostError", "Presence", "RangeError", "Ticket", "connect", "start",
    "NotFoundAndLostError", "Step", "StreamReader", "StreamWriter"]

# Tracebacks and pickles then show the public names.
for _exported in (AsyncStore, Draft, Entry, Ref, Scope, Store, Error, *Error.__subclasses__(),
                  NotFoundAndLostError, NotFoundInTimeError, Presence, TooLargeError, Step,
                  StreamReader, StreamWriter):
    _exported.__module__ = __name__

_moved.install()
