# SPDX-License-Identifier: Apache-2.0
"""Lists and deletes objects by name. Ctrl-C takes effect between two pages."""
import dataclasses
import operator

from objd._core import Client, Id, Pages


@dataclasses.dataclass(frozen=True, slots=True)
class Entry:
    """An object, with the options of its put."""

    id: Id
    name: str | None
    size: int  # of the data, in bytes
    state: str  # "creating", "sealed" or "spilled"
    copies: int  # nodes that have it; 1 unless the cluster was asked
    keep: bool
    cache: bool
    scope: str | None
    ttl: float | None  # the seconds that are left
    exclusive: bool
    replicas: int
    durable: bool = False


def list_entries(client: Client, prefix: str | None, cluster: bool, after: str | None,
                 limit: int | None) -> list[Entry]:
    if limit is not None and operator.index(limit) < 0:
        raise ValueError(f"the limit is negative: {limit}")
    pages = Pages(client, "" if prefix is None and after is not None else prefix, after)
    found: dict[Id, Entry] = {}  # a node lists an object twice if it spills it meanwhile
    while not pages.done and not (pages.ordered and limit is not None and len(found) >= limit):
        found.update((fields[0], Entry(*fields)) for fields in pages.list_next(cluster))
    return sorted(found.values(), key=_position)[:limit]


def _position(entry: Entry) -> tuple[bool, bytes]:
    """The directory's order: the bytes of the name. Unnamed objects follow, by id."""
    if entry.name is None:
        return True, bytes(entry.id)
    return False, entry.name.encode("utf-8", "surrogateescape")


def delete_prefix(client: Client, prefix: str, force: bool) -> int:
    if not isinstance(prefix, str):
        raise TypeError(f"a prefix is a str, not {type(prefix).__name__}")
    if not prefix and not force:
        raise ValueError("an empty prefix deletes every named object: pass force=True for that")
    pages = Pages(client, prefix, None)
    deleted = 0
    while not pages.done:
        deleted += pages.delete_next()
    return deleted
