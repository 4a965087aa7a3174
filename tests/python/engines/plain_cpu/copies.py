# SPDX-License-Identifier: Apache-2.0
"""The copies between vLLM's cache and its host tier, which a GPU makes by DMA."""
import ctypes

import torch
from vllm.v1.kv_offload.cpu.engines.torch import TorchCopyEngine, TorchEngineConfig
from vllm.v1.kv_offload.cpu.platforms.base import DeviceRuntime, RuntimeCapabilities


def copy(sources, targets, sizes, **_):
    for each in zip(targets.tolist(), sources.tolist(), sizes.tolist()):
        ctypes.memmove(*each)


class Runtime(DeviceRuntime):
    capabilities = RuntimeCapabilities(cpu_offload=True, shared_region=True)

    def create_copy_engine(self, *, device_to_cpu, **_):
        return TorchCopyEngine(TorchEngineConfig(torch.cuda, copy, enable_timing=False),
                               device_to_cpu=device_to_cpu)
