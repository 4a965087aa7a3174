# SPDX-License-Identifier: Apache-2.0
"""The class for LMCache's L2 adapter type `plugin`, which sees the layouts and uses of chunks."""
import hashlib
import threading
from collections.abc import Sequence
from typing import Any

import torch

from objd.kv._lmcache import NativeClient, open_cache
from objd.kv._prefix_cache import PrefixCache

try:
    from lmcache.v1.distributed.api import MemoryResidency, MemorySegment, MemoryTags
    from lmcache.v1.distributed.key_codec import encode_storage_key
    from lmcache.v1.distributed.l2_adapters import native_connector_l2_adapter
except ImportError as error:
    raise ImportError(f"objd's LMCacheAdapter does not fit the installed LMCache ({error}). "
                      "Install the release that objd's guide names") from error

_UNKNOWN = "unknown"  # no chunk is stored with this layout, since a store knows its own


def _digest(shapes: Sequence[Sequence[int]], dtypes: Sequence[Any]) -> str:
    layout = [([int(size) for size in shape], str(dtype)) for shape, dtype in zip(shapes, dtypes)]
    return hashlib.sha256(repr(layout).encode()).hexdigest()[:16]


def _group_of(key: Any) -> tuple[str, int, int]:
    """The chunks of one group have the same layout, until their engine starts anew."""
    return key.model_name, key.kv_rank, key.object_group_id


class _LayoutClient(NativeClient):
    """Puts each chunk's layout into its name. LMCache's locks and listeners keep their own keys."""

    def __init__(self, cache: PrefixCache) -> None:
        super().__init__(cache)
        self._thread = threading.local()

    def expect(self, layouts: list[str]) -> None:
        """Sets the layouts for the keys of this thread's next batch."""
        self._thread.layouts = layouts

    def touch(self, keys: Sequence[str]) -> None:
        self._cache.touch(self._names(keys) or ())

    def _names(self, keys: Sequence[str]) -> list[str] | None:
        layouts, self._thread.layouts = self._thread.layouts, None
        names = super()._names(keys)
        return names and [f"{layout}/{name}" for layout, name in zip(layouts, names, strict=True)]


class LMCacheAdapter(native_connector_l2_adapter.NativeConnectorL2Adapter):
    """LMCache passes its `adapter_params`, which are the arguments of PrefixCache."""

    def __init__(self, options: dict[str, Any] | None = None, l1_memory_desc: object = None,
                 **misplaced: object) -> None:
        if options is None:  # `native_plugin` passes them as keywords
            raise ValueError('objd\'s LMCacheAdapter needs "type": "plugin" in --l2-adapter')
        self._objd_cache = open_cache(**options)
        self._objd_client = _LayoutClient(self._objd_cache)
        self._objd_layouts: dict[tuple[str, int, int], str] = {}  # the latest of each group
        tags = MemoryTags(MemorySegment.STORAGE, MemoryResidency.REMOTE)
        super().__init__(self._objd_client, tags, type_name="objd")

    def submit_lookup_and_lock_task(self, keys: list[Any],
                                    group_layout_descs: dict[int, Any]) -> Any:
        given = {group: _digest(each.shapes, each.dtypes)
                 for group, each in (group_layout_descs or {}).items()}
        self._expect(keys, [given.get(key.object_group_id) for key in keys])
        return super().submit_lookup_and_lock_task(keys, group_layout_descs)

    def submit_store_task(self, keys: list[Any], objects: list[Any]) -> Any:
        self._expect(keys, list(map(self._layout_of, keys, objects)))
        return super().submit_store_task(keys, objects)

    def submit_load_task(self, keys: list[Any], objects: list[Any]) -> Any:
        self._expect(keys, list(map(self._layout_of, keys, objects)))
        return super().submit_load_task(keys, objects)

    def submit_touch(self, keys: list[Any]) -> None:
        """LMCache calls it for the chunks that it or the engine has served without objd."""
        self._expect(keys, [None] * len(keys))
        self._objd_client.touch([encode_storage_key(key) for key in keys])
        super().submit_touch(keys)

    def delete(self, keys: list[Any]) -> None:
        """Deletes the chunks in the layout that this server has last seen for them."""
        self._expect(keys, [None] * len(keys))
        super().delete(keys)

    def report_status(self) -> dict[str, Any]:
        """While lookups fail, `is_healthy` is false and `error` says why."""
        status: dict[str, Any] = super().report_status()
        if (failure := self._objd_cache.check()) is not None:
            status.update(is_healthy=False, error=f"objd's chunks are misses: {failure}")
        return status

    def _layout_of(self, key: Any, chunk: Any) -> str | None:
        """Returns None for the plain bytes of a serde, which have the layout of the lookups."""
        shapes, dtypes = chunk.get_shapes(), chunk.get_dtypes()
        is_bytes = list(dtypes) == [torch.uint8] and len(shapes[0]) == 1
        if is_bytes and _group_of(key) in self._objd_layouts:
            return None
        return _digest(shapes, dtypes)

    def _expect(self, keys: list[Any], layouts: Sequence[str | None]) -> None:
        """A layout of None is the latest of its key's group."""
        groups, known = list(map(_group_of, keys)), self._objd_layouts
        known.update({group: layout for group, layout in zip(groups, layouts) if layout})
        self._objd_client.expect([layout if layout else known.get(group, _UNKNOWN)
                                  for group, layout in zip(groups, layouts)])
