# SPDX-License-Identifier: Apache-2.0
"""A platform plug-in that runs an unedited vLLM on the CPU, without its compiled kernels."""
import sys
from unittest.mock import MagicMock

# vLLM imports these, but a dense model does not use them.
for name in ("compressed_tensors", "compressed_tensors.quantization",
             "prometheus_fastapi_instrumentator"):
    sys.modules.setdefault(name, MagicMock(__spec__=None))


def platform():
    return "plain_cpu.host.Platform"


def models():
    """Saves the subprocess in which vLLM would inspect the class."""
    from vllm import ModelRegistry
    from vllm.model_executor.models.llama import LlamaForCausalLM
    ModelRegistry.register_model("LlamaForCausalLM", LlamaForCausalLM)
