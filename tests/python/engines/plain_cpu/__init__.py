# SPDX-License-Identifier: Apache-2.0
"""A platform plug-in that runs an unedited vLLM on the CPU, without its compiled kernels.

Triton's interpreter runs the small kernels of the model runner for GPUs. Import this before vLLM.
"""
import os

# With an empty CUDA_VISIBLE_DEVICES, vLLM accepts a Triton that has no device.
os.environ.update(TRITON_INTERPRET="1", CUDA_VISIBLE_DEVICES="", VLLM_CPU_OMP_THREADS_BIND="nobind")


def platform():
    return "plain_cpu.host.Platform"


def register():
    from vllm.platforms import PlatformEnum
    from vllm.v1.kv_offload.cpu.platforms.factory import DeviceRuntimeFactory
    DeviceRuntimeFactory.register(PlatformEnum.CPU, "plain_cpu.copies", "Runtime")
