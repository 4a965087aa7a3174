# SPDX-License-Identifier: Apache-2.0
"""Runs a function in the ranks of a Gloo group. They are forked, so none imports PyTorch."""
import os
import tempfile
import traceback

import torch
from torch import distributed
from torch.distributed.tensor import distribute_tensor, init_device_mesh

torch.set_num_threads(1)  # a forked child has no threads of OpenMP


def run_ranks(count, function):
    with tempfile.TemporaryDirectory() as folder:
        children = []
        for rank in range(count):
            if (child := os.fork()) == 0:
                try:
                    os.environ.update(GLOO_SOCKET_IFNAME="lo", MASTER_ADDR="127.0.0.1")
                    distributed.init_process_group("gloo", f"file://{folder}/group", rank=rank,
                                                   world_size=count)
                    function(rank)
                    distributed.barrier()
                    os._exit(0)
                except BaseException:
                    traceback.print_exc()
                finally:
                    os._exit(1)
            children.append(child)
        assert [os.waitpid(child, 0)[1] for child in children] == [0] * count


def spread(whole, *placements, shape=None):
    """Returns a DTensor of a tensor that each rank has."""
    mesh = init_device_mesh("cpu", shape or (distributed.get_world_size(),))
    return distribute_tensor(whole, mesh, placements, src_data_rank=None)
