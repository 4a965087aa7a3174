# SPDX-License-Identifier: Apache-2.0
"""The work that every system does, and how it is timed and checked.

Each node has one Worker, in a process of its own. Node 0 puts the objects and the others read
them, except in the reads from a random holder. A system supplies a Node, which makes its calls, and
a Cluster, which reaches the workers.
"""
import abc
import collections
import dataclasses
import random
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol

KIB, MIB = 1 << 10, 1 << 20
HOLDER, READER = 0, 1
SMALL = 4 * KIB

Data = bytes | memoryview
Times = dict[str, float]  # seconds, by the label of a row

_STRIDE = 64
_CONTENTS = 1 << 16  # so many consecutive objects differ from each other
_SETTLE_SECONDS = 0.05  # for the background work of puts and deletes


@dataclasses.dataclass(frozen=True)
class Plan:
    counts: dict[int, int]  # objects in a round, by size
    multi_get_count: int
    broadcast_size: int
    nodes: int
    rounds: int  # after one that warms up connections and memory
    memory_bytes: int  # of each node


PLANS = {
    "full": Plan({SMALL: 200, 64 * KIB: 200, MIB: 32, 64 * MIB: 2}, multi_get_count=1000,
                 broadcast_size=64 * MIB, nodes=5, rounds=5, memory_bytes=512 * MIB),
    "quick": Plan({SMALL: 10, MIB: 2}, multi_get_count=20, broadcast_size=MIB, nodes=3, rounds=1,
                  memory_bytes=96 * MIB),
}


class ComparisonError(Exception):
    """The run cannot give a valid result."""


class Item(NamedTuple):
    serial: int
    size: int
    handle: Any  # what a reader needs to get the object


class Node(abc.ABC):
    """One system's calls on one node. Only put() and the gets are timed."""

    @abc.abstractmethod
    def version(self) -> str: ...

    @abc.abstractmethod
    def prepare(self, serial: int, data: memoryview) -> tuple[Any, Any]:
        """Returns the key and the value for put(), in the form that suits the system best."""

    @abc.abstractmethod
    def put(self, key: Any, value: Any) -> Any:
        """Returns the object's handle."""

    @abc.abstractmethod
    def get(self, handle: Any) -> Data: ...

    @abc.abstractmethod
    def get_many(self, handles: list[Any]) -> Sequence[Data]: ...

    @abc.abstractmethod
    def delete(self, handles: list[Any]) -> None: ...

    def read(self, handle: Any) -> Data:
        """Like get(), but the reader's node need not keep a copy."""
        return self.get(handle)

    def has_any(self, handles: list[Any]) -> bool:
        """Whether this reader has a copy already. Some systems never keep one."""
        return False

    def get_broadcast(self, handle: Any) -> Data:
        return self.get(handle)

    def send_broadcast(self, handle: Any) -> None:
        """For a system whose holder must take part in a broadcast."""

    def serve(self) -> None:
        """For a system whose holder must run until the reader calls dismiss()."""

    def dismiss(self, holder: int) -> None:
        """Ends that holder's serve()."""

    def close(self) -> None:
        """Stops what this node has started."""


class Worker:
    """Times the calls of one node, and checks every byte between them."""

    def __init__(self, node: Node, plan: Plan) -> None:
        self._node = node
        # Each object is a different window into the same random bytes.
        largest = max(*plan.counts, plan.broadcast_size)
        self._bytes = random.Random(0).randbytes(largest + _CONTENTS * _STRIDE)
        self._received: Data = b""

    def version(self) -> str:
        return self._node.version()

    def put(self, serials: range, size: int) -> tuple[list[float], list[Item]]:
        times, items = [], []
        for serial in serials:
            start = serial % _CONTENTS * _STRIDE
            key, value = self._node.prepare(serial, memoryview(self._bytes)[start:start + size])
            started = time.perf_counter()
            handle = self._node.put(key, value)
            times.append(time.perf_counter() - started)
            items.append(Item(serial, size, handle))
        return times, items

    def get(self, items: list[Item]) -> list[float]:
        return self._time_each(self._node.get, items)

    def read(self, items: list[Item]) -> list[float]:
        return self._time_each(self._node.read, items)

    def _time_each(self, get: Callable[[Any], Data], items: list[Item]) -> list[float]:
        times = []
        clock = time.perf_counter
        for item in items:
            handle = item.handle
            started = clock()
            data = get(handle)
            times.append(clock() - started)
            self._check(item, data)
            del data  # or the next get's time would include this release
        return times

    def get_many(self, items: list[Item]) -> list[float]:
        handles = [item.handle for item in items]
        started = time.perf_counter()
        results = self._node.get_many(handles)
        seconds = time.perf_counter() - started
        for item, data in zip(items, results, strict=True):
            self._check(item, data)
        return [seconds]

    def require_cold(self, items: list[Item]) -> None:
        if self._node.has_any([item.handle for item in items]):
            raise ComparisonError("the reader has an object before its first get")

    def send_broadcast(self, items: list[Item]) -> None:
        self._node.send_broadcast(items[0].handle)

    def get_broadcast(self, items: list[Item], start: float) -> float:
        """Returns the time of arrival. The check waits, so that it delays no other reader."""
        time.sleep(max(start - time.monotonic(), 0))
        self._received = self._node.get_broadcast(items[0].handle)
        return time.monotonic()

    def check_broadcast(self, items: list[Item]) -> None:
        self._check(items[0], self._received)
        self._received = b""

    def serve(self) -> None:
        self._node.serve()

    def dismiss(self, holder: int) -> None:
        self._node.dismiss(holder)

    def delete(self, items: list[Item]) -> None:
        self._node.delete([item.handle for item in items])

    def _check(self, item: Item, data: Data) -> None:
        start = item.serial % _CONTENTS * _STRIDE
        if len(data) != item.size or not self._bytes.startswith(data, start):
            raise ComparisonError(f"object {item.serial} of {item.size} bytes came back wrong")


