# SPDX-License-Identifier: Apache-2.0
"""The names of SGLang's pages. Its own keys are hashes of a request's tokens and salt alone."""
import hashlib
import json
import os
from typing import Any

from objd.kv import _sglang_release as release
from objd.kv._sglang_weights import Weights

KV = "kv"  # SGLang's name of the pool that every model has

_MHA = "mem_cache.pool_host.mha", "MHATokenToKVPoolHost"
_TRAITS = ("layout", "page_size", "dtype", "storage_format_tag")
# Pages of equal size may still differ in these attributes of their pool's class.
_TRAITS_BY_CLASS = {
    _MHA: ("head_num", "head_dim", "v_head_dim"),
    ("mem_cache.pool_host.mla", "MLATokenToKVPoolHost"): ("kv_lora_rank", "qk_rope_head_dim"),
    ("mem_cache.pool_host.mamba", "MambaPoolHost"): (
        "temporal_dtype", "temporal_state_shape", "conv_state_shapes", "slot_state_buffers")}


def _plain(value: Any) -> object:
    """The first dimension of a tensor is its pool's capacity, which no page depends on."""
    return [str(value.dtype), value.shape[1:]] if hasattr(value, "data_ptr") else str(value)


class Names:
    """Two pages get the same name only if their bytes mean the same."""

    def __init__(self, config: Any, weights: Weights, namespace: object) -> None:
        self._weights = weights
        # SGLang has appended the format of the first pool, and the kind of FP8.
        model = weights.without_path(release.read(config, "model_name") or "")
        self.namespace = f"sglang:{namespace}:{model}" if namespace else f"sglang:{model}"
        self._is_replicated = release.read(config, "is_rank_replicated")
        self._tensor_rank, pipeline, context = (
            f"{short}{release.read(config, f'{kind}_rank') or 0}"
            f"of{release.read(config, f'{kind}_size') or 1}"
            for short, kind in (("tp", "tp"), ("pp", "pp"), ("cp", "attn_cp")))
        self._other_ranks = f"{pipeline}-{context}"
        has_stages = (release.read(config, "pp_size") or 1) > 1
        self._traits = [namespace or None, model, weights.traits,
                        os.environ.get("SGLANG_PP_LAYER_PARTITION") if has_stages else None]
        self._layers: list[int] = []  # of this stage; a pool of states does not know them

    def prefix(self, name: str, pool: Any, shape: object) -> str:
        """Returns what precedes the keys of a pool, whose pages are stored in this `shape`.

        REQUIRES: the pool "kv" comes first.
        """
        if name == KV:
            self._layers = [release.read(pool, each) for each in ("start_layer", "end_layer")]
        traits = [self._traits, self._layers, shape, self._traits_of(pool),
                  self._weights.draft_traits if self._has_draft(name, pool) else None]
        digest = hashlib.sha256(json.dumps(traits, default=_plain).encode()).hexdigest()[:32]
        rank = self._tensor_rank if self._is_written_by_each_rank(name, pool) else "mla"
        return f"{rank}-{self._other_ranks}-{name}-{digest}/"

    def _traits_of(self, pool: Any) -> list[Any]:
        paths = list(_TRAITS)
        for kind, own in _TRAITS_BY_CLASS.items():
            if isinstance(pool, release.find(*kind)):
                paths += own
        return [type(pool).__name__, *(release.read(pool, path) for path in paths)]

    def _has_draft(self, name: str, pool: Any) -> bool:
        """A draft has pools of its own, or further layers in those of its target."""
        return name.startswith("draft") or (hasattr(pool, "target_layer_num")
                                            and pool.target_layer_num != pool.layer_num)

    def _is_written_by_each_rank(self, name: str, pool: Any) -> bool:
        """This is the rule of SGLang's should_backup(). Only the first rank writes the rest."""
        if not self._is_replicated or name == "mamba":
            return True
        return name in ("draft", "draft_swa") and isinstance(pool, release.find(*_MHA))
