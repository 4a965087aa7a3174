# SPDX-License-Identifier: Apache-2.0
"""The storage backend for SGLang's hierarchical cache.

An exception would end a thread of SGLang. The code that asks SGLang's objects for pages therefore
runs in generators, so that the prefix cache catches its exceptions.
"""
import collections
import contextlib
import importlib
import logging
import re
import time
import types
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from sglang.srt.mem_cache import hicache_storage

from objd import _naming
from objd._core import Borrowed
from objd.kv._prefix_cache import PrefixCache, leading_hits

_KV = "kv"  # SGLang's name of the pool that every model has
# In a model with MLA, SGLang lets only the first tensor rank write these pools. Each rank writes
# its own shard of "mamba". An unknown pool counts as sharded, since that can only cost hits.
_REPLICATED = re.compile(r"kv|swa|indexer|draft\w*|deepseek_v4\w*")
_OPTIONS = ("store", "socket", "timeout", "lookup_timeout")
_METRICS_MODULES = ("sglang.srt.observability.metrics_collector", "sglang.srt.metrics.collector")
_READ, _WRITE = "prefetch", "backup"  # as SGLang's metrics call them
_SAMPLES_MAX = 4096  # SGLang collects them only if its metrics are on

_Waiter = Callable[[], list[bool]]

_log = logging.getLogger("objd")


