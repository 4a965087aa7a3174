# SPDX-License-Identifier: Apache-2.0
"""Keeps stores and views valid across os.fork().

A child inherits views but not their pins, which belong to the parent's sessions. So the child
copies the pins into sessions of its own, while the parent waits and releases none.

If objd refuses the child, the parent holds the pins instead. A thread then waits until the child
and its descendants have closed their end of a socket.
"""
import functools
import os
import socket
import threading
import weakref
from typing import Protocol

from objd import _core, _threads

_INHERITED = b"+"
# The child needs about a millisecond, unless it or objd is stopped.
_WAIT_SECONDS = 2.0


class _ForkAware(Protocol):
    def _after_fork(self) -> None:
        """Runs in the child, and drops the state that belongs to the parent."""


_registered: "weakref.WeakSet[_ForkAware]" = weakref.WeakSet()
_fork_lock = threading.RLock()  # held during a fork; guards _sockets
_sockets: list[socket.socket] = []  # the parent's end and the child's


def register(owner: _ForkAware) -> None:
    _registered.add(owner)


def _is_over(connection: socket.socket, seconds: float | None) -> bool:
    """Waits until the child has pins of its own, or has ended."""
    connection.settimeout(seconds)
    try:
        return connection.recv(1) in (_INHERITED, b"")
    except TimeoutError:
        return False


def _hold_for_child(connection: socket.socket, hold: object) -> None:
    with connection:
        while not _is_over(connection, None):
            pass
    _core.end_hold(hold)


def _before() -> None:
    _fork_lock.acquire()
    _core.begin_fork()
    _sockets[:] = socket.socketpair()


def _after_in_parent() -> None:
    try:
        if _sockets and _core.has_pins():
            _sockets.pop().close()
            is_over = False
            try:
                is_over = _is_over(_sockets[0], _WAIT_SECONDS)
            finally:
                if not is_over:
                    hold = functools.partial(_hold_for_child, _sockets.pop(), _core.hold_pins())
                    _threads.start_daemon(hold, "objd pins of a child")
    finally:
        _core.end_fork()
        while _sockets:
            _sockets.pop().close()
        _fork_lock.release()


def _after_in_child() -> None:
    global _fork_lock
    _fork_lock = threading.RLock()
    for owner in list(_registered):
        owner._after_fork()
    has_own_pins = _core.inherit_pins()
    if not _sockets:
        return
    _sockets.pop(0).close()
    with _sockets.pop() as connection:
        try:
            connection.send(_INHERITED if has_own_pins else b"-", socket.MSG_NOSIGNAL)
        except OSError:
            return  # the parent has no pins, or has ended
        if not has_own_pins:
            connection.detach()  # it stays open for the life of this process


os.register_at_fork(before=_before, after_in_parent=_after_in_parent,
                    after_in_child=_after_in_child)
