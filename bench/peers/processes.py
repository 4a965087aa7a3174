# SPDX-License-Identifier: Apache-2.0
"""A cluster whose workers are plain processes, which take their calls from a Unix socket."""
import contextlib
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from multiprocessing.connection import Client, Connection
from typing import Any

from work import PLANS, ComparisonError, Node, Plan, Run, Times, Worker

DEADLINE_SECONDS = 60
_SOCKET = "workers.sock"  # in the working directory, which is the run's own


class Processes:
    def __init__(self) -> None:
        self._processes: list[subprocess.Popen[bytes]] = []
        self._connections: dict[int, Connection] = {}

    def launch(self, commands: list[list[str]], nodes: int) -> None:
        """Returns when the worker of each node is ready."""
        with socket.create_server(_SOCKET, family=socket.AF_UNIX) as listener:
            try:
                self._processes += [subprocess.Popen(command, stdin=subprocess.DEVNULL,
                                                     stdout=sys.stderr) for command in commands]
                self._accept(listener, nodes)
            finally:
                os.unlink(_SOCKET)

    def _accept(self, listener: socket.socket, nodes: int) -> None:
        listener.settimeout(0.1)
        deadline = time.monotonic() + DEADLINE_SECONDS
        while len(self._connections) < nodes:
            has_ended = any(process.poll() is not None for process in self._processes)
            if has_ended or time.monotonic() > deadline:
                raise ComparisonError("a worker did not start")
            with contextlib.suppress(TimeoutError):
                connection = Connection(listener.accept()[0].detach())
                self._connections[connection.recv()] = connection

    def start(self, rank: int, method: str, *arguments: object) -> None:
        try:
            self._connections[rank].send((method, arguments))
        except ConnectionError:
            raise ComparisonError(f"the worker of node {rank} has ended") from None

    def finish(self, rank: int) -> Any:
        if not self._connections[rank].poll(DEADLINE_SECONDS):
            raise ComparisonError(f"the worker of node {rank} hangs")
        try:
            return self._connections[rank].recv()
        except (EOFError, ConnectionError):
            raise ComparisonError(f"the worker of node {rank} has ended") from None

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()
        for process in self._processes:
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()


def measure(commands: list[list[str]], plan: Plan) -> tuple[str, Times]:
    with contextlib.closing(Processes()) as cluster:
        cluster.launch(commands, plan.nodes)
        return Run(cluster, plan).measure()


def run_worker(make_node: Callable[[int, Plan], Node], rank: int, plan_name: str) -> None:
    """Runs the calls of one node until the cluster is closed."""
    plan = PLANS[plan_name]
    with contextlib.closing(make_node(rank, plan)) as node:
        worker = Worker(node, plan)
        with Client(_SOCKET) as connection, contextlib.suppress(EOFError):
            connection.send(rank)
            while True:
                method, arguments = connection.recv()
                connection.send(getattr(worker, method)(*arguments))
