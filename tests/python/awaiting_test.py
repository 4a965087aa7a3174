# SPDX-License-Identifier: Apache-2.0
"""The calls of store.aio under asyncio."""
import asyncio
import contextlib
import copy
import functools
import gc
import os
import pathlib
import selectors
import signal
import subprocess
import sys
import threading

import numpy as np
import pytest

import objd
import support
from objd import _garbage
from support import DEADLINE, MIB, Background, status, stopped, views, wait_until

WAITS = ["store.aio.get('late', timeout=None)", "store.aio.get_many(['filler', 'late'], None)",
         "store.aio.wait(['late'])", "store.aio.put('b', bytes(20 << 20), timeout=None)"]


def in_loop(test):
    @functools.wraps(test)
    def run(*arguments, **keywords):
        asyncio.run(asyncio.wait_for(test(*arguments, **keywords), 2 * DEADLINE))
    return run


async def started(coroutine):
    task = asyncio.create_task(coroutine)
    await asyncio.sleep(0.01)
    assert not task.done()
    return task


def fill(store):
    store.put("filler", bytes(20 * MIB))


@in_loop
async def test_calls_wait_in_the_loop_and_need_no_thread(store):
    threads = threading.active_count()
    tasks = [await started(each) for each in (
        store.aio.get("late", timeout=None), store.aio.get_many(["small", "late", "small"], None),
        store.aio.wait(["never", "late"], 1))]
    assert threading.active_count() <= threads
    await store.aio.put("small", "text")
    await store.aio.put("late", {"x": np.arange(MIB), "y": np.ones(2)})
    one, many, waited = await asyncio.gather(*tasks)
    assert one["x"][-1] == MIB - 1 and many[::2] == ["text", "text"] and many[1]["y"][1] == 1
    assert waited == (["late"], ["never"])
    await store.aio.put_buffers({"joined": [b"a", b"b"]})
    assert await store.aio.get_buffer("joined") == b"ab"
    assert await store.aio.get_buffers(["joined"]) == [b"ab"]
    await store.aio.delete("late")
    assert await store.aio.delete_many(["small", "joined"]) == [None, None]
    assert store.list() == []
    assert await store.aio.get_many([]) == await store.aio.put_many({}) == []


@in_loop
async def test_timeouts_and_errors(store):
    draft = store.create("unsealed", 0)
    with pytest.raises(KeyError) as raised:
        await store.aio.get("missing")
    assert not isinstance(raised.value, TimeoutError) and raised.value.key == "missing"
    with pytest.raises(objd.NotFoundInTimeError):
        await store.aio.get_many(["missing"], 0.2)
    slow = await started(store.aio.get("unsealed", timeout=None))
    with pytest.raises(objd.TimedOutError):
        await store.aio.get("unsealed", 0.3)
    draft.seal()
    assert await slow == b""
    waited = await store.aio.wait(["unsealed", "missing"], timeout=0.01)
    assert waited == (["unsealed"], ["missing"])
    with pytest.raises(objd.ExistsError):
        await store.aio.put("unsealed", 1)


@pytest.mark.parametrize("call", WAITS)
@in_loop
async def test_cancellation_leaves_nothing(store, call):
    fill(store)
    task = await started(eval(call))
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    await store.aio.put("late", 1)
    assert views(store, "late") == views(store, "filler") == 0
    await store.aio.delete("filler")
    await store.aio.put("b", bytes(20 * MIB))


@pytest.mark.parametrize("size", [100, MIB])
@pytest.mark.parametrize("cancels", [1, 2])
@in_loop
async def test_a_cancelled_put_stores_nothing_that_its_source_gets_later(store, size, cancels):
    source, keys = np.ones(size, "u1"), [str(number) for number in range(20)]
    with stopped(store):
        task = await started(store.aio.put_many(dict.fromkeys(keys, source)))
        for _ in range(cancels):
            task.cancel()
            await asyncio.sleep(0)
        await asyncio.wait([task])
        source[:] = 2
    await store.aio.put("later", bytes(MIB))
    assert all(each is None or (each == 1).all() for each in store.get_many(keys, default=None))


