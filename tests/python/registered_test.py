# SPDX-License-Identifier: Apache-2.0
"""Registered buffers are destinations of reads, and live as long as anything refers to them."""
import asyncio
import os

import numpy as np
import pytest

import objd
import support
from support import DEADLINE, MIB, Child

DATA = np.random.default_rng(1).bytes(2 * MIB)


@pytest.fixture
def file():
    with open(os.memfd_create("buffer"), "r+b") as opened:
        opened.truncate(4 * MIB)
        yield opened


@pytest.mark.parametrize("is_own_file", [False, True])
def test_reads_of_another_node_fill_the_buffer(nodes, file, is_own_file):
    first, second = nodes
    key, value = objd.Id.random(), objd.Id.random()
    first.put_many({key: DATA, value: {"w": np.arange(1000)}})
    buffer = second.register(file) if is_own_file else second.allocate(4 * MIB)
    assert buffer == bytes(4 * MIB)
    second.read_ranges_into([(key, 5, buffer[1:MIB])], DEADLINE)
    assert buffer[:MIB + 1] == b"\0" + DATA[5:MIB + 4] + b"\0"
    assert asyncio.run(second.aio.get_into(key, buffer[2 * MIB:], DEADLINE)) == len(DATA)
    assert second.get_into(key, buffer[:2 * MIB], DEADLINE) == len(DATA)
    assert buffer == DATA * 2 and key not in second
    assert not is_own_file or file.read() == DATA * 2
    second.get_into(value, {"w": np.frombuffer(buffer, int, 1000)}, DEADLINE)
    assert buffer[:8000] == np.arange(1000).tobytes()


@pytest.mark.parametrize("is_own_file", [False, True])
def test_the_last_view_gives_the_memory_back(file, is_own_file):
    with support.start(registered_memory_max="6M") as store:
        with store.register(file) if is_own_file else store.allocate(4 * MIB) as buffer:
            array = np.ndarray(8, "u1", buffer)
        with pytest.raises(objd.LimitError, match="registered_memory_max"):
            store.allocate(4 * MIB)
        array[:] = 1
        del array
        assert len(store.allocate(4 * MIB)) == 4 * MIB


def test_a_view_outlives_the_store_the_daemon_and_a_childs_copy(store):
    held = [store.allocate(MIB)[8:16]]

    def child():
        held.pop()[:] = b"a child!"
        yield

    with Child(child) as forked:
        forked.step()
    store.close()
    assert held[0] == b"a child!"
    with pytest.raises(objd.ClosedError):
        store.allocate(MIB)


def test_a_waiting_read_keeps_its_buffer(store):
    async def main():
        task = asyncio.create_task(store.aio.get_into("late", store.allocate(4 * MIB), DEADLINE))
        await asyncio.sleep(0)
        store.put("late", DATA)
        return await task

    assert asyncio.run(main()) == len(DATA)


def test_bad_arguments(store, file):
    reading, writing = os.pipe()
    with open(reading), open(writing), open(f"/proc/self/fd/{file.fileno()}", "rb") as read_only:
        for error, message, call in [
                (ValueError, "at least one", lambda: store.allocate(0)),
                (ValueError, "multiple", lambda: store.register(file, offset=1)),
                (ValueError, "ftruncate", lambda: store.register(file, 5 * MIB)),
                (ValueError, "empty", lambda: store.register(reading)),
                (ValueError, "reading and writing", lambda: store.register(read_only)),
                (TypeError, "descriptor", lambda: store.register("name"))]:
            with pytest.raises(error, match=message):
                call()
