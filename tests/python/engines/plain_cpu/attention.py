# SPDX-License-Identifier: Apache-2.0
"""Paged attention in plain PyTorch, for each of vLLM's cache layouts, with sliding windows."""
import torch
from vllm.v1.attention import backend
from vllm.v1.attention.backends.cpu_attn import CPUAttentionBackendImpl


class Builder(backend.AttentionMetadataBuilder):
    def __init__(self, *arguments, **options):  # abstract in the base
        super().__init__(*arguments, **options)

    def build(self, common_prefix_len, common_attn_metadata, fast_build=False):
        return common_attn_metadata


class Attention(CPUAttentionBackendImpl):
    """A cache is indexed by block, head and token. Each entry is a key and then a value."""

    def do_kv_cache_update(self, layer, key, value, cache, slots):
        used, size = (slots >= 0).nonzero()[:, 0], cache.shape[2]
        cache[slots[used] // size, :, slots[used] % size] = torch.cat([key, value], -1)[used]

    def forward(self, layer, query, key, value, cache, batch, output, *_, **__):
        starts = batch.query_start_loc.tolist() if batch else []
        for index, (low, high) in enumerate(zip(starts, starts[1:])):
            if low < high:
                output[low:high] = self.attend(cache, query[low:high], int(batch.seq_lens[index]),
                                               batch.block_table_tensor[index])
        return output

    def attend(self, cache, queries, length, blocks):
        window = self.sliding_window if self.sliding_window > 0 else length
        first, size = length - len(queries), cache.shape[2]
        seen = torch.arange(max(0, first - window + 1), length)
        keys, values = cache[blocks[seen // size], :, seen % size].transpose(0, 1).chunk(2, -1)
        distance = torch.arange(first, length)[:, None] - seen
        return torch.nn.functional.scaled_dot_product_attention(
            queries.transpose(0, 1), keys, values, (distance >= 0) & (distance < window),
            scale=self.scale, enable_gqa=True).transpose(0, 1)


class Backend(backend.AttentionBackend):
    forward_includes_kv_cache_update = False
    supported_dtypes = [torch.float16, torch.bfloat16, torch.float32]
    get_name = staticmethod(lambda: "CUSTOM")
    get_impl_cls = staticmethod(lambda: Attention)
    get_builder_cls = staticmethod(lambda: Builder)
    get_supported_kernel_block_sizes = staticmethod(lambda *_, **__: [backend.MultipleOf(16)])
    supports_sliding_window = staticmethod(lambda: True)
