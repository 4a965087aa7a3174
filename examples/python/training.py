# SPDX-License-Identifier: Apache-2.0
"""Trains a small model, saves each step to the store, and resumes from the last checkpoint.

    torchrun --standalone --nproc-per-node 2 training.py SOCKET SOCKET

Each rank uses one of the sockets, which stand for nodes. Without any, it uses its machine's daemon.
"""
import argparse
import hashlib

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp

import objd
import objd.torch


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--name", default="run")
    parser.add_argument("--steps", type=int, default=6)
    parser.add_argument("--replicas", type=int)
    parser.add_argument("sockets", nargs="*")
    options = parser.parse_args()
    dist.init_process_group("gloo")
    rank = dist.get_rank()
    store = objd.connect(options.sockets[rank % len(options.sockets)] if options.sockets else None)

    torch.manual_seed(0)
    model = torch.nn.Linear(64, 64)
    state = {"model": model.state_dict(), "step": torch.tensor(0)}
    if (reader := objd.torch.CheckpointReader(store, options.name)).exists():
        dcp.load(state, storage_reader=reader)
    first = int(state["step"])

    parallel = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    writer = objd.torch.CheckpointWriter(store, options.name, replicas=options.replicas)
    for step in range(first, options.steps):
        batch = torch.randn(8, 64, generator=torch.Generator().manual_seed(1000 * step + rank))
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(parallel(batch), batch).backward()
        optimizer.step()
        state["step"] += 1
        dcp.save(state, storage_writer=writer)

    if rank == 0:
        digest = hashlib.sha256(repr(model.weight.tolist()).encode()).hexdigest()[:16]
        print(f"began at step {first}; weights {digest}")
    # PyTorch can deadlock if a DistributedDataParallel outlives its Gloo process group.
    del parallel
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
