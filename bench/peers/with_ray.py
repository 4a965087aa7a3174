# SPDX-License-Identifier: Apache-2.0
"""Runs a plan on Ray, with one raylet and one actor for each node. Writes the result as JSON."""
import json
import pathlib
import sys
from collections.abc import Sequence
from typing import Any

import numpy
import ray
import ray.experimental

from isolation import start_ray
from work import KIB, PLANS, Data, Node, Plan, Run, Worker

# A get copies bytes. It does not copy an array, but unpickles it, which costs more below this size.
_ARRAY_MIN = 256 * KIB


class RayNode(Node):
    def version(self) -> str:
        return str(ray.__version__)

    def prepare(self, serial: int, data: memoryview) -> tuple[Any, Any]:
        return None, bytes(data) if len(data) < _ARRAY_MIN else numpy.frombuffer(data, "u1")

    def put(self, key: Any, value: Any) -> Any:
        return ray.put(value)

    def get(self, handle: Any) -> Data:
        data: Data = ray.get(handle)
        return data

    def get_many(self, handles: list[Any]) -> Sequence[Data]:
        results: list[Data] = ray.get(handles)
        return results

    def has_any(self, handles: list[Any]) -> bool:
        here = ray.get_runtime_context().get_node_id()
        places = ray.experimental.get_object_locations(handles).values()
        # An object without a location has travelled inside a message.
        return any(here in place["node_ids"] or not place["node_ids"] for place in places)

    def delete(self, handles: list[Any]) -> None:
        """Ray frees an object with its last reference."""


class Actors:
    def __init__(self, plan: Plan) -> None:
        self._cluster = start_ray([{}] * plan.nodes, plan.memory_bytes)
        actor = ray.remote(Worker)
        self._actors = [actor.options(resources={f"node{rank}": 1}).remote(RayNode(), plan)
                        for rank in range(plan.nodes)]
        ray.get([each.version.remote() for each in self._actors])
        self._calls: dict[int, Any] = {}

    def start(self, rank: int, method: str, *arguments: object) -> None:
        self._calls[rank] = getattr(self._actors[rank], method).remote(*arguments)

    def finish(self, rank: int) -> Any:
        return ray.get(self._calls.pop(rank), timeout=60)

    def close(self) -> None:
        ray.shutdown()
        self._cluster.shutdown()


def main(plan_name: str, result: str) -> None:
    cluster = Actors(PLANS[plan_name])
    try:
        pathlib.Path(result).write_text(json.dumps(Run(cluster, PLANS[plan_name]).measure()))
    finally:
        cluster.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
