# SPDX-License-Identifier: Apache-2.0
"""The arguments of the adapters. Each takes a store, the path of a socket, or nothing."""
import difflib
import os
from collections.abc import Callable, Iterable, Sequence
from types import EllipsisType
from typing import Any

from objd._store import Store, socket_path

StoreLike = Store | str | os.PathLike[str] | None
Name = str | os.PathLike[str] | EllipsisType

_TRUTHS = {**dict.fromkeys(("1", "true", "yes", "on"), True),
           **dict.fromkeys(("0", "false", "no", "off", ""), False)}
_Parser = tuple[Callable[[str], object], str]  # with the texts that it takes
_FLAG: _Parser = _TRUTHS.__getitem__, "yes, no, true, false, on, off, 1 or 0"
_COUNT: _Parser = int, "a whole number"
_PARSERS: dict[str, _Parser] = {
    "durable": _FLAG, "partial": _FLAG, "read_only": _FLAG, "replicas": _COUNT, "part_size": _COUNT,
    "grace": (float, "a number of seconds"),
    "timeout": (lambda text: None if text == "none" else float(text), "seconds, or none")}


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


def parsed(**options: Any) -> dict[str, Any]:
    """Converts the options of files that are text, as from the environment or an INI file."""
    for name, value in options.items():
        if isinstance(value, str):
            parse, texts = _PARSERS[name]
            try:
                options[name] = parse(value.strip().lower())
            except (KeyError, ValueError):
                raise ValueError(f"the option {name} is {value!r}: pass {texts}") from None
    return options


def misspelling(given: Iterable[str], own: Sequence[str]) -> str | None:
    """Describes a name that only resembles an option of objd. The others belong to the host."""
    for name in given:
        if name not in own and (meant := difflib.get_close_matches(name, own, 1, 0.8)):
            return f"no option {name!r}, but {meant[0]!r}"
    return None