class SGLangStorage(hicache_storage.HiCacheStorage):
    """Stores each page as one object. The extra configuration has the options of PrefixCache."""

    def __init__(self, storage_config: Any, _: object = None) -> None:
        config, extra = storage_config, storage_config.extra_config or {}
        self._cache = PrefixCache(f"sglang:{extra.get('namespace') or config.model_name}",
                                  **{name: extra[name] for name in _OPTIONS if name in extra})
        _naming.warn_of_ignored(extra.keys() - {*_OPTIONS, "namespace"}, (*_OPTIONS, "namespace"),
                                "correct the extra configuration")
        self._is_mla = config.is_mla_model
        self._tensor_rank = f"tp{config.tp_rank}of{config.tp_size}"
        context = f"cp{getattr(config, 'attn_cp_rank', 0)}of{getattr(config, 'attn_cp_size', 1)}"
        order = "parts" if extra.get("interface_v1") else "flat"  # of the bytes in a page
        self._other_ranks = f"pp{config.pp_rank}of{config.pp_size}-{context}-{order}"
        # The pages and the GiB/s of each batch.
        self._samples = {kind: collections.deque[tuple[int, float]](maxlen=_SAMPLES_MAX)
                         for kind in (_READ, _WRITE)}
        self._pools: dict[str, Any] = {}
        self._prefixes: dict[str, str] = {}
        self._registered: set[int] = set()

    def register_mem_pool_host(self, mem_pool_host: Any) -> None:
        self.mem_pool_host = mem_pool_host
        self.register_mem_host_pool_v2(mem_pool_host, _KV)

    def register_mem_host_pool_v2(self, host_pool: Any, host_pool_name: str) -> None:
        # The host's dtype is uint8 for every kind of FP8.
        dtype = getattr(getattr(host_pool, "device_pool", None), "dtype", None)
        traits = [getattr(host_pool, name, "") for name in ("layout", "page_size", "dtype")]
        self._prefixes[host_pool_name] = "-".join(
            map(str, [self._rank(host_pool_name), host_pool_name, *traits, dtype])
        ).replace("torch.", "")
        self._pools[host_pool_name] = host_pool
        allocator = getattr(host_pool, "allocator", None)  # it has files with "allocator": "shm"
        for file, memory in zip(getattr(allocator, "fds", ()), getattr(allocator, "mms", ())):
            try:
                if file not in self._registered:
                    self._registered.add(file)
                    self._cache.register(file, memory)
            except Exception as error:
                _log.warning("reads into SGLang's pool take a copy: %s", str(error))

    def batch_exists(self, keys: Sequence[str], extra_info: object = None) -> int:
        return leading_hits(self._cache.exists(self._keys(_KV, keys)).result())

    def batch_get_v1(self, keys: Sequence[str], host_indices: Any,
                     extra_info: object = None) -> list[bool]:
        return self._move(_READ, _KV, keys, host_indices)()

    def batch_set_v1(self, keys: Sequence[str], host_indices: Any,
                     extra_info: object = None) -> list[bool]:
        return self._move(_WRITE, _KV, keys, host_indices)()

    def batch_exists_v2(self, keys: Sequence[str], pool_transfers: Sequence[Any] | None = None,
                        extra_info: object = None) -> Any:
        """Finds the longest prefix for which each pool has all its pages, or its last ones."""
        tails = {_KV: len(keys)}
        for each in pool_transfers or ():
            is_tail = each.hit_policy == "trailing_pages"
            tails[each.name] = max(len(each.keys or ()), 1) if is_tail else len(keys)
        lookups = {name: self._cache.exists(self._keys(name, keys)) for name in tails}
        hits = {name: lookup.result() for name, lookup in lookups.items()}
        length = leading_hits(hits[_KV])
        while not all(all(hits[name][max(length - tails[name], 0):length]) for name in tails):
            length -= 1
        return hicache_storage.PoolTransferResult(length,
                                                  dict.fromkeys(tails if length else (), length))

    def batch_get_v2(self, transfers: Sequence[Any],
                     extra_info: object = None) -> dict[str, list[bool]]:
        return self._move_all(_READ, transfers)

    def batch_set_v2(self, transfers: Sequence[Any],
                     extra_info: object = None) -> dict[str, list[bool]]:
        return self._move_all(_WRITE, transfers)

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
        hits = self._start(_READ, self._keys(_KV, keys), pages)()
        return [pages[index] if hit else None for index, hit in enumerate(hits)]

    def batch_set(self, keys: Sequence[str], values: Sequence[Any] | None = None,
                  target_locations: object = None, target_sizes: object = None) -> bool:
        pages = () if values is None else values
        return all(self._start(_WRITE, self._keys(_KV, keys), pages)())

    def get_stats(self) -> Any:
        """Returns SGLang's StorageMetrics of the batches since the last call, and the totals."""
        stats: Any = types.SimpleNamespace()
        for module in _METRICS_MODULES:
            with contextlib.suppress(ImportError, AttributeError):
                stats = importlib.import_module(module).StorageMetrics()
                break
        for kind, samples in self._samples.items():
            taken = [samples.popleft() for _ in range(len(samples))]
            setattr(stats, f"{kind}_pgs", [pages for pages, _ in taken])
            setattr(stats, f"{kind}_bandwidth", [rate for _, rate in taken])
        for name in ("hits", "misses", "bytes_read", "bytes_written", "errors"):
            setattr(stats, name, getattr(self._cache, name))
        return stats

    def clear(self) -> bool:
        """Deletes the pages of this model, of all ranks."""
        return self._cache.clear()

    def close(self) -> None:
        self._cache.close()

    def _rank(self, pool: Any) -> str:
        is_shared = self._is_mla and _REPLICATED.fullmatch(str(getattr(pool, "value", pool)))
        return f"{'mla' if is_shared else self._tensor_rank}-{self._other_ranks}"

    def _keys(self, pool: str, keys: Sequence[str]) -> list[str]:
        """SGLang's keys are hashes of the tokens alone."""
        prefix = self._prefixes.get(pool, f"{self._rank(pool)}-{pool}")
        return [f"{prefix}/{key}" for key in keys]

    def _start(self, kind: str, keys: list[str], pages: Iterable[Any]) -> _Waiter:
        """Starts a read or a write, and returns the function that waits for it."""
        cache, began = self._cache, time.perf_counter()
        hits = (cache.read if kind == _READ else cache.write)(keys, pages)

        def wait() -> list[bool]:
            if count := sum(results := hits.result()):
                rate = hits.size / (1 << 30) / (time.perf_counter() - began)
                self._samples[kind].append((count, rate))
            return results

        return wait

    def _move(self, kind: str, pool: str, keys: Sequence[str], host_indices: Any) -> _Waiter:
        return self._start(kind, self._keys(pool, keys), self._pages(pool, len(keys), host_indices))

    def _move_all(self, kind: str, transfers: Sequence[Any]) -> dict[str, list[bool]]:
        moves = [(each.name, self._move(kind, each.name, each.keys or (), each.host_indices))
                 for each in transfers]
        return {name: wait() for name, wait in moves}

    def _pages(self, name: str, count: int, host_indices: Any) -> Iterator[list[Borrowed]]:
        if count == 0:
            return
        pool = self._pools[name]
        if len(host_indices) != count * pool.page_size:
            raise ValueError(f"{len(host_indices)} tokens are not {count} pages of the pool {name}")
        # A pool without memory has empty pages, which tell that the other pools have theirs.
        places = pool.get_page_buffer_meta(host_indices) or ((), ())
        parts = [Borrowed(address, size, pool) for address, size in zip(*places, strict=True)]
        step, rest = divmod(len(parts), count)
        if rest:
            raise ValueError(f"{len(parts)} buffers are not {count} pages of the pool {name}")
        yield from (parts[number * step:(number + 1) * step] for number in range(count))
