# SPDX-License-Identifier: Apache-2.0
"""vLLM's connector for shared storage, on the CPU."""
import torch
from vllm.distributed.kv_transfer.kv_connector.v1 import shared_storage_connector

# The connector calls cuda() on each layer that it has read.
torch.Tensor.cuda = torch.Tensor.cpu
Connector = shared_storage_connector.SharedStorageConnector
