# SPDX-License-Identifier: Apache-2.0
"""The worker of recovery_test.py. It resumes from the store, and follows the file plan.json.

With the arguments RANKS STEPS it trains alone and without a store, and prints the weights' digest.
"""
import hashlib
import json
import os
import pathlib
import signal
import socket
import sys

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp

from objd.torch import CheckpointReader, CheckpointWriter, Dataset

RATE = 0.02
DIVERGING_RATE = 20.0


class Source:
    """Has so many samples that the last steps need some which no rank has read before."""
    reads = 0

    def __len__(self):
        return 256

    def __getitem__(self, index):
        self.reads += 1
        point = torch.randn(16, generator=torch.Generator().manual_seed(range(len(self))[index]))
        return point, point.flip(0).sin()


class Rank:
    """Data-parallel SGD with momentum. Each rank saves its generator, so each host has a shard."""

    def __init__(self, number, samples):
        torch.manual_seed(0)
        self.samples = samples
        self.model = torch.nn.Sequential(
            torch.nn.Linear(16, 64), torch.nn.Tanh(), torch.nn.Linear(64, 16))
        self.random = torch.Generator().manual_seed(number).get_state()
        self.state = {"model": self.model.state_dict(), f"random{number}": self.random,
                      "momentum": torch.zeros_like(self.weights()), "step": torch.tensor(0)}

    @property
    def step(self):
        return int(self.state["step"])

    def weights(self):
        return torch.nn.utils.parameters_to_vector(self.model.parameters()).detach()

    def digest(self):
        return hashlib.sha256(self.weights().numpy().tobytes()).hexdigest()

    def gradient(self):
        generator = torch.Generator().set_state(self.random)
        batch = torch.randint(len(self.samples), (4,), generator=generator).tolist()
        self.random.copy_(generator.get_state())
        [(points, targets)] = torch.utils.data.DataLoader(self.samples, batch_sampler=[batch])
        self.loss = torch.nn.functional.mse_loss(self.model(points), targets)
        return torch.nn.utils.parameters_to_vector(
            torch.autograd.grad(self.loss, self.model.parameters()))

    def update(self, gradients, rate):
        momentum = self.state["momentum"].mul_(0.5).add_(sum(gradients))
        tensors = self.state["model"].values()
        for tensor, part in zip(tensors, momentum.split([each.numel() for each in tensors])):
            tensor.sub_(rate * part.view_as(tensor))
        self.state["step"] += 1


def train_alone(rank_count, steps):
    ranks = [Rank(number, Source()) for number in range(rank_count)]
    for _ in range(steps):
        gradients = [rank.gradient() for rank in ranks]
        for rank in ranks:
            rank.update(gradients, RATE)
    print(ranks[0].digest())


def train(rank, until, rate=RATE):
    while rank.step < until:
        # Unlike all_reduce, this adds in the order of train_alone.
        own = rank.gradient()
        gradients = [torch.empty_like(own) for _ in range(dist.get_world_size())]
        dist.all_gather(gradients, own)
        rank.update(gradients, rate)
        dcp.save(rank.state,
                 storage_writer=CheckpointWriter("run", step=rank.step, keep=4, replicas=2))


def report(name, **facts):
    draft = pathlib.Path(f"draft{dist.get_rank()}")
    draft.write_text(json.dumps(facts))
    draft.rename(f"{name}.{dist.get_rank()}")


def work(attempt, until, detour=None, is_last=False):
    dist.init_process_group("gloo")
    # The host that will be lost loads the data set.
    source = Source()
    has_source = attempt > 0 or socket.gethostname() == "host2"
    rank = Rank(dist.get_rank(), Dataset(None, "points", source if has_source else None))
    if (reader := CheckpointReader("run")).exists():
        dcp.load(rank.state, storage_reader=reader)
    facts = {"pid": os.getpid(), "host": socket.gethostname(), "resumed": rank.step}
    if detour:
        good, bad = detour
        train(rank, good)
        train(rank, bad, DIVERGING_RATE)
        facts["diverged_loss"] = rank.loss.item()
        dcp.load(rank.state, storage_reader=CheckpointReader("run", step=good))
    train(rank, until)
    was_read = source.reads > 3  # a data set that exists compares three samples
    report(f"report{attempt}", **facts, read_source=was_read, weights=rank.digest())
    # The other ranks wait in a collective, which fails when this one is killed.
    if not is_last and socket.gethostname() == "host2":
        signal.pause()
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    torch.set_num_threads(1)
    if sys.argv[1:]:
        train_alone(*map(int, sys.argv[1:]))
    else:
        work(**json.loads(pathlib.Path("plan.json").read_text()))
