# SPDX-License-Identifier: Apache-2.0
"""vLLM's worker for CPUs, which drives the model runner of GPUs, and its missing kernels."""
import torch
from vllm.v1.worker.cpu_worker import CPUWorker as Worker  # noqa: F401
from vllm.model_executor.layers.fused_moe.experts import cpu_moe
from vllm.model_executor.layers.mamba.ops.cpu import causal_conv1d


def convolve_one_token(tokens, states, weight, bias, activation, slots, *_):
    own = states[slots]
    result = causal_conv1d.causal_conv1d_update_torch(tokens[..., None], own, weight, bias,
                                                      activation)
    states[slots] = own
    return result[..., 0]


def run_experts(output, tokens, ups, downs, up_bias, down_bias, shares, chosen, activation, *_):
    assert activation == "silu" and up_bias is None
    gate, up = torch.einsum("th,eih->tei", tokens, ups).chunk(2, -1)
    each = torch.einsum("tei,ehi->teh", torch.nn.functional.silu(gate) * up, downs)
    output[:] = (each.take_along_dim(chosen.long()[..., None], 1) * shares[..., None]).sum(1)


cpu_moe.cpu_fused_moe, cpu_moe.cpu_prepack_moe_weight = run_experts, lambda weight, isa: weight
torch.ops._C.init_cpu_memory_env = lambda nodes: None
causal_conv1d.causal_conv1d_update_cpu_vec = convolve_one_token
