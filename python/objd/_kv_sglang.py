# SPDX-License-Identifier: Apache-2.0
"""The storage backend for SGLang's hierarchical cache.

An exception would end a thread of SGLang. The code that asks SGLang's objects for pages therefore
runs in generators, so that the prefix cache catches its exceptions.
"""
import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from sglang.srt.mem_cache import hicache_storage

from objd._core import Borrowed
from objd._prefix_cache import Hits, PrefixCache, leading_hits

_KV = "kv"  # SGLang's name of the pool that every model has
_OPTIONS = ("socket", "timeout", "lookup_timeout")

_log = logging.getLogger("objd")


class SGLangStorage(hicache_storage.HiCacheStorage):
    """Stores each page as one object. The extra configuration has the options of PrefixCache."""

    def __init__(self, storage_config: Any, _: object = None) -> None:
        config, extra = storage_config, storage_config.extra_config or {}
        self._cache = PrefixCache(f"sglang:{extra.get('namespace') or config.model_name}",
                                  **{name: extra[name] for name in _OPTIONS if name in extra})
        # All ranks of an MLA model have the same pages, and only the first writes them.
        tensor = "mla" if config.is_mla_model else f"tp{config.tp_rank}of{config.tp_size}"
        context = f"cp{getattr(config, 'attn_cp_rank', 0)}of{getattr(config, 'attn_cp_size', 1)}"
        order = "parts" if extra.get("interface_v1") else "flat"  # of the bytes in a page
        self._rank = f"{tensor}-pp{config.pp_rank}of{config.pp_size}-{context}-{order}"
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
            map(str, [self._rank, host_pool_name, *traits, dtype])).replace("torch.", "")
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
        return self._move(self._cache.read, _KV, keys, host_indices).result()

    def batch_set_v1(self, keys: Sequence[str], host_indices: Any,
                     extra_info: object = None) -> list[bool]:
        return self._move(self._cache.write, _KV, keys, host_indices).result()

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
        return self._move_all(self._cache.read, transfers)

    def batch_set_v2(self, transfers: Sequence[Any],
                     extra_info: object = None) -> dict[str, list[bool]]:
        return self._move_all(self._cache.write, transfers)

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
        hits = self._cache.read(self._keys(_KV, keys), pages).result()
        return [pages[index] if hit else None for index, hit in enumerate(hits)]

    def batch_set(self, keys: Sequence[str], values: Sequence[Any] | None = None,
                  target_locations: object = None, target_sizes: object = None) -> bool:
        pages = () if values is None else values
        return all(self._cache.write(self._keys(_KV, keys), pages).result())

    def clear(self) -> bool:
        """Deletes the pages of this model, of all ranks."""
        return self._cache.clear()

    def close(self) -> None:
        self._cache.close()

    def _keys(self, pool: str, keys: Sequence[str]) -> list[str]:
        """SGLang's keys are hashes of the tokens alone."""
        prefix = self._prefixes.get(pool, f"{self._rank}-{pool}")
        return [f"{prefix}/{key}" for key in keys]

    def _move(self, call: Callable[[Iterable[str], Iterable[Any]], Hits], pool: str,
              keys: Sequence[str], host_indices: Any) -> Hits:
        return call(self._keys(pool, keys), self._pages(pool, len(keys), host_indices))

    def _move_all(self, call: Callable[[Iterable[str], Iterable[Any]], Hits],
                  transfers: Sequence[Any]) -> dict[str, list[bool]]:
        moves = [(each.name, self._move(call, each.name, each.keys or (), each.host_indices))
                 for each in transfers]
        return {name: hits.result() for name, hits in moves}

    def _pages(self, name: str, count: int, host_indices: Any) -> Iterator[list[Borrowed]]:
        if count == 0:
            return
        pool = self._pools[name]
        if len(host_indices) != count * pool.page_size:
            raise ValueError(f"{len(host_indices)} tokens are not {count} pages of the pool {name}")
        parts = [Borrowed(address, size, pool) for address, size
                 in zip(*pool.get_page_buffer_meta(host_indices), strict=True)]
        step = len(parts) // count
        yield from (parts[start:start + step] for start in range(0, len(parts), step))
