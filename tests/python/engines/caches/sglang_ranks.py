# SPDX-License-Identifier: Apache-2.0
"""Ranks of SGLang without a model: its own pools, cache controller, threads and backend factory.

They stand in for the models that need a GPU. A pool begins with random bytes.
"""
import contextlib
import hashlib
import json
import os
import threading
import types

import sglang_on_cpu  # noqa: F401
import torch
from sglang.srt.mem_cache import memory_pool, memory_pool_host
from sglang.srt.mem_cache.base_prefix_cache import CacheRequestHandle
from sglang.srt.mem_cache.device_pool_info import MambaStateBufferInfo
from sglang.srt.mem_cache.hicache_storage import PoolHitPolicy, PoolTransfer
from sglang.srt.mem_cache.hybrid_cache import hybrid_pool_assembler as assembler
from sglang.srt.mem_cache.pool_host import mha_mxfp8
from sglang.srt.mem_cache.pool_host.mamba import MambaPoolHost
from sglang.srt.mem_cache.utils import get_storage_hash_str
from sglang.srt.runtime_context import get_context, get_memory, get_parallel

from cache_guide import PATIENT, SGLANG, SGLANG_EXTRA, value_of
from support import DEADLINE

PAGE = int(value_of("--page-size", SGLANG))
LAYOUT = value_of("--hicache-mem-layout", SGLANG)
POOL = dict(size=512, page_size=PAGE, dtype=torch.bfloat16, layer_num=4, device="cpu",
            enable_memory_saver=False)
LATENT = dict(kv_lora_rank=512, qk_rope_head_dim=64)
TRAILING = "mamba", "swa"  # these pools have a page only for the end of a prefix

# The pool insists on a kernel for GPUs, which no test calls.
mha_mxfp8.can_use_write_back_jit_kernel = lambda **_: True
mha_mxfp8.MHATokenToKVPoolMXFP8Host.can_use_write_back_jit = property(lambda _: True,
                                                                      lambda *_: None)


def launch(**options):
    """Sets the options of the server to which the next ranks belong."""
    get_context().override_server_args(**{
        "device": "cpu", "hicache_ratio": 2.0, "hicache_storage_backend": "dynamic",
        "hicache_storage_backend_extra_config": json.dumps(SGLANG_EXTRA), **options}).install()


# The first pool of a rank, on its device.
def mha(kind=memory_pool.MHATokenToKVPool, **changes):
    return kind(**POOL | dict(head_num=2, head_dim=128, enable_alt_stream=False) | changes)


def mla():
    return memory_pool.MLATokenToKVPool(**POOL, **LATENT)


def dsa():
    return memory_pool.DSATokenToKVPool(**POOL, **LATENT, index_head_dim=128, kv_cache_dim=576)


def mxfp8():
    return mha(memory_pool.MHATokenToKVPoolMXFP8, dtype=torch.float8_e4m3fn, page_size=128)


# Its further pools, on the host.
def attention(**changes):
    return assembler.build_kv_host_pool(kv_pool=mha(**changes), page_size=PAGE)


def latent():
    return assembler.build_kv_host_pool(kv_pool=mla(), page_size=PAGE)


def paged():
    return memory_pool_host.DeepSeekV4PagedHostPool(
        "paged", [torch.zeros(17, 4096, dtype=torch.uint8)] * 2, 4096, 64, PAGE,
        get_memory().hicache_mem_layout, allocator_type="shm")


def mamba(dtype=torch.float32, side_dtype=None):
    state = MambaStateBufferInfo(
        temporal=torch.zeros(2, 9, 2, 32, 32, dtype=dtype),
        conv=(torch.zeros(2, 9, 64, 3, dtype=torch.bfloat16),),
        extra_checkpoint_buffers=(torch.zeros(9, 16, dtype=side_dtype),) if side_dtype else ())
    return MambaPoolHost(state, 2.0, 0, device_capacity=8, allocator_type="shm",
                         layout=get_memory().hicache_mem_layout)


def tensors_of(pool, page):
    """Returns a page as SGLang itself sees it."""
    first = page * pool.page_size
    with contextlib.suppress(NotImplementedError):
        return [pool.get_data_page(first)]
    scales = [pool.k_scale_host, pool.v_scale_host] if hasattr(pool, "k_scale_host") else []
    return [*(each[first:first + pool.page_size] for each in (pool.k_buffer, pool.v_buffer)),
            *(each[page] for each in scales)]


