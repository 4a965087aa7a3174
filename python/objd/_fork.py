# SPDX-License-Identifier: Apache-2.0
"""Keeps stores and views valid across os.fork().

A child inherits views but not their pins, which belong to the parent's session. So the child pins
the objects again, and the parent holds each pin until the child no longer needs it. For an object
that cannot be pinned again, such as a deleted one, that is when the child drops the view.

The child reports over a socket how many pins it inherited, then the index of each one that it no
longer needs. A thread of the parent reads the reports. The socket's end releases the rest.
"""
import os
import socket
import struct
import threading
import weakref
from typing import Protocol, cast

from objd import _core, _errors

_NUMBER = struct.Struct("=I")


class _ForkAware(Protocol):
    def _after_fork(self) -> None:
        """Gives up, in the child, what belongs to the parent."""


_registered: "weakref.WeakSet[_ForkAware]" = weakref.WeakSet()
_held_for_children: dict[socket.socket, dict[int, _core.Pin]] = {}
_fork_lock = threading.RLock()  # held during a fork; guards _sockets
_sockets: list[socket.socket] = []  # the parent's end and the child's


def register(owner: _ForkAware) -> None:
    _registered.add(owner)


class _Reporter:
    """The child's end. Grandchildren keep it open but do not report: the child holds their pins."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._pid = os.getpid()

    def send(self, *numbers: int) -> None:
        try:
            if os.getpid() == self._pid:
                self._connection.sendall(b"".join(map(_NUMBER.pack, numbers)), socket.MSG_NOSIGNAL)
        except OSError:
            pass  # the parent has ended

    def __del__(self) -> None:
        self._connection.close()


class _Inherited:
    """Lives as long as an inherited pin, and reports its end."""

    def __init__(self, reporter: _Reporter, index: int) -> None:
        self._reporter = reporter
        self._index = index

    def __del__(self) -> None:
        self._reporter.send(self._index)


def _hold_for_child(connection: socket.socket, pins: dict[int, _core.Pin]) -> None:
    inherited = None
    unread = b""
    while received := connection.recv(65536):
        unread += received
        whole = len(unread) - len(unread) % _NUMBER.size
        for (number,) in _NUMBER.iter_unpack(unread[:whole]):
            if inherited is not None:
                pins.pop(number, None)
                continue
            inherited = number
            # Other threads of the parent made these just after the fork.
            for index in range(inherited, len(pins)):
                del pins[index]
        unread = unread[whole:]
    pins.clear()
    del _held_for_children[connection]
    connection.close()


def _pin_again(pins: list[_core.Pin], reporter: _Reporter) -> None:
    clients: dict[bytes | None, _core.Client] = {}
    own: dict[tuple[bytes | None, int], _core.Pin | None] = {}
    needless = []
    reporter.send(len(pins))
    for index, pin in enumerate(pins):
        if pin.socket not in clients:
            clients[pin.socket] = _core.Client(pin.socket, True)
        place = pin.socket, pin.placement
        if place not in own:
            own[place] = _same_pin(clients[pin.socket], pin)
        pin.attach(own[place] or _Inherited(reporter, index))
        if own[place]:
            needless.append(index)
    reporter.send(*needless)


def _same_pin(client: _core.Client, inherited: _core.Pin) -> _core.Pin | None:
    try:
        pin = cast(_core.Pin, client.get_buffer(inherited.id, 0).obj)
    except _errors.NotFoundError:
        return None
    except _errors.Error:
        client._close()  # so that the other pins of a daemon that is silent or gone fail at once
        return None
    return pin if pin.placement == inherited.placement else None


def _before() -> None:
    _fork_lock.acquire()
    _sockets[:] = socket.socketpair()
    for end in _sockets:
        end.setblocking(True)  # whatever socket.setdefaulttimeout() says
    _core.record_pins()


def _after_in_parent() -> None:
    try:
        pins = dict(enumerate(_core.take_recorded_pins()))
        if pins:
            connection = _sockets.pop(0)
            _held_for_children[connection] = pins
            threading.Thread(target=_hold_for_child, args=(connection, pins),
                             name="objd pins of a child", daemon=True).start()
    finally:
        while _sockets:
            _sockets.pop().close()
        _fork_lock.release()


def _after_in_child() -> None:
    global _fork_lock
    _fork_lock = threading.RLock()
    for owner in list(_registered):
        owner._after_fork()
    pins = _core.take_recorded_pins()
    if pins:
        _pin_again(pins, _Reporter(_sockets.pop()))
    while _sockets:
        _sockets.pop().close()
    while _held_for_children:  # the parent's other children
        connection, held = _held_for_children.popitem()
        connection.close()
        held.clear()


os.register_at_fork(before=_before, after_in_parent=_after_in_parent,
                    after_in_child=_after_in_child)
