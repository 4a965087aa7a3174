# SPDX-License-Identifier: Apache-2.0
"""vLLM's platform for CPUs, with this package's attention and a small cache."""
from vllm.platforms.cpu import CpuPlatform


class Platform(CpuPlatform):
    @classmethod
    def get_attn_backend_cls(cls, *_, **__):
        return "plain_cpu.oldest.attention.Backend"

    @classmethod
    def check_and_update_config(cls, config):
        super().check_and_update_config(config)
        config.compilation_config.custom_ops = ["none"]
        config.cache_config.cpu_kvcache_space_bytes = 32 << 20
        config.parallel_config.worker_cls = "plain_cpu.oldest.worker.Worker"
