# SPDX-License-Identifier: Apache-2.0
"""Checkpoints and data sets for PyTorch. `import objd` does not import it."""
from objd.torch._checkpoint import CheckpointWriter
from objd.torch._checkpoint_reader import CheckpointReader
from objd.torch._dataset import Dataset
from objd.torch._saves import Checkpoint

__all__ = ["Checkpoint", "CheckpointReader", "CheckpointWriter", "Dataset"]
