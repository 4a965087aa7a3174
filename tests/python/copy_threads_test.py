# SPDX-License-Identifier: Apache-2.0
"""Each call that copies a large value has threads by default, and none with OBJD_COPY_THREADS=0.

A case prepares its call, and returns it with a function that returns the bytes that it has copied.
"""
import asyncio
import contextlib
import os
import pickle
import subprocess

import numpy as np
import pytest

import support
from ended_threads import HAS_CPUS, has_threads
from kv_pages import TIMEOUTS
from objd.kv import PrefixCache
from support import DEADLINE, wait_until

PIECE = 70_001
DATA = np.random.default_rng(1).bytes(PIECE * 180)  # 12 MiB
ARRAY = np.frombuffer(DATA, "u1")
PIECES = [DATA[start:start + PIECE] for start in range(0, len(DATA), PIECE)]
KEYS = [f"piece/{number}" for number in range(len(PIECES))]
CASES = []


def case(function):
    CASES.append(function)
    return function


def slots(memory):
    return [memoryview(memory)[start:start + PIECE] for start in range(0, len(DATA), PIECE)]


def in_new_loop(loops, call):
    """Closing a loop ends its executor's threads, so the loop outlasts the call."""
    loop = loops.enter_context(contextlib.closing(asyncio.new_event_loop()))
    return lambda: loop.run_until_complete(call())


@case
def put_bytes(store, _):
    return lambda: store.put("a", DATA), lambda: store.get_buffer("a")


@case
def put_array(store, _):
    return lambda: store.put("a", ARRAY), lambda: store.get("a")


@case
def put_pickle_with_buffers(store, _):
    value = [np.frombuffer(piece, "u1") for piece in PIECES]
    return lambda: store.put("a", value), lambda: b"".join(store.get("a"))


@case
def put_buffers(store, _):
    return lambda: store.put_buffers({"a": PIECES}), lambda: store.get_buffer("a")


@case
def put_many(store, _):
    return lambda: store.put_many(zip(KEYS, PIECES)), lambda: b"".join(store.get_buffers(KEYS))


@case
def put_of_unpickled_store(store, stack):
    other = stack.enter_context(pickle.loads(pickle.dumps(store)))
    return lambda: other.put("a", DATA), lambda: store.get_buffer("a")


@case
def aio_put(store, stack):
    return in_new_loop(stack, lambda: store.aio.put("a", DATA)), lambda: store.get_buffer("a")


@case
def aio_put_many(store, stack):
    return (in_new_loop(stack, lambda: store.aio.put_many(zip(KEYS, PIECES))),
            lambda: b"".join(store.get_buffers(KEYS)))


def result_of(store, value, call):
    store.put("a", value)
    results = []
    return lambda: results.append(call()), results.pop


@case
def get_bytes(store, _):
    return result_of(store, DATA, lambda: store.get("a"))


@case
def get_bytearray(store, _):
    return result_of(store, bytearray(DATA), lambda: store.get("a"))


@case
def get_copy_of_array(store, _):
    return result_of(store, ARRAY, lambda: store.get("a", copy=True))


@case
def read(store, _):
    return result_of(store, DATA, lambda: store.read("a"))


@case
def get_into_buffer(store, _):
    store.put("a", DATA)
    target = bytearray(len(DATA))
    return lambda: store.get_into("a", target), lambda: target


@case
def get_into_array_in_fortran_order(store, _):
    store.put("a", [ARRAY.reshape(180, PIECE).T])  # alone, it would be stored row-major
    target = np.zeros((PIECE, 180), "u1", order="F")
    return lambda: store.get_into("a", [target]), lambda: target.tobytes("F")


@case
def read_ranges_into_registered_memory(store, _):
    store.put_many(zip(KEYS, PIECES))
    target = store.allocate(len(DATA))
    ranges = [(key, 0, slot) for key, slot in zip(KEYS, slots(target))]
    return lambda: store.read_ranges_into(ranges), lambda: target


@case
def aio_read_ranges_into(store, stack):
    store.put("a", DATA)
    target = bytearray(len(DATA))
    ranges = [("a", 0, target)]
    return in_new_loop(stack, lambda: store.aio.read_ranges_into(ranges)), lambda: target


def cache_of(store, stack):
    return stack.enter_context(PrefixCache("cache", store.socket, **TIMEOUTS))


def read_page(cache):
    target = bytearray(len(DATA))
    assert cache.read(["a"], [target]).result() == [True]
    return target


@case
def cache_write(store, stack):
    cache = cache_of(store, stack)
    return lambda: cache.write(["a"], [DATA]).result(), lambda: read_page(cache)


@case
def cache_read(store, stack):
    cache, results = cache_of(store, stack), []
    cache.write(["a"], [DATA]).result()
    return lambda: results.append(read_page(cache)), results.pop


@case
def cache_read_of_held_page(store, stack):
    cache, results = cache_of(store, stack), []
    cache.write(["a"], [DATA]).result()
    assert stack.enter_context(cache.hold(["a"])).result() == [True]
    return lambda: results.append(read_page(cache)), results.pop


@case
def cache_read_into_blocks(store, stack):
    cache, target = cache_of(store, stack), np.zeros((180, 2, PIECE), "u1")
    cache.write(["a"], [DATA]).result()
    blocks = cache.register_layout(target).blocks([1])
    held = stack.enter_context(cache.hold(["a"]))  # so that only the copy into the blocks is left
    assert held.result() == [True]
    return lambda: cache.read(["a"], blocks).result(), lambda: target[:, 1].tobytes()


def run(prepare):
    """Checks the bytes, and returns whether the call has had threads."""
    with support.start("128M") as store, contextlib.ExitStack() as stack:
        call, copied = prepare(store, stack)
        result = has_threads(call)
        is_right = bytes(copied()) == DATA
        assert is_right
        return result


@pytest.mark.parametrize("prepare", CASES)
def test_a_large_copy_has_threads_by_default(prepare, monkeypatch):
    monkeypatch.delenv("OBJD_COPY_THREADS", raising=False)
    wait_until(lambda: run(prepare) == HAS_CPUS)  # objd may grant a batch in small steps


@pytest.mark.parametrize("prepare", CASES)
def test_the_setting_turns_the_threads_off(prepare, monkeypatch):
    monkeypatch.setenv("OBJD_COPY_THREADS", "0")
    assert not run(prepare)


@pytest.mark.parametrize("word", ["no", "False", "OFF"])
def test_the_setting_may_be_a_word(word, monkeypatch):
    monkeypatch.setenv("OBJD_COPY_THREADS", word)
    assert not run(put_bytes)


def test_a_caller_with_one_cpu_copies_alone():
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(before)})
    try:
        assert not run(put_bytes) and not run(get_into_buffer)
    finally:
        os.sched_setaffinity(0, before)


@pytest.mark.parametrize("target", [np.zeros((PIECE, 180), "u1"),
                                    np.zeros((PIECE, 360), "u1")[:, ::2]])
def test_a_large_array_of_another_layout_gets_its_elements(store, target):
    store.put("a", value := ARRAY.reshape(180, PIECE).T)
    store.get_into("a", target)
    assert np.array_equal(target, value)


def test_objctl_stores_a_large_pipe(store):
    subprocess.run(["objctl", "--socket", store.socket, "put", "--name", "a", "-"], input=DATA,
                   check=True, stdout=subprocess.DEVNULL, timeout=DEADLINE)
    is_right = store.get_buffer("a") == DATA
    assert is_right
