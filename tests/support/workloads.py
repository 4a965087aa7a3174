# SPDX-License-Identifier: Apache-2.0
"""Calls that go on in the background while a test restarts or upgrades daemons."""
import contextlib
import random
import threading

from support.processes import Background
from support.stores import MIB
from support.waiting import DEADLINE


def content(key, size=MIB // 4):
    return random.Random(key).randbytes(size)


@contextlib.contextmanager
def load(*workers):
    """Runs each worker in a loop, and fails if one does."""
    stop = threading.Event()

    def repeat(worker):
        rounds = 0
        while not stop.is_set() or rounds == 0:
            worker(rounds)
            rounds += 1
        return rounds

    threads = [Background(lambda worker=worker: repeat(worker)) for worker in workers]
    try:
        yield
    finally:
        stop.set()
    for thread in threads:
        assert isinstance(thread.result(), int), repr(thread.outcome)


def exchange(writer, reader, name, size, **options):
    def one(number):
        key = f"{name}/{number}"
        writer.put(key, content(key, size), timeout=DEADLINE, **options)
        assert reader.get(key, DEADLINE) == content(key, size)
        assert reader.read_range(key, 1, 50, DEADLINE) == content(key, size)[1:51]
        writer.delete(key)
        assert not any(reader.lookup([key], DEADLINE))
    return one
