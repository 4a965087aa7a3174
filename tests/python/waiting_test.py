# SPDX-License-Identifier: Apache-2.0
"""Calls that wait: they time out, let other threads run, and end at Ctrl-C and close()."""
import asyncio
import os
import signal

import pytest

import objd
import support
from support import MIB, Background, status, views

CALLS = ["store.get('late', timeout=None)", "store.get_many(['late'], None)",
         "store.wait(['late'])"]
# With the arena pinned full.
PUTS = ["store.put('b', bytes(20 << 20), timeout=None)",
        "store.create('b', 20 << 20, timeout=None)"]


def fill(store):
    store.put("filler", bytes(20 * MIB), cache=True)
    return store.get_buffer("filler")


def blocked(call, store):
    waiter = Background(lambda: eval(call, {"store": store}))
    waiter.wait_until_blocked()
    return waiter


@pytest.mark.parametrize("call, result", zip(CALLS, [1, [1], (["late"], [])]))
def test_another_thread_puts_what_is_awaited(store, call, result):
    waiter = blocked(call, store)
    store.put("late", 1)
    assert waiter.result() == result


def test_timeouts(store):
    draft = store.create("unsealed", 1)
    for get in (store.get, lambda key, timeout: store.get_many([key], timeout)):
        with pytest.raises(KeyError) as raised:
            get("missing", 0.01)
        assert isinstance(raised.value, TimeoutError)
        with pytest.raises(KeyError):
            get("missing", -1)
        with pytest.raises(TimeoutError) as raised:
            get("unsealed", 0.2)
        assert not isinstance(raised.value, KeyError)
    draft.abort()


def test_a_get_without_timeout_waits_for_no_seal(store):
    with store.create("unsealed", 0):
        for get in (store.get, lambda key: store.get_many([key]),
                    lambda key: asyncio.run(store.aio.get(key))):
            with pytest.raises(KeyError):
                get("unsealed")


def test_get_many_collects_objects_over_several_attempts(store):
    store.put("a", 1)
    waiter = blocked("store.get_many(['a', 'b', 'a'], None)", store)
    assert store.wait(["b"], timeout=1.2) == ([], ["b"])
    store.put("b", 2)
    assert waiter.result() == [1, 2, 1]
    assert store.get_many([]) == [] and store.wait([]) == ([], [])


def test_wait_for_some_of_very_many(store):
    keys = [str(number) for number in range(5000)]
    waiter = Background(lambda: store.wait(keys, 2))
    waiter.wait_until_blocked()
    store.put("7", 1)
    store.put("1500", 1)
    ready, missing = waiter.result()
    assert ready == ["7", "1500"] and len(missing) == 4998


@pytest.mark.parametrize("call", CALLS + PUTS)
def test_close_ends_a_wait(store, call):
    filler = fill(store)
    other = objd.connect(store.socket)
    waiter = blocked(call, other)
    other.close()
    assert isinstance(waiter.result(), objd.ClosedError) and filler
    with pytest.raises(ValueError, match="closed"):
        eval(call, {"store": other})


@pytest.mark.parametrize("call", CALLS + PUTS)
def test_the_death_of_the_daemon_ends_a_wait(store, call):
    filler = fill(store)
    waiter = blocked(call, store)
    os.kill(status(store)["pid"], signal.SIGKILL)
    assert isinstance(waiter.result(), ConnectionError)
    with pytest.raises(ConnectionError):
        store.get("filler")
    assert filler == bytes(20 * MIB)


INTERRUPTED = """
    import signal, sys, objd
    signal.signal(signal.SIGINT, signal.default_int_handler)
    store = objd.connect(sys.argv[1])
    print("connected")
    input()
    try:
        print("calling")
        eval(sys.argv[2])
    except KeyboardInterrupt:
        print("interrupted")
    input()
    store.put("b", "usable")
    print(store.get("b"))
    input()
"""


@pytest.mark.parametrize("call, stop_daemon",
                         [(call, False) for call in CALLS + PUTS] + [(CALLS[0], True)])
def test_ctrl_c_ends_a_wait_and_leaves_nothing(store, call, stop_daemon):
    filler = fill(store)
    daemon = status(store)["pid"]
    with support.script(INTERRUPTED, store.socket, call) as process:
        assert process.stdout.readline() == "connected\n"
        if stop_daemon:
            support.stop(daemon)
        print(file=process.stdin, flush=True)
        assert process.stdout.readline() == "calling\n"
        support.wait_until(lambda: support.is_blocked(process.pid))
        process.send_signal(signal.SIGINT)
        assert Background(process.stdout.readline).result() == "interrupted\n"
        os.kill(daemon, signal.SIGCONT)
        filler.release()
        store.put("late", b"")
        print(file=process.stdin, flush=True)
        assert process.stdout.readline() == "usable\n"
        support.wait_until(lambda: views(store, "late") == 0)


def test_the_next_call_gives_back_what_an_interrupted_one_gets_meanwhile(store):
    call = "store.create('late', 1, timeout=None)"
    with support.script(INTERRUPTED, store.socket, call) as process:
        assert process.stdout.readline() == "connected\n"
        with support.stopped(store):
            print(file=process.stdin, flush=True)
            assert process.stdout.readline() == "calling\n"
            support.wait_until(lambda: support.is_blocked(process.pid))
            process.send_signal(signal.SIGINT)
            assert process.stdout.readline() == "interrupted\n"
            print(file=process.stdin, flush=True)
            support.wait_until(lambda: support.is_blocked(process.pid))
        assert process.stdout.readline() == "usable\n"
        assert "late" not in [entry.name for entry in store.list()]
