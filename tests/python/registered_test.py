# SPDX-License-Identifier: Apache-2.0
"""Registered buffers are destinations of reads, and live as long as anything refers to them."""
import asyncio
import os

import numpy as np
import pytest

import objd
import support
from support import DEADLINE, MIB, Background, Child
from support.places import is_here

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
    assert buffer == DATA * 2 and not is_here(second, key)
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


READS = {
    "get_into": lambda aio, key, buffer: aio.get_into(key, buffer, DEADLINE),
    "ranges": lambda aio, key, buffer: aio.read_ranges_into([(key, 0, np.asarray(buffer))], None),
    "wait_for": lambda aio, key, buffer: asyncio.wait_for(aio.get_into(key, buffer), 0.01)}


@pytest.mark.parametrize("read, end", [
    ("get_into", "cancel"), ("ranges", "cancel"), ("wait_for", "timeout"), ("get_into", "close"),
    ("get_into", "close and cancel")])
def test_an_interrupted_task_ends_only_when_nothing_can_write_to_its_buffer(nodes, read, end):
    async def interrupt():
        with support.stopped(store):
            task = asyncio.create_task(READS[read](store.aio, key, buffer))
            await asyncio.sleep(0)
            if "close" in end:
                store.close()
            for _ in range(3):
                assert not (await asyncio.wait([task], timeout=0.15))[0]
                if "cancel" in end:
                    task.cancel()
        await asyncio.wait([task], timeout=DEADLINE)
        buffer[:] = bytes(len(DATA))
        return asyncio.CancelledError if task.cancelled() else type(task.exception())

    nodes[0].put(key := objd.Id.random(), DATA)
    with objd.connect(nodes[1].socket) as store:
        buffer = store.allocate(len(DATA))
        assert asyncio.run(interrupt()) is {
            "timeout": asyncio.TimeoutError, "close": objd.ClosedError}.get(end,
                                                                            asyncio.CancelledError)
    assert nodes[1].read(key, DEADLINE) == DATA and buffer == bytes(len(DATA))
    nodes[0].delete(key)


def test_a_cancelled_read_into_other_memory_does_not_wait_for_objd(store):
    async def main():
        with support.stopped(store), pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(store.aio.get_into("late", buffer, None), 0.01)
        buffer[:] = b"mine"
        await store.aio.put("late", b"late")
        assert await store.aio.read("late") == b"late"

    buffer = bytearray(4)
    assert Background(lambda: asyncio.run(main())).result() is None
    assert buffer == b"mine"


def test_a_child_cannot_read_into_any_view_of_what_its_parent_has_allocated(store):
    store.put_many({"bytes": b"\1" * 64, "array": np.ones(8), "dict": {"w": [np.ones(8)]}})
    buffer = store.allocate(MIB)
    array = np.frombuffer(buffer)
    reads = [lambda calls: calls.get_into("bytes", buffer),
             lambda calls: calls.get_into("bytes", buffer[-64:].cast("Q")),
             lambda calls: calls.get_into("array", array[100:84:-2]),
             lambda calls: calls.get_into("dict", {"w": [array[8:16]]}),
             lambda calls: calls.read_ranges_into(
                 iter([("bytes", 0, bytearray(8)), ("bytes", 0, array[-1:])]),
                 return_exceptions=True)]

    def child():
        for read in reads:
            with pytest.raises(ValueError, match=rf"process {os.getppid()} .* allocate\(\)"):
                read(store)
            with pytest.raises(ValueError, match="allocate"):
                asyncio.run(read(objd.connect(store.socket).aio))
        own = store.allocate(64)
        assert store.get_into("bytes", own) == 64 and own == b"\1" * 64

        def grandchild():
            for target in own, buffer:
                with pytest.raises(ValueError, match="allocate"):
                    store.get_into("bytes", target)
            yield

        with Child(grandchild) as forked:
            forked.step()
        yield

    with Child(child) as forked:
        forked.step()
    assert buffer == bytes(MIB)
    assert store.get_into("bytes", buffer) == 64


def test_a_child_reads_into_a_file_that_its_parent_has_registered(store, file):
    store.put("a", b"shared")
    buffer = store.register(file)

    def child():
        store.get_into("a", buffer)
        yield

    with Child(child) as forked:
        forked.step()
    assert buffer[:6] == b"shared"
