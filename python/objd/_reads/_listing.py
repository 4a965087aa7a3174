# SPDX-License-Identifier: Apache-2.0
"""Lists and deletes objects by name. Ctrl-C takes effect between two pages."""
import dataclasses
import logging
import operator
from collections.abc import AsyncIterator, Iterator

from objd._core import Client, Id, Pages, gap_text
from objd._errors import UnavailableError
from objd._moved import has_grown

_log = logging.getLogger("objd")


@has_grown
@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """An object, with the options of its put; or a common prefix of names.

    It has `id`, `name` (or None), `size` in bytes, `state` ("creating", "sealed" or "spilled") and
    `copies`, the number of nodes that have the object. A kept object without a copy has the state
    "lost", or "missing" while its node is silent. A common prefix has `is_prefix`, the state
    "prefix" and size 0. Bytes of a name that are not UTF-8 appear as surrogates, so every name
    works as a key.

    `==` ignores the `version` of the put and the `owner`, which is a user id or None. The options
    are `keep`, `cache`, `scope`, `replicas`, `durable` and `ttl`, which is the time that is left.
    `exclusive` is true of every object. `mode` is a file's type and permissions, as in `os.stat()`,
    or 0.
    """

    id: Id
    name: str | None
    size: int  # of the data, in bytes
    state: str  # "creating", "sealed", "spilled", "missing", "lost" or "prefix"
    copies: int  # nodes that have it; 1 unless the cluster was asked
    keep: bool
    cache: bool
    scope: str | None
    ttl: float | None  # the seconds that are left
    exclusive: bool
    replicas: int
    durable: bool = False
    version: int = dataclasses.field(default=0, compare=False)  # of its put
    is_prefix: bool = False
    owner: int | None = dataclasses.field(default=None, compare=False)  # a user id
    mode: int = dataclasses.field(default=0, compare=False)  # as in os.stat(); 0: none


class Listing:
    """One pass over a list. It belongs to one thread at a time."""

    def __init__(self, client: Client, prefix: str | None, cluster: bool, after: str | None,
                 delimiter: str | None, partial: bool) -> None:
        """A page that may lack objects raises, or with `partial` is logged."""
        if delimiter == "":
            raise ValueError("the delimiter is empty: pass None for a list without one")
        self._pages = Pages(client, "" if prefix is None and after is not None else prefix, after,
                            delimiter)
        self._prefix = prefix
        self._cluster = cluster
        self._partial = partial
        self._warns = True

    def take(self, limit: int | None) -> list[Entry]:
        """Returns the first `limit` entries, or all."""
        if limit is not None and operator.index(limit) < 0:
            raise ValueError(f"the limit is negative: {limit}")
        found: dict[Id, Entry] = {}  # a node may list an unnamed object twice
        while not self._pages.done and len(found) != limit:
            left = None if limit is None else limit - len(found)
            found.update((entry.id, entry) for entry in self._page(left))
        return sorted(found.values(), key=_position)[:limit]

    def entries(self) -> Iterator[Entry]:
        while not self._pages.done:
            yield from self._page()

    async def async_entries(self) -> AsyncIterator[Entry]:
        import asyncio  # slow to import, but the caller has already imported it

        while not self._pages.done:
            for entry in await asyncio.to_thread(self._page):
                yield entry

    def _page(self, limit: int | None = None) -> list[Entry]:
        page = self._pages.list_next(self._cluster, limit)
        if self._pages.gaps and not self._partial:
            raise UnavailableError(with_advice(gap_text(self._pages.gaps)), self._prefix)
        if self._pages.gaps and self._warns:
            self._warns = False
            _log.warning("the list of %r may be incomplete: %s", self._prefix or "",
                         gap_text(self._pages.gaps))
        return [Entry(*fields) for fields in page]


def is_gone(entry: Entry) -> bool:
    return entry.state in ("missing", "lost")


def with_advice(why: str) -> str:
    return f"{why}; the option `partial` takes what is there"


def _position(entry: Entry) -> tuple[bool, bytes]:
    """The directory's order: the bytes of the name. Unnamed objects follow, by id."""
    if entry.name is None:
        return True, bytes(entry.id)
    return False, entry.name.encode("utf-8", "surrogateescape")


def pages_to_delete(client: Client, prefix: str, force: bool) -> Pages:
    if not isinstance(prefix, str):
        raise TypeError(f"a prefix is a str, not {type(prefix).__name__}")
    if not prefix and not force:
        raise ValueError("an empty prefix deletes every named object: pass force=True for that")
    return Pages(client, prefix, None)


def delete_prefix(client: Client, prefix: str, force: bool, partial: bool) -> int:
    pages = pages_to_delete(client, prefix, force)
    deleted = 0
    while not pages.done:
        deleted += pages.delete_next()
    check_deleted(pages, prefix, partial)
    return deleted


def check_deleted(pages: Pages, prefix: str, partial: bool) -> None:
    if gaps := pages.gaps:
        if not partial:
            raise UnavailableError(with_advice(gap_text(gaps)), prefix)
        _log.warning("objects of %r may stay: %s", prefix, gap_text(gaps))
