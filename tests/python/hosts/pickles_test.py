# SPDX-License-Identifier: Apache-2.0
"""The adapters' handles that release 0.4 has pickled still open and work."""
import torch
import torch.distributed.checkpoint as dcp
import zarr

from objd.torch import Checkpoint
from released import handles


def test_the_handles_of_release_0_4_work(tmp_path):
    with handles.start(tmp_path) as store:
        new, old = handles.fill(store), handles.load(store)
        assert [*map(type, old.values())] == [*map(type, new.values())]
        assert [(type(each), each.step) for each in old["checkpoints"]] == [(Checkpoint, 7)]
        assert (old["set"][5] == handles.SAMPLES[5]).all()
        dcp.save({"w": torch.full([3], 2.0)}, storage_writer=old["writer"])
        dcp.load(state := {"w": torch.zeros(3)}, storage_reader=old["reader"])
        assert state["w"].tolist() == [2, 2, 2]
        zarr.create_array(old["zarr"], data=handles.SAMPLES[3])
        assert zarr.open_array(new["zarr"])[9] == 3
