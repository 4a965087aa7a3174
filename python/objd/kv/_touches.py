# SPDX-License-Identifier: Apache-2.0
"""Tells objd of the uses of pages that an engine serves from its own cache."""
import concurrent.futures
import itertools
import threading
from collections.abc import Callable, Iterable
from typing import Any

_KEYS_MAX = 1 << 14  # a million tokens in pages of 64; a longer lookup would delay the requests'


class Touches:
    """Runs one lookup at a time, since each request repeats a prefix that may be long.

    The keys that arrive meanwhile share the next lookup. objd evicts the later keys of a lookup
    first, so the latest use leads it. Threads may share the object.
    """

    def __init__(self, look_up: Callable[[list[str]], concurrent.futures.Future[Any]]) -> None:
        self._look_up = look_up
        self._lock = threading.Lock()
        self._waiting: list[str] = []
        self._is_running = False

    def add(self, keys: Iterable[str]) -> None:
        latest = list(itertools.islice(keys, _KEYS_MAX))
        with self._lock:
            self._waiting = list(dict.fromkeys(latest + self._waiting))[:_KEYS_MAX]
            was_running, self._is_running = self._is_running, True
        if not was_running:
            self._run_next()

    def drop_waiting(self) -> None:
        with self._lock:
            self._waiting = []

    def _run_next(self, _: object = None) -> None:
        with self._lock:
            keys, self._waiting = self._waiting, []
            self._is_running = bool(keys)
        if keys:
            self._look_up(keys).add_done_callback(self._run_next)
