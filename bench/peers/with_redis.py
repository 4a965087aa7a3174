# SPDX-License-Identifier: Apache-2.0
"""A worker of Redis. The holder runs the server and uses its Unix socket; readers use TCP."""
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import Any

import redis

from processes import DEADLINE_SECONDS, run_worker
from work import HOLDER, MIB, Data, Node, Plan

_SOCKET = "redis.sock"
_SERVER = ["redis-server", "--bind", "127.0.0.1", "--port", "6379", "--unixsocket", _SOCKET,
           "--save", "", "--appendonly", "no"]


def _connect(url: str) -> Any:
    deadline = time.monotonic() + DEADLINE_SECONDS
    pool = redis.ConnectionPool.from_url(url, socket_read_size=MIB)
    while True:
        try:
            return redis.Redis(connection_pool=pool, single_connection_client=True)
        except redis.ConnectionError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)


class RedisNode(Node):
    def __init__(self, rank: int, plan: Plan) -> None:
        is_holder = rank == HOLDER
        self._server = subprocess.Popen(_SERVER, stdout=subprocess.DEVNULL) if is_holder else None
        self._client = _connect(f"unix://{os.path.abspath(_SOCKET)}" if is_holder
                                else "redis://127.0.0.1:6379")

    def version(self) -> str:
        parser = "with" if redis.utils.HIREDIS_AVAILABLE else "without"
        server = self._client.info()["redis_version"]
        return f"{server} (redis-py {redis.__version__} {parser} hiredis)"

    def prepare(self, serial: int, data: memoryview) -> tuple[Any, Any]:
        return b"%d" % serial, data

    def put(self, key: Any, value: Any) -> Any:
        self._client.set(key, value)
        return key

    def get(self, handle: Any) -> Data:
        data: bytes = self._client.get(handle)
        return data

    def get_many(self, handles: list[Any]) -> Sequence[Data]:
        results: list[bytes] = self._client.mget(handles)
        return results

    def delete(self, handles: list[Any]) -> None:
        self._client.delete(*handles)

    def close(self) -> None:
        if self._server is not None:
            self._server.terminate()
            self._server.wait()


if __name__ == "__main__":
    run_worker(RedisNode, int(sys.argv[2]), sys.argv[1])