@pytest.mark.parametrize("turns", [0, 1, 2])
@in_loop
async def test_a_cancellation_that_crosses_the_answer_leaks_no_pin(store, turns):
    task = await started(store.aio.get_buffer("late", None))
    store.put("late", b"x")
    for _ in range(turns):
        await asyncio.sleep(0)
    task.cancel()
    outcome, = await asyncio.gather(task, return_exceptions=True)
    assert views(store, "late") == isinstance(outcome, memoryview)


@pytest.mark.parametrize("call", WAITS)
@in_loop
async def test_close_in_another_thread_ends_a_task_also_if_objd_is_stopped(store, call):
    fill(store)
    other = objd.connect(store.socket)
    task = await started(eval(call, {"store": other}))
    with stopped(store):
        Background(other.close)
        with pytest.raises(objd.ClosedError):
            await task
    with pytest.raises(objd.ClosedError):
        await eval(call, {"store": other})


@in_loop
async def test_the_death_of_the_daemon_ends_all_tasks(store):
    fill(store)
    tasks = [await started(eval(call, {"store": store})) for call in WAITS]
    os.kill(status(store)["pid"], signal.SIGKILL)
    outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    assert [type(each) for each in outcomes] == [objd.DisconnectedError] * len(WAITS)


@in_loop
async def test_more_tasks_and_keys_than_a_session_has_requests(store):
    keys = [str(number) for number in range(4500)]
    singles = asyncio.gather(*(store.aio.get(key, timeout=None) for key in keys))
    together = await started(store.aio.get_many(keys * 2, None))
    store.put("blocking", 1)
    await store.aio.put_many({key: key for key in keys}, timeout=DEADLINE)
    assert await singles == keys and await together == keys * 2


OVERFLOWS = {
    "tasks": lambda aio: [aio.get_buffer("late", None) for _ in range(7000)],
    "waits": lambda aio: [aio.wait(["late"] * 7000)],
    "pins": lambda aio: [aio.get_buffers(["late"] * 7000, None) for _ in range(2)],
    "one long get": lambda aio: [aio.get_buffers(["late"] * 9000, None)]}


@pytest.mark.parametrize("end", ["answer", "cancel", "close", "death"])
@pytest.mark.parametrize("overflow", OVERFLOWS)
@in_loop
async def test_the_loop_goes_on_while_a_further_session_opens(store, overflow, end):
    other = objd.connect(store.socket)
    with stopped(store) as pid:
        tasks = [asyncio.create_task(each) for each in OVERFLOWS[overflow](other.aio)]
        await asyncio.sleep(0.01)
        assert not any(task.done() for task in tasks)
        outcomes = asyncio.gather(*tasks, return_exceptions=True)
        if end == "cancel":
            for task in tasks:
                task.cancel()
            assert set(map(type, await outcomes)) == {asyncio.CancelledError}
        elif end == "close":
            other.close()
            assert set(map(type, await outcomes)) == {objd.ClosedError}
        elif end == "death":
            os.kill(pid, signal.SIGKILL)
            assert all(isinstance(each, ConnectionError) for each in await outcomes)
            return
    store.put("late", b"x")
    if end == "answer":
        assert not any(isinstance(each, Exception) for each in await outcomes)


@in_loop
async def test_one_failure_to_connect_ends_all_tasks_that_have_waited_for_it(store, monkeypatch):
    def fail():
        attempts.append(may_fail.wait(DEADLINE))
        raise objd.TimedOutError("silent")

    other, attempts, may_fail = copy.copy(store), [], threading.Event()
    with monkeypatch.context() as patch:
        patch.setattr(other, "_reconnect", fail)
        tasks = [await started(other.aio.put("k", 1)) for _ in range(3)]
        may_fail.set()
        outcomes = await asyncio.gather(*tasks, return_exceptions=True)
    assert set(map(type, outcomes)) == {objd.TimedOutError} and len(attempts) == 1
    await other.aio.put("k", 1)


