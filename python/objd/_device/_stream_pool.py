# SPDX-License-Identifier: Apache-2.0
"""Lends each thread that copies in the background a stream of a device.

Work on a stream runs in order, so a copy on a shared stream would wait for whatever the copies
before it wait for. A thread keeps no stream beyond its call: PyTorch hands out the same 32 streams
in turn, so new streams for new threads would soon be those of the engine.
"""
import contextlib
import dataclasses
import os
import threading
from collections.abc import Iterator
from typing import Any

_STREAMS_MAX = 8  # the loads and the saves of a device together take half of PyTorch's streams


@dataclasses.dataclass
class _Entry:
    stream: Any
    users: int = 0

    def is_free(self) -> bool:
        """A call that had nothing to copy leaves its stream waiting for the caller's work."""
        return self.users == 0 and (not hasattr(self.stream, "query") or self.stream.query())


class _Pool:
    def __init__(self) -> None:
        self.lock = threading.Lock()  # guards the entries
        self.entries: list[_Entry] = []


_pools: dict[tuple[Any, bool], _Pool] = {}
os.register_at_fork(after_in_child=_pools.clear)  # a child may have inherited a held lock


@contextlib.contextmanager
def borrowed(backend: Any, device: Any, is_save: bool) -> Iterator[Any]:
    """Yields an idle stream. At the limit, saves share one with saves, and loads with loads."""
    pool = _pools.setdefault((device, is_save), _Pool())
    with pool.lock:
        entry = next(filter(_Entry.is_free, pool.entries), None)
        if entry is None and len(pool.entries) < _STREAMS_MAX:
            pool.entries.append(entry := _Entry(backend.Stream(device)))
        elif entry is None:
            entry = min(pool.entries, key=lambda each: each.users)
        entry.users += 1
    try:
        yield entry.stream
    finally:
        with pool.lock:
            entry.users -= 1
