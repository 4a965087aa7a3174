# SPDX-License-Identifier: Apache-2.0
"""The storage backend for SGLang's hierarchical cache."""
import collections
import itertools
import logging
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from sglang.srt.mem_cache import hicache_storage

from objd import _naming
from objd.kv import _sglang_release as release
from objd.kv._prefix_cache import PrefixCache, leading_hits
from objd.kv._sglang_names import KV, Names
from objd.kv._sglang_pools import Pages, try_pool
from objd.kv._sglang_prefixes import usable_lengths
from objd.kv._sglang_release import refusal
from objd.kv._sglang_weights import Weights
from objd.kv._transfers import InPlace

_CACHE_OPTIONS = ("store", "socket", "timeout", "lookup_timeout")
_OPTIONS = (*_CACHE_OPTIONS, "namespace", "weights")
_READ, _WRITE = "prefetch", "backup"  # as SGLang's metrics call them
_SAMPLES_MAX = 4096  # SGLang collects them only if its metrics are on

_Waiter = Callable[[], list[bool]]
_Move = tuple[str, Sequence[str], Any]  # a pool's name, the keys, and the slots of their tokens

_log = logging.getLogger("objd")


class SGLangStorage(hicache_storage.HiCacheStorage):
    """Stores each page as one object. The extra configuration has the options of PrefixCache.

    A set-up that cannot work raises ValueError when the backend is made or a pool is registered.
    Every later failure is a miss.
    """

    rank_keyed_mha_drafts = True  # each tensor rank of an MLA model then writes its draft's heads

    def __init__(self, storage_config: Any, _: object = None) -> None:
        release.check()
        extra = storage_config.extra_config or {}
        if typo := _naming.misspelling(extra, _OPTIONS):
            raise refusal(f"it has {typo}. Correct the extra configuration")
        self._weights = Weights(extra.get("weights"))
        self._names = Names(storage_config, self._weights, extra.get("namespace"))
        self._passes_flat_pages = not extra.get("interface_v1")
        # The pages and the GiB/s of each batch.
        self._samples = {kind: collections.deque[tuple[int, float]](maxlen=_SAMPLES_MAX)
                         for kind in (_READ, _WRITE)}
        self._pages: dict[str, Pages] = {}
        self._prefixes: dict[str, str] = {}
        self._registered: set[int] = set()
        try:
            self._cache = PrefixCache(self._names.namespace, **{
                name: extra[name] for name in _CACHE_OPTIONS if name in extra})
        except (TypeError, ValueError) as error:
            raise refusal(f"{error}. Correct the extra configuration") from None

    def register_mem_pool_host(self, mem_pool_host: Any) -> None:
        self.mem_pool_host = mem_pool_host
        self.register_mem_host_pool_v2(mem_pool_host, KV)

    def register_mem_host_pool_v2(self, host_pool: Any, host_pool_name: str) -> None:
        name = getattr(host_pool_name, "value", host_pool_name)  # it may be a member of PoolName
        is_flat = name == KV and self._passes_flat_pages
        self._pages[name], shape = try_pool(name, host_pool, is_flat)
        self._prefixes[name] = self._names.prefix(name, host_pool, [shape, is_flat])
        # A frozen daemon keeps a read into registered memory from ending, and under this policy a
        # request waits for that end.
        if release.option("memory", "hicache_storage_prefetch_policy") == "wait_complete":
            return
        allocator = getattr(host_pool, "allocator", None)  # it has files with "allocator": "shm"
        for file, memory in zip(getattr(allocator, "fds", ()), getattr(allocator, "mms", ())):
            try:
                if file not in self._registered:
                    self._registered.add(file)
                    self._cache.register(file, memory)
            except Exception as error:
                _log.warning("reads into SGLang's pool take a copy: %s", str(error))

    def batch_exists(self, keys: Sequence[str], extra_info: object = None) -> int:
        return leading_hits(self._look_up([KV], keys, extra_info)[KV])

    def batch_get_v1(self, keys: Sequence[str], host_indices: Any,
                     extra_info: object = None) -> list[bool]:
        return self._move(_READ, [(KV, keys, host_indices)], extra_info)[KV]

    def batch_set_v1(self, keys: Sequence[str], host_indices: Any,
                     extra_info: object = None) -> list[bool]:
        return self._move(_WRITE, [(KV, keys, host_indices)], extra_info)[KV]

    def batch_exists_v2(self, keys: Sequence[str], pool_transfers: Sequence[Any] | None = None,
                        extra_info: object = None) -> Any:
        """Finds every prefix that all pools can restore, so that the ranks can agree on one."""
        transfers = pool_transfers or ()
        hits = self._look_up([KV, *(each.name for each in transfers)], keys, extra_info)
        count = leading_hits(hits[KV])
        common, longest = set(range(1, count + 1)), {KV: count}
        for each in transfers:
            lengths = usable_lengths(each, hits[each.name][:count])
            common.intersection_update(lengths)
            longest[each.name] = min(max(lengths, default=0), longest.get(each.name, count))
        length = max(common, default=0)
        result = hicache_storage.PoolTransferResult(
            length, {name: pages for name, pages in longest.items() if pages})
        result.restorable_prefix_pages = sorted(common)
        return result

    def batch_get_v2(self, transfers: Sequence[Any],
                     extra_info: object = None) -> dict[str, list[bool]]:
        return self._move(_READ, [(each.name, each.keys or (), each.host_indices)
                                  for each in transfers], extra_info)

    def batch_set_v2(self, transfers: Sequence[Any],
                     extra_info: object = None) -> dict[str, list[bool]]:
        return self._move(_WRITE, [(each.name, each.keys or (), each.host_indices)
                                   for each in transfers], extra_info)

    # Without "interface_v1", SGLang passes flat copies of its pages to the next five methods.
    def exists(self, key: str) -> bool:
        return self.batch_exists([key]) == 1

    def get(self, key: str, target_location: Any = None, target_sizes: object = None) -> Any:
        return self.batch_get([key], [target_location])[0]

    def set(self, key: str, value: Any = None, target_location: object = None,
            target_sizes: object = None) -> bool:
        return self.batch_set([key], [value])

    def batch_get(self, keys: Sequence[str], target_locations: Sequence[Any] | None = None,
                  target_sizes: object = None) -> list[Any]:
        pages = () if target_locations is None else target_locations
        hits = self._start(_READ, KV, keys, pages)()
        return [pages[index] if hit else None for index, hit in enumerate(hits)]

    def batch_set(self, keys: Sequence[str], values: Sequence[Any] | None = None,
                  target_locations: object = None, target_sizes: object = None) -> bool:
        return all(self._start(_WRITE, KV, keys, () if values is None else values)())

    def get_stats(self) -> Any:
        """Returns SGLang's StorageMetrics of the batches since the last call, and the totals."""
        stats = release.find("observability.metrics_collector", "StorageMetrics")()
        for kind, samples in self._samples.items():
            taken = [samples.popleft() for _ in range(len(samples))]
            setattr(stats, f"{kind}_pgs", [pages for pages, _ in taken])
            setattr(stats, f"{kind}_bandwidth", [rate for _, rate in taken])
        for name in ("hits", "misses", "bytes_read", "bytes_written", "errors"):
            setattr(stats, name, getattr(self._cache, name))
        return stats

    def clear(self) -> bool:
        """Deletes the pages of this model, of all ranks and weights."""
        return self._cache.clear()

    def close(self) -> None:
        self._cache.close()

    def _serves(self, pool: str) -> bool:
        return pool in self._prefixes and not self._weights.have_changed()

    def _keys(self, pool: str, keys: Sequence[str]) -> list[str]:
        return [f"{self._prefixes[pool]}{key}" for key in keys]

    def _touch_prefix(self, pools: Iterable[str], extra_info: object) -> None:
        """The pages of a call are useless without those before, which SGLang serves by itself."""
        if keys := getattr(extra_info, "prefix_keys", None):
            prefixes = [self._prefixes[pool] for pool in dict.fromkeys(pools) if self._serves(pool)]
            self._cache.touch(f"{prefix}{key}" for key, prefix in itertools.product(keys, prefixes))

    def _look_up(self, pools: list[str], keys: Sequence[str],
                 extra_info: object) -> dict[str, list[bool]]:
        lookups = {pool: self._cache.exists(self._keys(pool, keys))
                   for pool in dict.fromkeys(pools) if self._serves(pool)}
        hits = {pool: lookups[pool].result() if pool in lookups else [False] * len(keys)
                for pool in pools}
        self._touch_prefix(pools, extra_info)
        return hits

    def _move(self, kind: str, moves: list[_Move], extra_info: object) -> dict[str, list[bool]]:
        pools = [pool for pool, _, _ in moves]
        if kind == _WRITE:
            self._touch_prefix(pools, extra_info)  # or this write might evict it
        elif self._registered and self._cache.check() is not None:
            # Nothing can end a read into registered memory while the daemon is frozen.
            return {pool: [False] * len(keys) for pool, keys, _ in moves}
        results: dict[str, list[bool]] = {}
        for pool, wait in zip(pools, [self._start_move(kind, *move) for move in moves]):
            # SGLang takes one list for each pool, which must not hide an earlier transfer's miss.
            is_whole = all(results.get(pool, ()))
            results[pool] = [is_whole and is_hit for is_hit in wait()]
        self._touch_prefix(pools, extra_info)  # so that objd evicts it after these pages
        return results

    def _start_move(self, kind: str, pool: str, keys: Sequence[str], slots: Any) -> _Waiter:
        if pool not in self._pages:
            return lambda: [False] * len(keys)
        pages = self._pages[pool]
        if kind == _WRITE:
            return self._start(kind, pool, keys, InPlace(pages.sources(len(keys), slots)))
        copies: list[Any] = []
        wait = self._start(kind, pool, keys, pages.targets(len(keys), slots, copies))
        return lambda: pages.settle(wait(), slots, copies)

    def _start(self, kind: str, pool: str, keys: Sequence[str], pages: Iterable[Any]) -> _Waiter:
        """Starts a read or a write, and returns the function that waits for it."""
        if not self._serves(pool):
            return lambda: [False] * len(keys)
        cache, began = self._cache, time.perf_counter()
        hits = (cache.read if kind == _READ else cache.write)(self._keys(pool, keys), pages)

        def wait() -> list[bool]:
            if count := sum(results := hits.result()):
                rate = hits.size / (1 << 30) / (time.perf_counter() - began)
                self._samples[kind].append((count, rate))
            return results

        return wait
