# SPDX-License-Identifier: Apache-2.0
"""Paged attention in plain PyTorch, with the cache layout that FlashAttention has on a GPU."""
import torch
from vllm.v1.attention.backends import cpu_attn
from vllm.v1.attention.backends.utils import AttentionMetadataBuilder


class Builder(AttentionMetadataBuilder):
    def __init__(self, *arguments):  # abstract in the base
        super().__init__(*arguments)

    def build(self, common_prefix_len, common_attn_metadata, fast_build=False):
        return common_attn_metadata


class Attention(cpu_attn.TorchSDPABackendImpl):
    def forward(self, layer, query, key, value, cache, batch, *_, **__):
        if batch is None:
            return query
        for half, new in zip(cache, (key, value)):
            half.flatten(0, 1)[batch.slot_mapping] = new.view(-1, self.num_kv_heads, self.head_size)
        queries = query.view(-1, self.num_heads, self.head_size).split(
            batch.query_start_loc_cpu.diff().tolist())
        requests = zip(queries, batch.seq_lens_cpu.tolist(), batch.block_table_tensor)
        return torch.cat([self.attend(cache, *request) for request in requests])

    def attend(self, cache, queries, length, blocks):
        used = blocks[:-(-length // cache.shape[2])].long()
        keys, values = cache[:, used].flatten(1, 2)[:, :length].transpose(1, 2)
        mask = torch.ones(len(queries), length, dtype=torch.bool).tril(length - len(queries))
        return torch.nn.functional.scaled_dot_product_attention(
            queries.transpose(0, 1), keys, values, mask, scale=self.scale,
            enable_gqa=True).transpose(0, 1).flatten(1)


class Backend(cpu_attn.TorchSDPABackend):
    @staticmethod
    def get_impl_cls():
        return Attention

    @staticmethod
    def get_builder_cls():
        return Builder

    @staticmethod
    def get_kv_cache_shape(blocks, tokens, heads, head_size):
        return 2, blocks, tokens, heads, head_size
