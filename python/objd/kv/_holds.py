# SPDX-License-Identifier: Apache-2.0
"""The pages that a prefix cache has promised. They are pinned, so reading them needs no daemon."""
import dataclasses
import threading
from collections.abc import Sequence

from objd._core import Pin


@dataclasses.dataclass(slots=True)
class _Page:
    size: int
    users: int = 0
    pin: Pin | None = None  # None while it is fetched


class Holds:
    """Holds that share a page count its bytes once. Threads may share it."""

    def __init__(self) -> None:
        self.size = 0
        self._lock = threading.Lock()
        self._pages: dict[str, _Page] = {}
        self._names: dict[object, list[str]] = {}

    def open(self, hold: object) -> None:
        self._names[hold] = []

    def reserve(self, hold: object, sizes: Sequence[tuple[str, int]], size_max: int) -> int:
        """Returns how many of the leading pages fit."""
        with self._lock:
            if (names := self._names.get(hold)) is None:
                return 0
            for name, size in sizes:
                if name not in self._pages:
                    if self.size + size > size_max:
                        break
                    self._pages[name] = _Page(size)
                    self.size += size
                self._pages[name].users += 1
                names.append(name)
            return len(names)

    def settle(self, hold: object, fetched: Sequence[Pin]) -> int:
        """Keeps the leading pages that have arrived, and returns their number."""
        with self._lock:
            names = self._names.get(hold, [])
            self._shorten(names, len(fetched))
            for name, pin in zip(names, fetched):
                if self._pages[name].pin is None:
                    self._pages[name].pin = pin
            return len(names)

    def release(self, hold: object) -> None:
        with self._lock:
            self._shorten(self._names.pop(hold, []), 0)

    def release_all(self) -> None:
        for hold in list(self._names):
            self.release(hold)

    def find(self, names: Sequence[str]) -> dict[int, Pin]:
        """Returns the held pages by their index. They stay pinned with the result."""
        return {index: page.pin for index, page in enumerate(map(self._pages.get, names))
                if page is not None and page.pin is not None}

    def _shorten(self, names: list[str], count: int) -> None:
        while len(names) > count:
            page = self._pages[name := names.pop()]
            page.users -= 1
            if page.users == 0:
                self.size -= self._pages.pop(name).size
