# SPDX-License-Identifier: Apache-2.0
"""Starts the servers and the client of each system. The network namespace is the run's own."""
import contextlib
import json
import os
import re
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from compare import ComparisonError

_DIRECTORY = "127.0.0.1:6000"
_SPARE_MIB = 128  # of each node, for the keys that serve one row
_FAIR_PORT = 10000
# The first port, and the command without its port.
SERVERS = {
    "Redis": (7000, ["redis-server", "--bind", "127.0.0.1", "--save", "", "--port"]),
    "memcached": (8000, ["memcached", "--listen=127.0.0.1", "--threads=1", "--user=root",
                         "--memory-limit=65536", "--max-reqs-per-event=1000", "--port"]),
}


class Round(NamedTuple):
    median_seconds: float
    mean_seconds: float
    cpu_seconds: float  # of all processes, for one call
    ranges: float
    direct_ranges: float = 0


def parse_round(line: str) -> Round:
    if not line:
        raise ComparisonError("a client has failed")
    return Round(*map(float, line.split()))


def version_of(program: str) -> str:
    text = subprocess.check_output([program, "--version"], text=True)
    return str(re.findall(r"\d+\.\d+\.\d+", text)[0])


class System(contextlib.ExitStack):
    def __init__(self) -> None:
        super().__init__()
        self._servers: list[subprocess.Popen[str]] = []
        self.client_arguments: list[str] = []

    def _start(self, *command: str, **streams: Any) -> subprocess.Popen[str]:
        process = self.enter_context(subprocess.Popen(command, text=True, **streams))
        self.callback(process.kill)
        return process

    def _start_server(self, *command: str) -> None:
        self._servers.append(self._start(*command, stdout=subprocess.DEVNULL))

    def _await_servers(self, name: str, addresses: list[str],
                       is_ready: Callable[[str], bool]) -> None:
        deadline = time.monotonic() + 60
        while not all(map(is_ready, addresses)):
            if time.monotonic() > deadline or any(server.poll() for server in self._servers):
                raise ComparisonError(f"{name} did not start")
            time.sleep(0.1)

    def _start_client(self, name: str, addresses: list[str]) -> None:
        self.client_arguments = [" ".join(str(server.pid) for server in self._servers), *addresses]
        self._client = self._start("spread_work", name, *self.client_arguments,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def run(self, work: str, keys: int = 1, calls: int = 1) -> Round:
        assert self._client.stdout
        print(work, keys, calls, file=self._client.stdin, flush=True)
        return parse_round(self._client.stdout.readline())


class Peer(System):
    def start(self, name: str, holders: int) -> None:
        first_port, command = SERVERS[name]
        ports = [str(first_port + holder) for holder in range(holders)]
        for port in ports:
            self._start_server(*command, port)
        self._await_servers(name, ports, self._listens)
        self._start_client(name, ports)

    def start_fair_redis(self, kind: str, holders: int) -> None:
        """With a "copy" on the reader's machine, or with a "replica" of each server."""
        command = SERVERS["Redis"][1]
        ports = [str(_FAIR_PORT + holder) for holder in range(holders + (kind == "copy"))]
        for port in ports:
            self._start_server(*command, port, "--repl-diskless-sync-delay", "0")
            if kind == "replica":
                self._start_server(*command, str(int(port) + holders), "--replicaof", "127.0.0.1",
                                   port, "--dbfilename", f"{port}.rdb")
        self._await_servers("Redis", ports, self._listens)
        self._start_client(kind, ports)

    @staticmethod
    def _listens(port: str) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", int(port))) == 0


class Objd(System):
    def start(self, holders: int, keys: int, flags: list[str]) -> None:
        memory_mib = _SPARE_MIB + keys // holders * 5 // 1024  # 5 KiB for each key
        sockets = self.start_nodes(1 + holders, memory_mib, flags, keys)
        self._reader = sockets[0]
        self._start_client("objd", sockets)

    def start_nodes(self, nodes: int, memory_mib: int, flags: list[str],
                    keys: int = 0) -> list[str]:
        """Returns their sockets, once all have joined a new directory."""
        common = [f"--config={os.devnull}", "--net-devices=lo", "--log-level=error"]

        def new_state() -> str:
            return "--state-directory=" + tempfile.mkdtemp(dir=os.getcwd())

        self._start_server("objdir", *common, new_state(), f"--listen={_DIRECTORY}",
                           "--lease-ms=60000", "--rebuild-grace-ms=100")
        sockets = [os.path.abspath(f"{node}.sock") for node in range(nodes)]
        for path in sockets:
            self._start_server(
                "objd", *common, new_state(), f"--socket={path}",
                f"--object-store-memory={memory_mib}M",
                f"--objects-max={65536 + keys}", "--listen=127.0.0.1:0", "--same-host=off",
                "--transport=ucx", f"--directory={_DIRECTORY}", "--heartbeat-ms=5000", *flags)
        self._await_servers("objd", sockets,
                            lambda path: bool(self._status(path).get("has_leader")))
        return sockets

    @staticmethod
    def _status(path: str) -> dict[str, Any]:
        text = subprocess.run(["objctl", "--socket", path, "status", "--json"],
                              capture_output=True).stdout
        return dict(json.loads(text or "{}").get("cluster", {}))

    def run(self, work: str, keys: int = 1, calls: int = 1) -> Round:
        before = self._status(self._reader)["direct"]["reads"]
        result = super().run(work, keys, calls)
        return result._replace(direct_ranges=self._status(self._reader)["direct"]["reads"] - before)
