# SPDX-License-Identifier: Apache-2.0
"""Checkpoints and data sets for PyTorch. Only this module imports it."""
from objd._checkpoint import CheckpointReader, CheckpointWriter
from objd._dataset import Dataset

__all__ = ["CheckpointReader", "CheckpointWriter", "Dataset"]
