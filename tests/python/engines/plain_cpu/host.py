# SPDX-License-Identifier: Apache-2.0
"""vLLM's platform for CPUs, with plain attention, and with the defaults of a GPU."""
import os
from unittest import mock

from vllm.platforms.cpu import CpuPlatform
from vllm.platforms.interface import Platform as AnyPlatform


class Platform(CpuPlatform):
    update_block_size_for_backend = classmethod(AnyPlatform.update_block_size_for_backend.__func__)

    @classmethod
    def import_kernels(cls):
        """The wheel has none for CPUs."""

    @classmethod
    def get_attn_backend_cls(cls, *_, **__):
        return "plain_cpu.attention.Backend"

    @classmethod
    def check_and_update_config(cls, config):
        scheduler, parallel = config.scheduler_config, config.parallel_config
        on_gpu = scheduler.async_scheduling, parallel.distributed_executor_backend
        with mock.patch.dict(os.environ):  # it would forbid forks, which save the imports
            super().check_and_update_config(config)
        scheduler.async_scheduling, parallel.distributed_executor_backend = on_gpu
        parallel.worker_cls = "plain_cpu.worker.Worker"
        config.compilation_config.custom_ops = ["none"]
        config.kernel_config.enable_jit_warmup = False
        config.cache_config.kv_cache_memory_bytes = (
            config.cache_config.kv_cache_memory_bytes or 512 << 20)
