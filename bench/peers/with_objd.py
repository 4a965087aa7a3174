# SPDX-License-Identifier: Apache-2.0
"""A worker and its objd, which uses TCP as if the nodes were on different hosts."""
import os
import sys
from collections.abc import Sequence
from typing import Any

import objd
from processes import run_worker
from work import HOLDER, Data, Node, Plan

_DIRECTORY = "127.0.0.1:7462"  # the network namespace is the run's own


class ObjdNode(Node):
    def __init__(self, rank: int, plan: Plan) -> None:
        os.environ["UCX_TLS"] = "tcp"
        directory = {"directory_listen" if rank == HOLDER else "directory": _DIRECTORY}
        self._store = objd.start(plan.memory_bytes, listen="127.0.0.1:0", net_devices="lo",
                                 transport="ucx", same_host="off", **directory)
        self._buffer = memoryview(bytearray(max(plan.counts)))  # reused, like the window of MPI

    def version(self) -> str:
        return objd.__version__

    def prepare(self, serial: int, data: memoryview) -> tuple[Any, Any]:
        return objd.Id.random(), data

    def put(self, key: Any, value: Any) -> Any:
        self._store.put(key, value)
        return key

    def get(self, handle: Any) -> Data:
        return self._store.get_buffer(handle)

    def read(self, handle: Any) -> Data:
        return self._buffer[:self._store.get_into(handle, self._buffer)]

    def get_many(self, handles: list[Any]) -> Sequence[Data]:
        return self._store.get_buffers(handles)

    def has_any(self, handles: list[Any]) -> bool:
        return any(found.place.startswith("local") for found in self._store.lookup(handles, 0))

    def delete(self, handles: list[Any]) -> None:
        for handle in handles:
            self._store.delete(handle)

    def close(self) -> None:
        self._store.close()


if __name__ == "__main__":
    run_worker(ObjdNode, int(sys.argv[2]), sys.argv[1])
