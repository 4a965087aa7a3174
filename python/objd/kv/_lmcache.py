# SPDX-License-Identifier: Apache-2.0
"""The plug-in for LMCache's L2 adapter `native_plugin`, which has no base class."""
import functools
import itertools
import os
import threading
from collections.abc import Sequence
from typing import Any

from objd.kv._prefix_cache import Hits, PrefixCache

# The id, whether all went well, why not, and a result for each key.
Completion = tuple[int, bool, str, list[bool]]


class LMCacheConnector:
    """LMCache passes its `adapter_params`, which are the arguments of PrefixCache."""

    def __init__(self, namespace: str = "lmcache", **options: Any) -> None:
        self._cache = PrefixCache(namespace, **options)  # LMCache's keys name model and rank
        self._ids = itertools.count(1)
        self._lock = threading.Lock()
        self._completions: list[Completion] = []
        # The pipe holds one byte while there are completions.
        self._pipe = list(os.pipe())

    def event_fd(self) -> int:
        """Returns a descriptor that is readable while there are completions."""
        return self._pipe[0]

    def submit_batch_exists(self, keys: Sequence[str]) -> int:
        return self._track(self._cache.exists(keys), "")

    def submit_batch_get(self, keys: Sequence[str], views: Sequence[memoryview]) -> int:
        # Early versions of LMCache take all keys of a get that is `ok` for loaded.
        return self._track(self._cache.read(keys, views), "read")

    def submit_batch_set(self, keys: Sequence[str], views: Sequence[memoryview]) -> int:
        return self._track(self._cache.write(keys, views), "store")

    def submit_batch_delete(self, keys: Sequence[str]) -> int:
        return self._track(self._cache.delete(keys), "delete")

    def drain_completions(self) -> list[Completion]:
        with self._lock:
            completions, self._completions = self._completions, []
            if completions and self._pipe:
                os.read(self._pipe[0], 1)  # LMCache only polls it
        return completions

    def close(self) -> None:
        """Returns when no call uses LMCache's memory."""
        self._cache.close()
        with self._lock:
            while self._pipe:
                os.close(self._pipe.pop())

    def _track(self, hits: Hits, verb: str) -> int:
        """Returns the id of a call. With an empty `verb`, a miss does not count as a failure."""
        number = next(self._ids)
        hits.add_done_callback(functools.partial(self._complete, number, verb))
        return number

    def _complete(self, number: int, verb: str, hits: Hits) -> None:
        results = hits.result()
        misses = results.count(False) if verb else 0
        error = f"objd did not {verb} {misses} of {len(results)} chunks" if misses else ""
        with self._lock:
            self._completions.append((number, not misses, error, results))
            if len(self._completions) == 1 and self._pipe:
                os.write(self._pipe[1], b"+")
