# SPDX-License-Identifier: Apache-2.0
"""A worker of Redis. Each node runs a server and uses its Unix socket; readers use TCP."""
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import Any

import redis

from processes import DEADLINE_SECONDS, run_worker
from work import HOLDER, MIB, Data, Node, Plan

_FIRST_PORT = 6379
_SERVER = ["redis-server", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]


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
        socket = os.path.abspath(f"redis{rank}.sock")
        self._rank = rank
        self._server = subprocess.Popen(
            [*_SERVER, "--port", str(_FIRST_PORT + rank), "--unixsocket", socket],
            stdout=subprocess.DEVNULL)
        self._clients = [_connect(f"unix://{socket}" if each == rank
                                  else f"redis://127.0.0.1:{_FIRST_PORT + each}")
                         for each in range(plan.nodes)]
        self._client = self._clients[rank]

    def version(self) -> str:
        parser = "with" if redis.utils.HIREDIS_AVAILABLE else "without"
        server = self._client.info()["redis_version"]
        return f"{server} (redis-py {redis.__version__} {parser} hiredis)"

    def prepare(self, serial: int, data: memoryview) -> tuple[Any, Any]:
        return b"%d" % serial, data

    def put(self, key: Any, value: Any) -> Any:
        self._client.set(key, value)
        return self._rank, key

    def get(self, handle: Any) -> Data:
        data: bytes = self._clients[handle[0]].get(handle[1])
        return data

    def get_many(self, handles: list[Any]) -> Sequence[Data]:
        results: list[bytes] = self._clients[HOLDER].mget([key for _, key in handles])
        return results

    def delete(self, handles: list[Any]) -> None:
        self._client.delete(*(key for _, key in handles))

    def close(self) -> None:
        self._server.terminate()
        self._server.wait()


if __name__ == "__main__":
    run_worker(RedisNode, int(sys.argv[2]), sys.argv[1])
