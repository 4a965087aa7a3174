# SPDX-License-Identifier: Apache-2.0
"""The platform for vLLM 0.10.2."""
import os
import sys
from unittest.mock import MagicMock

# vLLM imports these, but a dense model does not use them.
for name in ("compressed_tensors", "compressed_tensors.quantization",
             "prometheus_fastapi_instrumentator"):
    sys.modules.setdefault(name, MagicMock(__spec__=None))
os.environ.update(VLLM_CPU_KVCACHE_SPACE="1", VLLM_CPU_OMP_THREADS_BIND="all|all",
                  VLLM_SLEEP_WHEN_IDLE="1")


def register():
    """Saves the subprocess in which vLLM would inspect the class."""
    from vllm import ModelRegistry
    from vllm.model_executor.models.llama import LlamaForCausalLM
    ModelRegistry.register_model("LlamaForCausalLM", LlamaForCausalLM)
