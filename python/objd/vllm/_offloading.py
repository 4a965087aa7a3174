# SPDX-License-Identifier: Apache-2.0
"""vLLM's offloading connector, with objd as its tier and with the weights in its hashes.

vLLM owns the cache groups, drafts, preemption, metrics and every copy between host and device.
"""
import copy
from typing import Any

from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorRole
from vllm.distributed.kv_transfer.kv_connector.v1.offloading.config import build_offloading_config
from vllm.distributed.kv_transfer.kv_connector.v1.offloading_connector import OffloadingConnector
from vllm.v1.kv_offload.tiering.spec import TieringOffloadingSpec

from objd.vllm import _checks, _tier
from objd.vllm._engine import BY_RANK, OFFLOADING, caller_with, log, refusal
from objd.vllm._salts import Salts

_PAGE_TOKENS = 256  # few enough lookups for one directory to serve hundreds of hosts
_SAVED_STEPS = 4  # a row is busy from its step's start, through two copies, until vLLM has polled


class ObjdOffloadingConnector(OffloadingConnector):
    """Shares the KV cache of vLLM's servers. vLLM makes one for its scheduler and each worker."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any) -> None:
        _checks.check_offloading(vllm_config)
        transfer = vllm_config.kv_transfer_config
        options = dict(transfer.kv_connector_extra_config)
        blocks = _blocks_of_page(kv_cache_config, options.pop("page_tokens", _PAGE_TOKENS))
        self._host_bytes = _host_bytes(vllm_config, kv_cache_config, blocks,
                                       options.pop("hold_bytes", None))
        if role == KVConnectorRole.SCHEDULER:
            engine = caller_with("model_executor")
            _checks.check_partners(engine.vllm_config.kv_transfer_config, OFFLOADING)
            _checks.warn(vllm_config, OFFLOADING)
            self._salts = Salts(engine, caller_with("reset_prefix_cache"), blocks)
            options.update(prefix_of=self._salts.prefix, forget=self._salts.remove,
                           saves=transfer.is_kv_producer,
                           access_mode="readwrite" if transfer.is_kv_consumer else "write")
            log.info("objd's pages pass through %d MiB of /dev/shm", self._host_bytes >> 20)
        config = _translated(vllm_config, blocks, self._host_bytes, options)
        try:
            super().__init__(config, role, kv_cache_config)
        except ValueError as error:
            if OFFLOADING in str(error):
                raise
            raise refusal(f"what vLLM's offloading connector rejects ({error})",
                          f"change that setting or page_tokens, or use {BY_RANK}",
                          by=OFFLOADING) from error

    @classmethod
    def build_prom_metrics(cls, vllm_config: Any, *more: Any, **options: Any) -> Any:
        return super().build_prom_metrics(_translated(vllm_config), *more, **options)

    # The scheduler calls these.

    def on_new_request(self, request: Any) -> None:
        self._salts.add(request)
        super().on_new_request(request)

    def get_num_new_matched_tokens(self, request: Any, num_computed_tokens: int) -> Any:
        self._salts.check()
        if not self._salts.prefix(request.request_id):
            # What objd must not serve, the host's memory must not either: it outlasts a reset.
            state = self.scheduler._req_status[request.request_id]
            state.max_load_tokens = state.max_offload_tokens = 0
        return super().get_num_new_matched_tokens(request, num_computed_tokens)

    def build_connector_meta(self, scheduler_output: Any) -> Any:
        if scheduler_output.total_num_scheduled_tokens:
            self._salts.check()
        return super().build_connector_meta(scheduler_output)

    # The workers call this.

    def register_kv_caches(self, kv_caches: dict[str, Any]) -> None:
        try:
            super().register_kv_caches(kv_caches)
        except (OSError, RuntimeError) as error:
            if "span several nodes" in str(error):
                raise _checks.on_other_hosts() from error
            raise refusal(f"without {self._host_bytes >> 20} MiB of /dev/shm ({error})",
                          "enlarge it, lower hold_bytes or --max-model-len, or use " + BY_RANK,
                          by=OFFLOADING) from error


def _translated(config: Any, blocks: int = 1, host_bytes: int = 1,
                of_tier: dict[str, Any] | None = None) -> Any:
    """Returns a copy of the configuration with the options of vLLM's own connector."""
    config = copy.copy(config)
    transfer = config.kv_transfer_config = copy.copy(config.kv_transfer_config)
    transfer.kv_connector_extra_config = {
        "spec_name": TieringOffloadingSpec.__name__, "blocks_per_chunk": blocks,
        "cpu_bytes_to_use": host_bytes, "offload_prompt_only": False,
        "secondary_tiers": [{"type": "ObjdTier", "module_path": _tier.__name__, **(of_tier or {})}]}
    return config


def _blocks_of_page(caches: Any, page_tokens: int) -> int:
    """vLLM keeps a state only at a prompt's last whole block, so a page must end there."""
    block_tokens: int = max(group.block_size for group in caches.kv_cache_groups)
    return 1 if caches.has_mamba_layers else max(1, page_tokens // block_tokens)


def _host_bytes(config: Any, caches: Any, blocks: int, hold_bytes: int | None) -> int:
    """By default there are rows for a hit of the longest request, and for a few steps' saves."""
    spec = TieringOffloadingSpec(build_offloading_config(_translated(config, blocks), caches))
    row_bytes: int = spec.kv_bytes_per_chunk
    ranks: int = config.parallel_config.world_size
    if hold_bytes is not None:
        if hold_bytes * ranks < (needed := row_bytes * len(spec.config.groups)):
            raise refusal(f"with a hold_bytes of {hold_bytes}, which holds no page",
                          f"pass at least {-(-needed // ranks)}", by=OFFLOADING)
        return hold_bytes * ranks
    longest = steps = 0
    for group in spec.config.groups:
        tokens, window = group.tokens_per_block * blocks, group.sliding_window_size_in_chunks
        pages = -(-config.model_config.max_model_len // tokens)
        longest += pages if window is None else min(pages, window + 1)
        steps += -(-_SAVED_STEPS * config.scheduler_config.max_num_batched_tokens // tokens)
    return max(longest, steps) * row_bytes
