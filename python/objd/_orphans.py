# SPDX-License-Identifier: Apache-2.0
"""Frees the parts of large files that no name refers to.

The parts have a lasting scope, and no call changes a name and ends a scope in one step. So a
process stores an *intent* before it puts or replaces a manifest, and *settles* it afterwards: it
ends the scope unless a name has its manifest. An intent has a *lease*, an object that objd frees
when the process has died. Any other process then settles the intent.

A rename also stores its intent as the scope's *trail*, which tells where the manifest has gone. The
scope ends only after a compare-and-set of the trail, so no rename can begin unnoticed.
"""
import contextlib
import dataclasses
import json
import os
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from objd._core import Id
from objd._errors import Error, ExistsError, LostError, NotFoundError, ScopeEndedError
from objd._reads._listing import Listing
from objd._store import Store

INTENTS = ".objd-intents/"
SCOPE_PREFIX = "objd-file-"
# An intent that takes longer is left to a later sweep.
_SETTLE_SECONDS = 2.0

_IMPORTED = uuid.uuid4().hex[:16]
_swept: dict[tuple[str | None, float], float] = {}  # when, by socket and grace period


@dataclasses.dataclass(frozen=True, slots=True)
class Intent:
    """The manifest of `scope` may come to these names, or leave them."""

    key: str
    scope: str
    names: list[str]

    @property
    def lease(self) -> Id:
        return Id.from_name(self.key + "/lease")

    def encode(self) -> bytes:
        return json.dumps(dataclasses.asdict(self)).encode()


def _trail(scope: str) -> Id:
    return Id.from_name(scope + "/trail")


@dataclasses.dataclass(frozen=True, slots=True)
class Orphans:
    """`owns(name, scope)` is None while the name has a manifest that a rename has begun to move."""

    store: Store
    grace: float
    put_options: Callable[[str], dict[str, Any]]
    owns: Callable[[str, str], bool | None]

    @contextlib.contextmanager
    def intend(self, scope: str, *names: str, ends_scope: bool = False) -> Iterator[Intent]:
        """Stores an intent for a block. With `ends_scope`, a block that succeeds ends the scope."""
        intent, is_settled = Intent(INTENTS + uuid.uuid4().hex, scope, list(names)), False
        try:
            self._put_lease(intent)
            self._put(intent.key, intent.encode(), "")
            yield intent
            is_settled = ends_scope
        finally:
            with contextlib.suppress(Error, OSError):
                self.store.delete(intent.lease)
                if is_settled or self._settle(intent):
                    self.store.delete(intent.key)

    def may_have_moved(self, scope: str) -> bool:
        """Returns False if no rename of the scope's manifest has begun."""
        try:
            self.store.read_range(_trail(scope), 0, 0, _SETTLE_SECONDS, if_exists=True)
        except Error as error:
            return not isinstance(error, NotFoundError)
        return True

    def leave_trail(self, intent: Intent) -> bool:
        """Returns False if the scope is about to end. REQUIRES: the store is its member."""
        try:
            last, version = self._read(_trail(intent.scope))
        except LostError:
            last, version = None, 0
        if last is None and version != 0:
            return False
        with contextlib.suppress(ExistsError, ScopeEndedError):
            self.store.put(_trail(intent.scope), memoryview(intent.encode()), if_version=version,
                           **self.put_options(intent.scope))
            return True
        return False

    def sweep(self) -> None:
        """Settles the intents of this user's processes that have died, once in a grace period."""
        key, now = (self.store.socket, self.grace), time.monotonic()
        if key in _swept and now < _swept[key] + self.grace:
            return
        _swept[key] = now
        listing = Listing(self.store, INTENTS, True, None, None, partial=True, warns=False)
        for entry in listing.take(None):
            if entry.owner not in (None, os.geteuid()) or entry.state == "missing":
                continue
            with contextlib.suppress(Error, OSError):
                intent, _ = self._read(entry.id)
                if intent is not None and self._is_over(intent) and self._settle(intent):
                    self.store.delete(entry.id)

    def _settle(self, intent: Intent) -> bool:
        """Returns False if an unfinished rename keeps the intent from being settled."""
        rename, version = self._read(_trail(intent.scope))
        if rename is not None and not self._is_over(rename):
            return False
        names = {*intent.names, *(rename.names if rename else ())}
        owned = {self.owns(name, intent.scope) for name in names}
        if True not in owned:
            if None in owned:
                return False
            with self.store.scope(intent.scope) as scope:
                self.store.put(_trail(scope.name), memoryview(b""), if_version=version,
                               scope=scope.name, timeout=_SETTLE_SECONDS)
                scope.end()
        return True

    def _is_over(self, intent: Intent) -> bool:
        return self.store.lookup([intent.lease], _SETTLE_SECONDS)[0].place in ("nowhere", "lost")

    def _read(self, key: Id) -> tuple[Intent | None, int]:
        """Also returns the object's version, or 0 if there is none."""
        try:
            entry = self.store.describe(key, cluster=True)
            data = self.store.read_range(key, 0, entry.size, _SETTLE_SECONDS, if_exists=True,
                                         if_version=entry.version)
        except NotFoundError:
            return None, 0
        with contextlib.suppress(ValueError, TypeError, AttributeError):
            if (intent := Intent(**json.loads(data))).scope.startswith(SCOPE_PREFIX):
                return intent, entry.version
        return None, entry.version

    def _put_lease(self, intent: Intent) -> None:
        """All nodes hear of a new scope, so the process keeps one for its leases."""
        holder = f"objd-lease-{_IMPORTED}-{os.getpid()}-{self.grace}"
        if holder in self.store._open_scopes:
            with contextlib.suppress(ScopeEndedError):
                return self._put(intent.lease, b"", holder, replicas=1, durable=False)
        self.store.scope(holder, grace=self.grace)  # the store stays a member
        return self._put(intent.lease, b"", holder, replicas=1, durable=False)

    def _put(self, key: str | Id, data: bytes, scope: str, **options: Any) -> None:
        self.store.put_buffers({key: [data]}, **self.put_options(scope) | options)
