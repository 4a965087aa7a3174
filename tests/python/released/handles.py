# SPDX-License-Identifier: Apache-2.0
"""Handles of the adapters, as users pickle them beside their own state.

Run with the package of commit 556135a5, this script writes handles_0_4.pickle.
"""
import pathlib
import pickle

import numpy as np
import torch
import torch.distributed.checkpoint as dcp

import objd
import objd.zarr
from objd.torch import CheckpointReader, CheckpointWriter, Dataset

FILE = pathlib.Path(__file__).with_name("handles_0_4.pickle")
SAMPLES = [np.full(1 << 20, number, "u1") for number in range(12)]


def start(folder):
    """The samples exceed its memory, so the data set has a catalog."""
    return objd.start("8M", objects_max=1024, spill_directory=folder, local_fs_capacity_threshold=1)


def fill(store):
    writer = CheckpointWriter(store, "run", step=7)
    dcp.save({"w": torch.ones(3)}, storage_writer=writer)
    reader = CheckpointReader(store, "run")
    dcp.load({"w": torch.zeros(3)}, storage_reader=reader)
    return {"writer": writer, "reader": reader, "checkpoints": reader.checkpoints(),
            "set": Dataset(store, "set", SAMPLES), "zarr": objd.zarr.Store(store, "grid"),
            "entry": store.describe("set/length"), "presence": store.lookup(["set/length"])[0]}


def load(store):
    with FILE.open("rb") as file:
        class Unpickler(pickle.Unpickler):
            def persistent_load(self, _):
                return store
        return Unpickler(file).load()


if __name__ == "__main__":
    import tempfile

    class Pickler(pickle.Pickler):
        def persistent_id(self, value):
            """The pickle of a store would name a socket that is gone."""
            return "store" if isinstance(value, objd.Store) else None

    with tempfile.TemporaryDirectory() as disk, start(disk) as started, FILE.open("wb") as output:
        Pickler(output).dump(fill(started))