class Cluster(Protocol):
    def start(self, rank: int, method: str, *arguments: object) -> None:
        """Calls a method of a node's Worker, and does not wait."""

    def finish(self, rank: int) -> Any:
        """Returns the result of that call."""


def size_text(size: int) -> str:
    return f"{size // MIB} MiB" if size >= MIB else f"{size // KIB} KiB"


class Run:
    """Takes one system through a plan."""

    def __init__(self, cluster: Cluster, plan: Plan) -> None:
        self._cluster = cluster
        self._plan = plan
        self._next_serial = 0

    def measure(self) -> tuple[str, Times]:
        """Returns the system's version, and the median time of each row."""
        samples: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
        for number in range(1 + self._plan.rounds):
            for kind, label, times in self._round():
                samples[kind, label] += times if number > 0 else []
        kinds = [kind for kind, _ in samples]
        rows = sorted(samples, key=lambda row: kinds.index(row[0]))
        medians = {", ".join(row): statistics.median(samples[row]) for row in rows}
        return self._call(HOLDER, "version"), medians

    def _round(self) -> Iterator[tuple[str, str, list[float]]]:
        plan = self._plan
        for size, count in plan.counts.items():
            times, items = self._put(size, count)
            yield "put", size_text(size), times
            yield "local get", size_text(size), self._call(HOLDER, "get", items)
            yield "remote get", size_text(size), self._read("get", items)
            self._delete(items)
            items = self._put(size, count)[1]
            yield "remote read", size_text(size), self._read("read", items)
            self._delete(items)
        yield "remote read", f"{size_text(SMALL)} of a random holder", self._read_scattered()
        items = self._put(SMALL, plan.multi_get_count)[1]
        yield "multi-get", f"{len(items):,} x {size_text(SMALL)}", self._read("get_many", items)
        self._delete(items)
        items = self._put(plan.broadcast_size, 1)[1]
        label = f"{size_text(plan.broadcast_size)} to {plan.nodes - 1} nodes"
        yield "broadcast", label, [self._broadcast(items)]
        self._delete(items)

    def _call(self, rank: int, method: str, *arguments: object) -> Any:
        self._cluster.start(rank, method, *arguments)
        return self._cluster.finish(rank)

    def _put(self, size: int, count: int, rank: int = HOLDER) -> tuple[list[float], list[Item]]:
        serials = range(self._next_serial, self._next_serial + count)
        self._next_serial = serials.stop
        times, items = self._call(rank, "put", serials, size)
        time.sleep(_SETTLE_SECONDS)
        return times, items

    def _delete(self, items: list[Item], rank: int = HOLDER) -> None:
        self._call(rank, "delete", items)
        items.clear()  # Ray frees an object with its last reference
        time.sleep(_SETTLE_SECONDS)

    def _read(self, method: str, items: list[Item],
              holders: Sequence[int] = (HOLDER,)) -> list[float]:
        self._call(READER, "require_cold", items)
        for rank in holders:
            self._cluster.start(rank, "serve")
        times: list[float] = self._call(READER, method, items)
        for rank in holders:
            self._call(READER, "dismiss", rank)
            self._cluster.finish(rank)
        return times

    def _read_scattered(self) -> list[float]:
        holders = [rank for rank in range(self._plan.nodes) if rank != READER]
        count = self._plan.counts[SMALL] // len(holders)
        held = {rank: self._put(SMALL, count, rank)[1] for rank in holders}
        items = [item for its in held.values() for item in its]
        random.Random(self._next_serial).shuffle(items)
        times = self._read("read", items, holders)
        items.clear()
        for rank, its in held.items():
            self._delete(its, rank)
        return times

    def _broadcast(self, items: list[Item]) -> float:
        readers = range(READER, self._plan.nodes)
        for rank in readers:
            self._call(rank, "require_cold", items)
        start = time.monotonic() + 2 * _SETTLE_SECONDS
        for rank in readers:
            self._cluster.start(rank, "get_broadcast", items, start)
        self._call(HOLDER, "send_broadcast", items)
        end: float = max(self._cluster.finish(rank) for rank in readers)
        for rank in readers:
            self._call(rank, "check_broadcast", items)
        return end - start
