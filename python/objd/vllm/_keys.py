# SPDX-License-Identifier: Apache-2.0
"""Names what a page of vLLM depends on: the server's settings, its weights and the request."""
import hashlib
import json
import re
from typing import Any

import torch
import vllm

from objd.vllm import _weights

FINGERPRINT_BITS = 128
_CHUNK_WORDS = 1 << 20  # bounds the further memory on a device, which vLLM has nearly filled

# Releases of vLLM have different subsets of these.
_SETTINGS = {
    "model_config": "dtype quantization max_model_len rope_scaling rope_theta model_impl "
                    "disable_sliding_window override_attention_dtype mm_processor_kwargs",
    "cache_config": "block_size cache_dtype sliding_window",
    "parallel_config": "tensor_parallel_size pipeline_parallel_size enable_expert_parallel",
}
# These settings for media change no page. Any other does, also one that a later vLLM adds.
_HARMLESS_FOR_MEDIA = {
    "limit_per_prompt", "mm_ipc_gpu_memory_gb", "mm_processor_cache_gb", "mm_processor_cache_type",
    "mm_shm_cache_buffer_name", "mm_shm_cache_max_object_size_mb", "mm_tensor_ipc",
    "skip_mm_profiling"}


def digest(*values: object) -> str:
    return hashlib.sha256(json.dumps(values, default=str).encode()).hexdigest()


def settings(config: Any) -> str:
    model = json.loads(config.model_config.hf_config.to_json_string(use_diff=False))
    model.pop("_name_or_path", None)
    media = config.model_config.multimodal_config
    # With [None, None], a model without media keeps the keys of its stored pages.
    return digest(
        vllm.__version__, model,
        [None, None] if media is None else sorted(
            each for each in vars(media).items() if each[0] not in _HARMLESS_FOR_MEDIA),
        [getattr(getattr(config, part), name, None)
         for part, names in _SETTINGS.items() for name in names.split()])


def of_rank(worker: Any) -> str:
    """Names all that a worker's part of a page depends on, but the request."""
    config, drafts = worker.vllm_config, worker.vllm_config.speculative_config
    model, cache = config.model_config, config.cache_config
    layers = sorted(config.compilation_config.static_forward_context.items())
    groups = worker.model_runner.kv_cache_config.kv_cache_groups
    return digest(
        settings(config), _weights.source(model), model.code_revision, model.model_class_overrides,
        model.quantization_config, config.attention_config.use_non_causal,
        config.attention_config.indexer_kv_dtype, cache.kv_cache_layout,
        cache.kv_sharing_fast_prefill,
        [type(getattr(layer, "impl", None)) for _, layer in layers],
        [group.kv_cache_specs for group in groups],
        drafts and drafts.method, config.num_hash_lookahead_tokens,
        [weights(each) for each in (worker.get_model(), worker.get_draft_model())
         if each is not None])


def has_known_inputs(request: Any) -> bool:
    """An adapter's name and path do not tell which values the workers have loaded for it.

    A resumable request may take tokens back.
    """
    return (request.lora_request is None and not request.resumable
            and request.prompt_embeds is None)


def is_hash(identifier: str) -> bool:
    """Any other identifier of media, such as a request's number, means nothing elsewhere."""
    return re.fullmatch("[0-9a-f]{64,}", identifier) is not None


def weights(model: Any) -> str:
    """Returns a checksum of every byte of a rank's weights. Only sums leave the device."""
    noise = bytearray(hashlib.shake_128(b"objd").digest(8 * _CHUNK_WORDS))
    factors = torch.frombuffer(noise, dtype=torch.int64) | 1
    sums = []
    for name, tensor in sorted(model.state_dict().items()):
        if isinstance(tensor, torch.Tensor):
            for part in _plain_parts(tensor):
                factors = factors.to(part.device)
                sums.append((name, part.dtype, part.shape, _sums(part, factors)))
    return digest(sums)


def _plain_parts(tensor: Any) -> list[Any]:
    """A quantized tensor may be a wrapper of several others."""
    if hasattr(tensor, "__tensor_flatten__"):
        return [part for name in tensor.__tensor_flatten__()[0]
                for part in _plain_parts(getattr(tensor, name))]
    return [tensor] if tensor.numel() and not tensor.is_meta else []


def _sums(tensor: Any, factors: Any) -> Any:
    in_memory_order = tensor.permute(sorted(range(tensor.dim()), key=tensor.stride, reverse=True))
    words = in_memory_order.contiguous().view(-1).view(torch.uint8)
    if len(words) % 4 == 0 and words.storage_offset() % 4 == 0:
        words = words.view(torch.int32)
    return torch.stack([(chunk * factors[:len(chunk)]).sum()
                        for chunk in words.split(_CHUNK_WORDS)]).tolist()


class RequestKeys:
    """The keys of a request's pages. They end before the first page that cannot be keyed."""

    def __init__(self, request: Any, page_size: int, root: str, with_media: bool) -> None:
        self._request = request
        self._page_size = page_size
        self._chain = [root]
        self._media = [(each.mm_position.offset, each.mm_position.length, each.identifier)
                       for each in request.mm_features or ()]
        self._ends = [offset // page_size for offset, _, name in self._media
                      if not (with_media and is_hash(name))]
        if not has_known_inputs(request):
            self._ends.append(0)

    def between(self, first: int, end: int) -> list[str]:
        for page in range(len(self._chain) - 1, min([end, *self._ends])):
            low, high = page * self._page_size, (page + 1) * self._page_size
            media = [each for each in self._media if low - each[1] < each[0] < high]
            self._chain.append(
                digest(self._chain[-1], self._request.all_token_ids[low:high], media))
        return self._chain[first + 1:end + 1]