@in_loop
async def test_one_failure_to_open_a_further_session_ends_the_queued_tasks(store, monkeypatch):
    def fail():
        attempts.append(may_fail.wait(DEADLINE))
        raise objd.TimedOutError("silent")

    other, attempts, may_fail = objd.connect(store.socket), [], threading.Event()
    monkeypatch.setattr(other, "_reconnect", fail)
    admitted, *queued = [await started(other.aio.get_buffers(["late"] * 7000, None))
                         for _ in range(4)]
    may_fail.set()
    outcomes = await asyncio.gather(*queued, return_exceptions=True)
    assert set(map(type, outcomes)) == {objd.TimedOutError} and len(attempts) == 1
    store.put("late", b"x")
    assert len(await admitted) == 7000


@pytest.mark.parametrize("make", [
    "objd.connect(store.socket)", "store.create('k', 1)", "store.allocate(MIB)",
    "store.stream_writer('s')", "copy.copy(store).scope('s')"])
@in_loop
async def test_a_finalizer_leaves_its_wait_to_a_thread(store, make, monkeypatch):
    def watched(release):
        give_back(lambda: (threads.append(threading.get_ident()), release(), ends.append(True)))

    gc.collect()
    value, give_back, threads, ends = eval(make), _garbage.give_back, [], []
    monkeypatch.setattr(_garbage, "give_back", watched)
    with stopped(store):
        del value
        gc.collect()
        assert not ends or "connect" in make  # the end of a session waits for only 1 s
    wait_until(lambda: len(ends) == len(threads) > 0)
    assert threading.get_ident() not in threads
    await store.aio.put("k", 1)


def test_a_finished_wait_cancels_the_rest_and_leaves_the_loop(store):
    selector = selectors.DefaultSelector()

    async def wait_for_one():
        descriptors = len(selector.get_map())
        task = await started(store.aio.wait(["never", "late"], 1))
        assert len(selector.get_map()) == descriptors + 1
        store.put("late", 1)
        await task
        while len(selector.get_map()) > descriptors:
            await asyncio.sleep(0.01)

    with contextlib.closing(asyncio.SelectorEventLoop(selector)) as loop:
        loop.run_until_complete(asyncio.wait_for(wait_for_one(), DEADLINE))


def test_loops_of_several_threads_share_a_store(store):
    async def relay(own):
        for number in range(own, 150, 3):
            if number > 0:
                assert await store.aio.get(str(number - 1), DEADLINE) == bytes(100 * (number - 1))
            await store.aio.put(str(number), bytes(100 * number))

    threads = [Background(lambda own=own: asyncio.run(relay(own))) for own in range(3)]
    assert len(store.get("149", DEADLINE)) == 14900
    assert [thread.result() for thread in threads] == [None] * 3


def test_a_forked_child_awaits_by_itself_and_disturbs_nothing(store):
    loop = asyncio.new_event_loop()
    task = loop.run_until_complete(started(store.aio.get("late", timeout=None)))

    def child():
        task.get_coro().close()
        gc.collect()
        asyncio.run(store.aio.put("late", "of the child"))
        yield

    with support.Child(child) as process:
        process.step()
    assert loop.run_until_complete(asyncio.wait_for(task, DEADLINE)) == "of the child"
    loop.close()


def test_the_example_runs():
    example = pathlib.Path(__file__).resolve().parents[2] / "examples/python/pipeline.py"
    output = subprocess.check_output([sys.executable, example], timeout=2 * DEADLINE)
    assert output == b"8 consumers summed 64 shards: 2016000\n"


def test_the_exit_awaits_a_daemon_threads_start_and_refuses_later_ones():
    source = """if True:
        import atexit, threading, time
        def at_last():
            print(started)
            is_late.set()
            starter.join()
        atexit.register(at_last)  # it runs after objd's
        from objd._calls._awaiting import in_thread
        def start_slowly(thread, start=threading.Thread.start):
            is_starting.set()
            time.sleep(0.3)
            start(thread)
            started.append(thread.name)
        def start_two():
            threading.Thread.start = start_slowly
            in_thread(int, "first")
            is_late.wait()
            print(type(in_thread(int, "second").exception()).__name__)
        started, is_starting, is_late = [], threading.Event(), threading.Event()
        starter = threading.Thread(target=start_two, daemon=True)
        starter.start()
        is_starting.wait()"""
    output = subprocess.check_output([sys.executable, "-c", source], timeout=DEADLINE)
    assert output.split() == [b"['first']", b"RuntimeError"]
