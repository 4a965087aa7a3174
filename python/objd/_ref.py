# SPDX-License-Identifier: Apache-2.0
"""References that free their objects."""
from collections.abc import Callable
from types import EllipsisType
from typing import Any

from objd import _garbage
from objd._base_store import BaseStore
from objd._core import Id
from objd._errors import ScopeEndedError
from objd._refs import _releaser, _scopes


class Ref:
    """Refers to an object, and frees it when it is dropped; Store.put_ref() returns it.

    Only the process that put the object owns it. A pickled copy, or one that a forked child
    inherits, can read the object as long as the owner keeps its reference. If the owner is killed
    or ends with os._exit(), its objects are freed when no process has had a copy of any of its
    references for 5 s.

    Dropping a reference never blocks. A background thread deletes the object soon afterwards, and
    retries for a minute if that fails. The thread runs only while it has work. A fork waits for its
    end up to 1 s, and the exit up to 3 s.
    """

    _owner: _releaser.Releaser | None = None
    _scope: str | None = None  # that of its owner; None if the user has chosen another
    _membership: _scopes.Membership | None = None

    def __init__(self, store: BaseStore, key: Id) -> None:
        self._store = store
        self._id = key

    @property
    def id(self) -> Id:
        """The object's key for the calls of a Store."""
        return self._id

    @property
    def owns(self) -> bool:
        """Whether dropping this reference frees the object."""
        return self._owner is _releaser.current

    def get(self, timeout: float | None | EllipsisType = ..., *, writable: bool = False,
            copy: bool = False, device: Any = None) -> Any:
        """Like Store.get(). The value stays valid after the object is freed."""
        return self._store.get(self._id, timeout=timeout, writable=writable, copy=copy,
                               device=device)

    def get_buffer(self, timeout: float | None | EllipsisType = ...) -> memoryview:
        """Like Store.get_buffer()."""
        return self._store.get_buffer(self._id, timeout)

    def __del__(self) -> None:
        if self._owner is not None:
            self._owner.release(self._id)

    def __copy__(self) -> "Ref":
        return self

    def __deepcopy__(self, _: object) -> "Ref":
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return Ref, (self._store, self._id), self._scope

    def __setstate__(self, scope: str) -> None:
        self._scope = scope
        self._membership = _scopes.of_copy(self._store.socket, scope)

    def __repr__(self) -> str:
        return f"<objd.Ref {self._id}{', owner' * self.owns}>"


def new_ref(store: BaseStore) -> Ref:
    """Returns the owning reference of a random id, under which the caller then puts an object.

    Ownership begins before the put, because an interrupted put may still take effect.
    """
    store._check_open()
    reference = Ref(store, Id.random())
    if not store._read_only:
        _releaser.current.own(reference.id, store.socket)
        reference._owner = _releaser.current
        _garbage.has_references = True
    return reference


def put_ref(store: BaseStore, scope: str | None, put: Callable[[Id, str | None], None]) -> Ref:
    """Calls `put` with a new id and its scope, which is the process's unless the user has one."""
    reference = new_ref(store)
    if scope is not None or store._read_only or _scopes.has_user_scope():
        put(reference.id, scope)
        return reference
    scope = reference._scope = _scopes.own_name
    if store._daemon is None or not store._daemon.is_own():
        reference._membership = _scopes.of_owner(store.socket)
    elif scope not in store._open_scopes:  # this store is open for as long as its daemon runs
        _scopes.open_scope(store, scope)
        store._open_scopes[scope] = set()
    try:
        put(reference.id, scope)
    except ScopeEndedError:  # as after this node was cut off; the user cannot open it again
        if reference._membership is not None:
            reference._membership.open()
        _scopes.open_scope(store, scope)
        put(reference.id, scope)
    return reference
