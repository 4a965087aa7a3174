# SPDX-License-Identifier: Apache-2.0
"""The ways to reach the pages of SGLang's host pools.

An exception would end a thread of SGLang. The code that asks a pool for pages therefore runs in
generators, so that the prefix cache catches its exceptions.
"""
import logging
from collections.abc import Iterable, Iterator
from typing import Any

import torch

from objd._core import Borrowed
from objd.kv import _sglang_release as release
from objd.kv._sglang_release import refusal

_log = logging.getLogger("objd")


def _flatten(items: Iterable[Any]) -> Iterator[int]:
    for item in items:
        yield from _flatten(item) if isinstance(item, (list, tuple)) else [int(item)]


def _check_count(pool: Any, count: int, slots: Any) -> None:
    if len(slots) != count * pool.page_size:
        raise ValueError(f"{len(slots)} tokens are not {count} pages of {type(pool).__name__}")


class AddressedPages:
    """The pool tells the addresses of a page's parts, and objd reads and writes them in place."""

    def __init__(self, pool: Any) -> None:
        self._pool = pool

    def measure(self) -> object:
        """Returns the shape in which a page is stored. Raises if the pool tells no addresses."""
        return ["parts", [size for _, size in self._places(torch.arange(self._pool.page_size))]]

    def sources(self, count: int, slots: Any) -> Iterator[list[Borrowed]]:
        if count == 0:
            return
        _check_count(self._pool, count, slots)
        places = self._places(slots)
        step, rest = divmod(len(places), count)
        if rest:
            raise ValueError(f"{len(places)} buffers are not {count} pages of "
                             f"{type(self._pool).__name__}")
        for number in range(count):
            yield [Borrowed(address, size, self._pool)
                   for address, size in places[number * step:(number + 1) * step] if size]

    def targets(self, count: int, slots: Any, copies: list[Any]) -> Iterator[list[Borrowed]]:
        return self.sources(count, slots)

    def settle(self, hits: list[bool], slots: Any, copies: list[Any]) -> list[bool]:
        return hits

    def _places(self, slots: Any) -> list[tuple[int, int]]:
        # A pool without memory has empty pages, which tell that the other pools have theirs.
        addresses, sizes = self._pool.get_page_buffer_meta(slots) or ((), ())
        return list(zip(_flatten(addresses), _flatten(sizes), strict=True))


class FlatPages:
    """The pool copies each page to or from one flat tensor."""

    def __init__(self, pool: Any) -> None:
        self._pool = pool
        self._size, self._dtype = 0, torch.uint8

    def measure(self) -> object:
        """Returns the shape in which a page is stored. Raises if the pool has no flat pages."""
        page = self._pool.get_data_page(0)
        self._size, self._dtype = page.numel(), page.dtype
        return ["flat", self._size]

    def sources(self, count: int, slots: Any) -> Iterator[Any]:
        if count:
            _check_count(self._pool, count, slots)
            yield from map(self._pool.get_data_page, self._firsts(slots))

    def targets(self, count: int, slots: Any, copies: list[Any]) -> Iterator[Any]:
        """Also appends them to `copies`. The pool's own empty pages are pinned, which is slow."""
        if count:
            _check_count(self._pool, count, slots)
            copies += (torch.empty(self._size, dtype=self._dtype, device="cpu")
                       for _ in range(count))
            yield from copies

    def settle(self, hits: list[bool], slots: Any, copies: list[Any]) -> list[bool]:
        """Moves the copies that have arrived into the pool, and returns which pages are there."""
        try:
            for first, page, is_hit in zip(self._firsts(slots) if any(hits) else (), copies, hits):
                if is_hit:
                    self._pool.set_from_flat_data_page(first, page)
        except Exception as error:
            _log.warning("SGLang's pool refuses a page, which counts as a miss: %s", str(error))
            return [False] * len(hits)
        return hits

    def _firsts(self, slots: Any) -> list[int]:
        return [int(first) for first in slots[::self._pool.page_size]]


Pages = AddressedPages | FlatPages


def try_pool(name: str, pool: Any, needs_flat: bool) -> tuple[Pages, object]:
    """Returns the fastest way that works for the pool, and the shape of its stored pages.

    With `needs_flat`, SGLang itself will ask the pool for flat pages. Raises ValueError if no way
    works.
    """
    ways: list[Pages] = [FlatPages(pool)] if needs_flat else [AddressedPages(pool), FlatPages(pool)]
    # Such a pool has no page until SGLang allocates one, and then serves both ways.
    if release.read(pool, "stores_page_envelope"):
        return AddressedPages(pool), ["envelope", release.read(pool, "item_bytes")]
    failures = []
    for way in ways:
        try:
            return way, way.measure()
        except Exception as error:
            failures.append(f"{type(error).__name__}: {error}")
    remedy = ('Add "interface_v1": 1 to the extra configuration' if needs_flat else
              "Try --hicache-mem-layout page_first, or serve this model without a storage backend")
    raise refusal(f"its pool {name!r}, a {type(pool).__name__} in the layout {pool.layout}, gives "
                  f"no access to its pages ({'; '.join(failures)}). {remedy}")
