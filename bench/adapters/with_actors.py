# SPDX-License-Identifier: Apache-2.0
"""Tensors from an actor of Ray to one on another node, beside Ray's object store and Gloo."""
import functools
import time
from collections.abc import Iterator
from typing import Any

import ray
import ray.experimental.collective
import torch

import isolation
import objd.ray
from timing import KIB, MIB, Bench, Row, check, size_text

TENSORS = 16
FREE_SECONDS = 0.1  # Ray frees the last result in the background
BASELINES = {"Ray's object store": None, "Ray's Gloo transport": "gloo"}


class Actor:
    def prepare(self, size: int) -> None:
        self._weights = [torch.full((size // TENSORS // 2,), number, dtype=torch.bfloat16)
                         for number in range(TENSORS)]

    def give(self) -> list[Any]:
        return self._weights

    def take(self, weights: list[Any]) -> bool:
        """It reads an element of each page."""
        return [int(each[::2 * KIB].min()) for each in weights] == list(range(TENSORS))


def rows(bench: Bench) -> Iterator[Row]:
    objd.ray.register()
    nodes = [{"OBJD_SOCKET": str(store.socket)} for store in (bench.near, bench.far)]
    cluster = isolation.start_ray(nodes, (80 if bench.is_quick else 640) * MIB)
    try:
        kind = ray.remote(enable_tensor_transport=True)(Actor)
        source, user = (kind.options(resources={f"node{rank}": 1}).remote() for rank in (0, 1))
        ray.experimental.collective.create_collective_group([source, user], backend="torch_gloo")

        def move(transport: str | None) -> object:
            give = source.give.options(tensor_transport=transport) if transport else source.give
            reference = give.remote()
            check(ray.get(user.take.remote(reference), timeout=120), "an actor")
            return reference

        for size in [64 * KIB] if bench.is_quick else [64 * KIB, 128 * MIB]:
            ray.get(source.prepare.remote(size))
            for baseline, transport in BASELINES.items():
                yield bench.compare(f"Ray, {size_text(size)} to another node", lambda: move("objd"),
                                    baseline, functools.partial(move, transport),
                                    before=lambda: time.sleep(FREE_SECONDS))
    finally:
        ray.shutdown()
        cluster.shutdown()
