# SPDX-License-Identifier: Apache-2.0
"""Sends a policy's weights from trainers to samplers at each step, as reinforcement learning does.

    torchrun --nnodes 2 --nproc-per-node 2 --rdzv-backend c10d --rdzv-endpoint n1 \\
        --no-python objrun python3 policy.py
    torchrun --standalone --nproc-per-node 4 policy.py SOCKET SOCKET

The first half of the ranks trains, and has the weights by rows. The second half samples, and has
them by columns. With sockets, which stand for nodes, each half uses one of them.
"""
import argparse
import time
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import DeviceMesh, Shard, zeros

import objd.torch


def weights(mesh: Any, axis: int) -> dict[str, Any]:
    return {f"layer{number}": zeros(512, 512, device_mesh=mesh, placements=[Shard(axis)])
            for number in range(4)}


def train(socket: str | None, mesh: Any, steps: int) -> None:
    state = weights(mesh, 0)
    for step in range(1, steps + 1):
        for layer in state.values():
            layer += 1  # stands for the optimizer
        writer = objd.torch.CheckpointWriter(socket, "policy", step=step, keep=1, replicas=1)
        dcp.save(state, storage_writer=writer, process_group=mesh.get_group())


def sample(socket: str | None, mesh: Any, steps: int) -> None:
    state = weights(mesh, 1)
    reader = objd.torch.CheckpointReader(socket, "policy")
    step = loads = 0
    while step < steps:
        step = reader.load_newer(state, step, timeout=120, process_group=mesh.get_group())
        loads += 1
        if not all((layer.to_local() == step).all() for layer in state.values()):
            raise RuntimeError(f"these are not the weights of step {step}")
        time.sleep(0.1)  # stands for the rollouts; the trainers go on meanwhile
    if mesh.get_local_rank() == 0:
        print(f"the samplers loaded {loads} steps, each of them whole; the last was {step}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=8)
    parser.add_argument("sockets", nargs="*")
    options = parser.parse_args()
    dist.init_process_group("gloo")
    halves = torch.arange(dist.get_world_size()).view(2, -1)
    mesh = DeviceMesh("cpu", halves, mesh_dim_names=("role", "shard"))
    role = mesh.get_local_rank("role")
    socket = options.sockets[role % len(options.sockets)] if options.sockets else None

    (train, sample)[role](socket, mesh["shard"], options.steps)

    dist.barrier()
    if dist.get_rank() == 0:
        objd.torch.CheckpointWriter(socket, "policy").delete()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
