# SPDX-License-Identifier: Apache-2.0
"""A rank of MPI. An object is a range of the holder's window, and its handle is that range."""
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
        self._is_holder = rank == HOLDER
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
        return key

    def get(self, handle: slice) -> Data:
        if self._is_holder:
            return self._memory[handle]
        data = self._start_get(handle)
        self._window.Flush(HOLDER)
        return data

    def get_many(self, handles: list[Any]) -> Sequence[Data]:
        results = [self._start_get(handle) for handle in handles]
        self._window.Flush(HOLDER)
        return results

    def _start_get(self, handle: slice) -> memoryview:
        data = self._memory[handle]
        self._window.Get(data, HOLDER, handle.start)
        return data

    def get_broadcast(self, handle: slice) -> Data:
        data = self._memory[handle]
        MPI.COMM_WORLD.Bcast(data, HOLDER)
        return data

    def send_broadcast(self, handle: slice) -> None:
        self.get_broadcast(handle)

    def serve(self) -> None:
        MPI.COMM_WORLD.recv(source=READER)  # over TCP, the holder answers only within an MPI call

    def dismiss(self) -> None:
        MPI.COMM_WORLD.send(None, HOLDER)

    def delete(self, handles: list[Any]) -> None:
        self._used = 0

    def close(self) -> None:
        self._window.Unlock_all()


if __name__ == "__main__":
    run_worker(MpiNode, MPI.COMM_WORLD.Get_rank(), sys.argv[1])