class Rank:
    """`more` has a function for each further pool. `extra` changes the guide's configuration."""

    def __init__(self, node, device, more=None, layout=LAYOUT, rank=0, ranks=1, model="org/model",
                 **extra):
        places = dict(tp_rank=rank, attn_tp_rank=rank, tp_size=ranks, attn_tp_size=ranks,
                      moe_tp_size=ranks, pp_rank=0, attn_dcp_rank=0)
        layers = {layer: layer for layer in range(device.layer_num)}
        with get_memory().override(hicache_mem_layout=layout), get_parallel().override(**places):
            entries = [*assembler.build_host_pool_group(config=assembler.prepare_host_pool_config(
                root=device, full_layer_mapping=layers, transfer_layer_id_max=len(layers),
                transfer_page_size=device.page_size, packed_draft_device_pools=())).entries]
            entries += [assembler.build_pool_entry(
                name=name, host_pool=make(), device_pool=None, layer_mapping=layers,
                transfer_layer_id_max=len(layers)) for name, make in (more or {}).items()]
            self.controller = assembler.HybridCacheController(
                types.SimpleNamespace(get_kvcache=lambda: device), assembler.HostPoolGroup(entries),
                device.page_size, None, threading.Event(), storage_backend="dynamic",
                model_name=model, storage_backend_extra_config={
                    **SGLANG_EXTRA, **PATIENT, "socket": node.socket, **extra})
        self.node, self.backend, self.page = node, self.controller.storage_backend, device.page_size
        self.pools = {str(each.name): each.host_pool for each in entries}
        for pool in self.pools.values():
            pool.pin_memory = False
            for memory in getattr(pool.allocator, "mms", ()):
                memory[:] = os.urandom(len(memory))

    def close(self):
        self.controller.detach_storage_backend()

    def keys(self, prompt):
        return get_storage_hash_str(prompt, page_size=self.page)

    def slots(self, name, pages):
        size = self.pools[name].page_size
        return torch.cat([torch.arange(page * size, (page + 1) * size) for page in pages])

    def save(self, prompt, known=0):
        """Saves the pages after the first `known`, and returns the digests of all."""
        keys = self.keys(prompt)
        pages = range(len(keys))
        self.controller.write_storage(
            self.slots("kv", pages[known:]), prompt[known * self.page:], keys[known:], keys[:known],
            extra_pools=self._transfers(pages, keys[-1]))
        self.controller.ack_backup_queue.get(timeout=2 * DEADLINE)
        return self._digests(pages)

    def look_up(self, prompt, known=0):
        """Returns SGLang's operation, whose `hash_value` has a key for each page that it found."""
        before = self.keys(prompt)[:known]
        self.controller.prefetch(CacheRequestHandle("request", 0), prompt[known * self.page:],
                                 before[-1] if before else None, before,
                                 self._transfers([3], "unknown"))
        return self.controller.prefetch_hit_queue.get(timeout=2 * DEADLINE)

    def load(self, prompt, operation=None):
        """Returns the number of pages that have arrived in all pools, and their digests.

        They go to other slots than they came from.
        """
        operation = operation or self.look_up(prompt)
        pages, count = range(2 + len(operation.hash_value), 2, -1), 0
        if not pages:
            return 0, {}
        operation.host_indices = self.slots("kv", pages)
        self.controller.prefetch_buffer.put(operation)
        while not (ack := self.controller.ack_prefetch_queue.get(timeout=DEADLINE)).completed_req:
            if ack.completed_tokens is not None:
                count = ack.completed_tokens // self.page
            if ack.pool_hits is not None and not all(
                    ack.pool_hits.get(name) for name in TRAILING if name in self.pools):
                count = 0
        return count, self._digests(pages)

    def _transfers(self, pages, last_key):
        return [PoolTransfer(name, self.slots(name, pages[-1:]), keys=[last_key],
                             hit_policy=PoolHitPolicy.TRAILING_PAGES) if name in TRAILING
                else PoolTransfer(name, indices_from_pool="kv")
                for name in self.pools if name != "kv"] or None

    def _digests(self, pages):
        return {name: hashlib.sha256(b"".join(
            tensor.contiguous().view(torch.uint8).numpy().tobytes()
            for page in (pages[-1:] if name in TRAILING else pages)
            for tensor in tensors_of(pool, page))).hexdigest() for name, pool in self.pools.items()}
