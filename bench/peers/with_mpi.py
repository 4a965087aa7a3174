# SPDX-License-Identifier: Apache-2.0
"""A rank of MPI. An object is a range of its holder's window, and its handle names both."""
import sys
from collections.abc import Sequence
from typing import Any

import mpi4py

mpi4py.rc.thread_level = "single"  # Open MPI 4 has no threaded one-sided calls over TCP

from mpi4py import MPI  # noqa: E402

from processes import run_worker  # noqa: E402
from work import HOLDER, READER, Data, Node, Plan  # noqa: E402


class MpiNode(Node):
    def __init__(self, rank: int, plan: Plan) -> None:
        self._rank = rank
        self._window = MPI.Win.Allocate(plan.memory_bytes, comm=MPI.COMM_WORLD)
        self._window.Lock_all(MPI.MODE_NOCHECK)
        # A reader receives an object at the offset that it has at the holder.
        self._memory = memoryview(self._window.tomemory())  # type: ignore[arg-type]
        self._used = 0

    def version(self) -> str:
        return f"{'.'.join(map(str, MPI.get_vendor()[1]))} (mpi4py {mpi4py.__version__})"

    def prepare(self, serial: int, data: memoryview) -> tuple[Any, Any]:
        self._used += len(data)
        return slice(self._used - len(data), self._used), data

    def put(self, key: Any, value: Any) -> Any:
        self._memory[key] = value
        self._window.Sync()
        return self._rank, key

    def get(self, handle: tuple[int, slice]) -> Data:
        holder, place = handle
        if holder == self._rank:
            return self._memory[place]
        data = self._start_get(holder, place)
        self._window.Flush(holder)
        return data

    def get_many(self, handles: list[Any]) -> Sequence[Data]:
        results = [self._start_get(*handle) for handle in handles]
        self._window.Flush(HOLDER)
        return results

    def _start_get(self, holder: int, place: slice) -> memoryview:
        data = self._memory[place]
        self._window.Get(data, holder, place.start)
        return data

    def get_broadcast(self, handle: tuple[int, slice]) -> Data:
        data = self._memory[handle[1]]
        MPI.COMM_WORLD.Bcast(data, HOLDER)
        return data

    def send_broadcast(self, handle: tuple[int, slice]) -> None:
        self.get_broadcast(handle)

    def serve(self) -> None:
        MPI.COMM_WORLD.recv(source=READER)  # over TCP, the holder answers only within an MPI call

    def dismiss(self, holder: int) -> None:
        MPI.COMM_WORLD.send(None, holder)

    def delete(self, handles: list[Any]) -> None:
        self._used = 0

    def close(self) -> None:
        self._window.Unlock_all()


if __name__ == "__main__":
    run_worker(MpiNode, MPI.COMM_WORLD.Get_rank(), sys.argv[1])
