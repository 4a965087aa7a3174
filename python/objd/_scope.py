# SPDX-License-Identifier: Apache-2.0
"""A membership in a scope, which owns the objects that are put into it."""
import math
import operator
from collections.abc import Callable
from typing import Any

from objd._base_store import BaseStore
from objd._calls._writes import Items, Outcomes
from objd._core import Id
from objd._draft import Draft
from objd._errors import ClosedError
from objd._ref import Ref, new_ref

_GRACE_SECONDS_MAX = 365 * 86400
_UNCHANGED = -1


class Scope:
    """Makes the store a member of a scope until close(); Store.scope() returns it.

    The scope's objects are freed on all nodes when it is ended, or when its last member has been
    gone for the grace period. As a context manager it closes, and does not end, the scope.

    A Scope that is dropped without close() leaves the store a member. An unpickled copy joins the
    scope, and a forked child joins it with its first put. If the directory is silent, opening and
    ending react to Ctrl-C only after 8 s.
    """

    def __init__(self, store: BaseStore, name: str, grace: float | None = None,
                 lasting: bool | None = None, quota: int | None = None) -> None:
        if grace is not None and not 0 <= grace <= _GRACE_SECONDS_MAX:
            raise ValueError(f"grace is {grace}: pass seconds from 0 to 365 days, or None")
        if quota is not None and not 0 <= operator.index(quota) < 1 << 63:
            raise ValueError(f"quota is {quota}: pass bytes, 0 for no quota, or None")
        self._store = store
        self._name = name
        self._closed = False
        try:
            store._open_scope(name, _UNCHANGED if lasting is None else bool(lasting),
                              _UNCHANGED if grace is None else math.ceil(grace * 1000),
                              _UNCHANGED if quota is None else quota)
            store._open_scopes.setdefault(name, set()).add(id(self))
        except KeyboardInterrupt:  # it is raised after the open, and the caller gets no Scope
            self.close()
            raise

    @property
    def name(self) -> str:
        """The name by which processes on any node open the scope."""
        return self._name

    def put(self, key: str | Id, value: object, *, timeout: float | None = 30.0,
            keep: bool | None = None, cache: bool = False, ttl: float | None = None,
            exclusive: bool = False, replicas: int | None = None, durable: bool | None = None,
            replace: bool = False, visible: bool = False, miss_fast: bool = False,
            if_version: int | None = None, rebuild: Callable[[], object] | None = None) -> None:
        """Like Store.put(), into this scope."""
        self._check_open()
        self._store.put(key, value, timeout=timeout, keep=keep, cache=cache, scope=self._name,
                        ttl=ttl, exclusive=exclusive, replicas=replicas, durable=durable,
                        replace=replace, miss_fast=miss_fast, if_version=if_version,
                        rebuild=rebuild)

    def put_many(self, items: Items, *, return_exceptions: bool = False,
                 timeout: float | None = 30.0, keep: bool | None = None, cache: bool = False,
                 ttl: float | None = None, exclusive: bool = False, replicas: int | None = None,
                 durable: bool | None = None, replace: bool = False, visible: bool = False,
                 miss_fast: bool = False) -> Outcomes:
        """Like Store.put_many(), into this scope."""
        self._check_open()
        return self._store.put_many(items, timeout=timeout, keep=keep, cache=cache,
                                    scope=self._name, ttl=ttl, exclusive=exclusive,
                                    replicas=replicas, durable=durable, replace=replace,
                                    miss_fast=miss_fast, return_exceptions=return_exceptions)

    def create(self, key: str | Id, size: int, *, timeout: float | None = 30.0,
               keep: bool | None = None, cache: bool = False, ttl: float | None = None,
               exclusive: bool = False, replicas: int | None = None, durable: bool | None = None,
               replace: bool = False, visible: bool = False, miss_fast: bool = False,
               if_version: int | None = None) -> Draft:
        """Like Store.create(), in this scope."""
        self._check_open()
        return self._store.create(key, size, timeout=timeout, keep=keep, cache=cache,
                                  scope=self._name, ttl=ttl, exclusive=exclusive, replicas=replicas,
                                  durable=durable, replace=replace, miss_fast=miss_fast,
                                  if_version=if_version)

    def put_ref(self, value: object, *, timeout: float | None = 30.0, keep: bool | None = None,
                cache: bool = False, ttl: float | None = None, exclusive: bool = False,
                replicas: int = 1, durable: bool = False, visible: bool = False,
                miss_fast: bool = False, rebuild: Callable[[], object] | None = None) -> Ref:
        """Like Store.put_ref(), into this scope."""
        self._check_open()
        reference = new_ref(self._store)
        self.put(reference.id, value, timeout=timeout, keep=keep, cache=cache, ttl=ttl,
                 replicas=replicas, durable=durable, miss_fast=miss_fast, rebuild=rebuild)
        return reference

    def end(self) -> None:
        """Frees the scope's objects on all nodes now, and closes it. Other members' puts fail."""
        self._store._end_scope(self._name)
        self.close()

    def close(self) -> None:
        """Ends the membership, unless the store has another open Scope of this name."""
        if self._closed:
            return
        self._closed = True
        others = self._store._open_scopes.get(self._name, set())
        others.discard(id(self))
        if not others:
            self._store._open_scopes.pop(self._name, None)
            self._store._close_scope(self._name)

    def __enter__(self) -> "Scope":
        self._check_open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __reduce__(self) -> tuple[Any, ...]:
        self._check_open()
        return Scope, (self._store, self._name)

    def __repr__(self) -> str:
        return f"<objd.Scope {self._name!r}{', closed' * self._closed}>"

    def _check_open(self) -> None:
        if self._closed:
            raise ClosedError("the scope is closed")
