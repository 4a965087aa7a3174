# SPDX-License-Identifier: Apache-2.0
"""The arguments of the adapters. Each takes a store, the path of a socket, or nothing."""
import difflib
import logging
import os
from collections.abc import Iterable, Sequence
from types import EllipsisType

from objd._store import Store, socket_path

StoreLike = Store | str | os.PathLike[str] | None
Name = str | os.PathLike[str] | EllipsisType

_log = logging.getLogger("objd")


def as_store(store: StoreLike, socket: StoreLike = None) -> Store:
    """Returns the store, or one that connects when it is first used. `socket` is a synonym."""
    if store is not None and socket is not None:
        raise TypeError("store and socket both name the daemon: pass one of them")
    store = socket if store is None else store
    if isinstance(store, Store):
        return store
    if not isinstance(store, (str, bytes, os.PathLike, type(None))):
        raise TypeError("store is an objd.Store, the path of a socket or None, not "
                        f"{type(store).__name__}")
    return Store(socket_path(store))


def store_and_name(store: StoreLike, name: Name, of_what: str) -> tuple[Store, str]:
    """Takes a lone argument for the name. Raises ConnectionError now if there is no daemon."""
    if name is ... and isinstance(store, (str, os.PathLike)):
        name, store = store, None
    text = os.fspath(name) if isinstance(name, os.PathLike) else name
    if not isinstance(text, str) or not text:
        raise ValueError(f"the name of {of_what} is a str or a path that is not empty, not "
                         f"{None if name is ... else name!r}")
    found = as_store(store)
    if found is not store:
        found._contains(text)
    return found, text


def warn_of_ignored(given: Iterable[str], own: Sequence[str], advice: str) -> None:
    """Warns of each name that resembles an option of objd. The others belong to the host."""
    for name in given:
        for meant in difflib.get_close_matches(name, own, 1, 0.8):
            _log.warning("the option %r is ignored; if it means %r, %s", name, meant, advice)
