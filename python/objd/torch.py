# SPDX-License-Identifier: Apache-2.0
"""Checkpoints and data sets for PyTorch. Only this module imports it."""
from objd._checkpoint import CheckpointWriter
from objd._checkpoint_reader import CheckpointReader
from objd._dataset import Dataset
from objd._saves import Checkpoint

__all__ = ["Checkpoint", "CheckpointReader", "CheckpointWriter", "Dataset"]
