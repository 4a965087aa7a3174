# SPDX-License-Identifier: Apache-2.0
"""The scope of a process's references, through which objd frees them if the process cannot.

The owner stays a member until it ends. A process with a copy of a reference is a member until it
has dropped its last copy, since a worker may end long before its results are read.
"""
import contextlib
import os
import sys
import weakref

from objd import _fork
from objd._core import Client, Id
from objd._errors import Error
from objd._refs import _releaser

# A put waits 10 s for room, so the first one of a restarted worker outlasts the old references.
_GRACE_MS = 5000
_UNCHANGED = -1


class Membership:
    """Keeps the process in a scope for as long as this object lives, whichever stores are open."""

    def __init__(self, socket: str | None, name: str) -> None:
        self.socket = socket
        self.name = name
        self._is_open = self._is_queued = False
        self._client = Client(None if socket is None else os.fsencode(socket), False, True)
        _memberships[socket, name] = self
        _fork.register(self)

    def open(self) -> None:
        open_scope(self._client, self.name)
        self._is_open = True

    def try_open(self) -> bool:
        """A process that only passes references on may have no daemon."""
        with contextlib.suppress(Error, MemoryError, ValueError):
            if not self._is_open:
                self.open()
        return self._is_open

    def open_soon(self) -> None:
        if not (self._is_open or self._is_queued):
            self._is_queued = True
            weak = weakref.ref(self)
            _releaser.current.run_soon(lambda: (living := weak()) is None or living.try_open())

    def is_connected(self) -> bool:
        return self._is_open and self._client._is_connected()

    def _after_fork(self) -> None:
        self._is_open = self._is_queued = False
        self._client._disconnect()

    def __del__(self) -> None:
        if self._is_open and not sys.is_finalizing():
            _releaser.current.run_soon(self._client._close)


def _new_name() -> str:
    return f"objd-refs-{os.getpid()}-{Id.random().hex()[:16]}"


own_name = _new_name()
_own: dict[str | None, Membership] = {}  # by socket
_memberships: "weakref.WeakValueDictionary[tuple[str | None, str], Membership]" = (
    weakref.WeakValueDictionary())


def open_scope(client: Client, name: str) -> None:
    """Only the owner sets the grace period, so that a copy on its node needs no leader."""
    client._open_scope(name, _UNCHANGED, _GRACE_MS if name == own_name else _UNCHANGED, _UNCHANGED)


def has_user_scope() -> bool:
    """Returns whether $OBJD_SCOPE names a scope that objrun has not chosen."""
    scope = os.environ.get("OBJD_SCOPE")
    return bool(scope) and scope != os.environ.get("OBJRUN_SCOPE")


def of_owner(socket: str | None) -> Membership:
    """Returns the open membership in this process's own scope."""
    membership = _own.get(socket)
    if membership is None or not membership.is_connected():
        membership = _find(socket, own_name)
        membership.open()
        for other in list(_own.values()):
            if not other.is_connected():  # its references keep it, in case the daemon returns
                _own.pop(other.socket, None)
        _own[socket] = membership
    return membership


def of_copy(socket: str | None, name: str) -> Membership:
    """Returns a membership that opens soon, because unpickling must neither wait nor fail."""
    membership = _find(socket, name)
    membership.open_soon()
    return membership


def follow_rebuild(socket: str | None, scope: str) -> None:
    """A lost object may be put again through another daemon, where its owner must be a member."""
    if scope == own_name:
        of_owner(socket)


def _find(socket: str | None, name: str) -> Membership:
    return _memberships.get((socket, name)) or Membership(socket, name)


def _join_in_child() -> None:
    """Inherited references are copies. The parent may end at once, as that of a service does."""
    global own_name
    own_name = _new_name()
    _own.clear()
    failed: set[str | None] = set()
    for membership in list(_memberships.values()):
        # Without a thread, which would race with a child that closes its descriptors.
        if membership.socket not in failed and not membership.try_open():
            failed.add(membership.socket)


os.register_at_fork(after_in_child=_join_in_child)
