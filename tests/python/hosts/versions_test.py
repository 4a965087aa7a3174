# SPDX-License-Identifier: Apache-2.0
"""What these libraries write on one node, those of $OBJ_OTHER_PYTHON read on another.

The tier hosts runs it in both directions. As a script, this file is the reader.
"""
import os
import subprocess
import sys

import numpy
import pandas
import pyarrow
import torch
import torch.distributed.checkpoint as dcp
import zarr

import objd
import objd.fsspec
import objd.zarr
from objd.torch import CheckpointReader, CheckpointWriter, Dataset
from released.checkpoints import state
from support import DEADLINE

ARRAY = numpy.arange(6000.0).reshape(60, 100)
COLUMNS = {"number": [1.5, 2.5], "word": ["one", "two"]}


def test_the_other_versions_read_it_all(nodes, monkeypatch):
    store = nodes[0]
    dcp.save(state(1), storage_writer=CheckpointWriter(store, "run", step=1))
    with monkeypatch.context() as patch:  # as if the writer had died after its commit
        patch.setattr(objd.torch._saves.Saves, "_enter",
                      lambda _, save, member, __: member.scope(save.scope, lasting=True))
        dcp.save(state(2), storage_writer=CheckpointWriter(store, "run", step=2))
    store.put_many({"array": ARRAY, "state": state(3), "sparse": torch.eye(3).to_sparse(),
                    "table": pyarrow.table(COLUMNS), "frame": pandas.DataFrame(ARRAY)})
    pandas.DataFrame(COLUMNS).to_parquet("frame.parquet", filesystem=objd.fsspec.FileSystem(store))
    zarr.create_array(objd.zarr.Store(store, "grid"), data=ARRAY, chunks=(20, 50))
    samples = Dataset(store, "samples", [(torch.ones(4) * n, ARRAY[n]) for n in range(5)])
    subprocess.run([os.environ["OBJ_OTHER_PYTHON"], __file__, nodes[1].socket, torch.__version__],
                   check=True, timeout=600)
    samples.delete()


def read(store):
    for step in 1, 2:
        reader, loaded = CheckpointReader(store, "run", step=step), state(0)
        dcp.load(loaded, storage_reader=reader)
        torch.testing.assert_close(loaded, state(step))
        torch.testing.assert_close(dict(reader.tensors("model.")), state(step)["model"])
    dcp.save(state(4), storage_writer=CheckpointWriter(store, "run", step=4, keep=3))
    assert [each.step for each in reader.checkpoints()] == [4, 2, 1]

    assert (store.get("array", DEADLINE) == ARRAY).all()
    torch.testing.assert_close(store.get("state", DEADLINE), state(3))
    assert torch.equal(store.get("sparse", DEADLINE).to_dense(), torch.eye(3))
    assert store.get("table", DEADLINE).to_pydict() == COLUMNS
    assert store.get("frame", DEADLINE).equals(pandas.DataFrame(ARRAY))
    frame = pandas.read_parquet("frame.parquet", filesystem=objd.fsspec.FileSystem(store))
    assert frame.to_dict("list") == COLUMNS
    assert (zarr.open_array(objd.zarr.Store(store, "grid"))[:] == ARRAY).all()
    for number, (tensor, row) in enumerate(Dataset(store, "samples").__getitems__(range(5))):
        assert (tensor == number).all() and (row == ARRAY[number]).all()


if __name__ == "__main__":
    assert torch.__version__ != sys.argv[2]
    read(objd.connect(sys.argv[1]))
