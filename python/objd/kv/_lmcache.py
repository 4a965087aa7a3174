# SPDX-License-Identifier: Apache-2.0
"""The native client of LMCache's L2 adapters. It has no base class, and imports no LMCache."""
import functools
import itertools
import os
import threading
from collections.abc import Callable, Sequence
from typing import Any

from objd.kv._lmcache_weights import Models
from objd.kv._prefix_cache import Hits, PrefixCache

# The id, whether all went well, why not, and a result for each key.
Completion = tuple[int, bool, str, list[bool]]


def open_cache(namespace: str = "lmcache", **options: Any) -> PrefixCache:
    """Takes LMCache's `adapter_params`. LMCache's keys name the model and the rank."""
    try:
        return PrefixCache(namespace, **options)
    except (TypeError, ValueError) as error:
        raise type(error)(f"objd cannot be an L2 adapter of LMCache: {error}. Correct "
                          '"adapter_params", which are the arguments of PrefixCache') from None


class NativeClient:
    """Runs LMCache's batches on a prefix cache, which it closes at its end."""

    def __init__(self, cache: PrefixCache) -> None:
        self._cache = cache
        self._models = Models()
        self._ids = itertools.count(1)
        self._lock = threading.Lock()
        self._completions: list[Completion] = []
        # The pipe holds one byte while there are completions.
        self._pipe = list(os.pipe())

    def event_fd(self) -> int:
        """Returns a descriptor that is readable while there are completions."""
        return self._pipe[0]

    def submit_batch_exists(self, keys: Sequence[str]) -> int:
        return self._submit("", self._cache.exists, keys)

    def submit_batch_get(self, keys: Sequence[str], views: Sequence[memoryview]) -> int:
        # Early versions of LMCache take all keys of a get that is `ok` for loaded.
        return self._submit("read", self._cache.read, keys, views)

    def submit_batch_set(self, keys: Sequence[str], views: Sequence[memoryview]) -> int:
        return self._submit("store", self._cache.write, keys, views)

    def submit_batch_delete(self, keys: Sequence[str]) -> int:
        return self._submit("delete", self._cache.delete, keys)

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

    def _names(self, keys: Sequence[str]) -> list[str] | None:
        """Returns None if the weights of a key are in doubt. A key begins with "MODEL@"."""
        models = [key.partition("@")[0] if "@" in key else "" for key in keys]
        prefixes = {model: self._models.prefix(model) if model else "" for model in set(models)}
        if None in prefixes.values():
            return None
        return [f"{prefixes[model]}{key}" for model, key in zip(models, keys)]

    def _submit(self, verb: str, call: Callable[..., Hits], keys: Sequence[str],
                *views: Sequence[memoryview]) -> int:
        """Returns the id of a call. With an empty `verb`, a miss does not count as a failure."""
        number = next(self._ids)
        if (names := self._names(keys)) is None:
            (hits := Hits()).set_result([False] * len(keys))
        else:
            hits = call(names, *views)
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
