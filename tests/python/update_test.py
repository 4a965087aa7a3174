# SPDX-License-Identifier: Apache-2.0
"""Values with their versions, update(), and unknown outcomes, with real daemons."""
import asyncio
import os
import pickle
import signal

import pytest

import objd
import support


@pytest.fixture
def nodes():
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo"}
    with (support.start(directory_listen=directory, **options) as first,
          support.start(directory=directory, **options) as second):
        second.put("joined", 1, timeout=support.DEADLINE)
        yield first, second


@pytest.fixture(params=["blocking", "aio"])
def call(request):
    """Calls a store's method, or its coroutine."""
    def run(store, name, *arguments, **options):
        if request.param == "aio":
            return asyncio.run(getattr(store.aio, name)(*arguments, **options))
        return getattr(store, name)(*arguments, **options)
    return run


def version(store):
    return store.lookup(["k"])[0].version


def test_a_value_has_the_version_of_its_put_on_every_node(nodes, call):
    nodes[0].put("k", "one")
    for store in nodes:
        assert call(store, "get_versioned", "k", support.DEADLINE) == ("one", version(nodes[0]))
    assert call(nodes[1], "get_versioned", "none", default=None) == (None, 0)
    with pytest.raises(KeyError):
        call(nodes[1], "get_versioned", "none", if_exists=True)


def test_a_replace_right_after_the_get_does_not_change_its_version(store, monkeypatch):
    def pin_and_replace(*arguments):
        pin = objd._core.Client._pin(*arguments)
        store.put("k", "new", replace=True)
        return pin

    store.put("k", "old")
    old = version(store)
    monkeypatch.setattr(objd.Store, "_pin", pin_and_replace)
    assert store.get_versioned("k") == ("old", old)
    assert version(store) != old


def test_an_update_starts_from_its_default_and_passes_options(store, call):
    with pytest.raises(KeyError):
        call(store, "update", "k", lambda value: value + 1)
    assert call(store, "update", "k", lambda value: value + 1, default=5, ttl=1000) == 6
    assert store.describe("k").ttl > 0
    assert call(store, "update", "k", lambda value: value + 1, 5, timeout=None) == 7
    with pytest.raises(ZeroDivisionError):
        call(store, "update", "k", lambda value: value / 0)
    assert store.get("k") == 7


def test_an_update_calls_its_function_again_after_a_conflict(store, call):
    rivals = [lambda: store.put("k", 10), lambda: store.delete("k"), lambda: None]
    seen = []

    def step(value):
        seen.append(value)
        rivals.pop(0)()
        return value + 1

    assert call(store, "update", "k", step, default=0) == store.get("k") == 1
    assert seen == [0, 10, 0]


def test_one_timeout_ends_an_update_that_always_loses(store, call):
    with pytest.raises(objd.TimedOutError) as caught:
        call(store, "update", "k", lambda _: store.put("k", "rival", replace=True), 0, timeout=0.2)
    assert not caught.value.outcome_unknown and store.get("k") == "rival"


def test_an_update_awaits_a_coroutine_function(store):
    async def step(value):
        return value + await store.aio.get("step")

    store.put("step", 2)
    assert asyncio.run(store.aio.update("k", step, 1)) == store.get("k") == 3


def test_updates_on_two_nodes_lose_no_step(nodes):
    def counter(store):
        return lambda: [store.update("k", lambda value: value + 1, 0) for _ in range(25)]

    threads = [support.Background(counter(store)) for store in 2 * nodes]
    assert sorted(step for thread in threads for step in thread.result()) == list(range(1, 101))


def test_an_update_raises_if_the_daemon_dies_during_its_put(store, call):
    pid, killers = support.status(store)["pid"], []

    def step(value):
        support.stop(pid)
        signal.setitimer(signal.ITIMER_REAL, 1)
        killers.append(signal.signal(signal.SIGALRM, lambda *_: os.kill(pid, signal.SIGKILL)))
        return value

    with pytest.raises(objd.DisconnectedError) as caught:
        call(store, "update", "k", step, 0)
    signal.signal(signal.SIGALRM, killers[0])
    assert len(killers) == 1 and pickle.loads(pickle.dumps(caught.value)).outcome_unknown


def test_a_refusal_has_a_known_outcome(store, call):
    store.put("k", 1)
    for options in ({}, {"replace": True, "durable": True}):
        with pytest.raises(objd.Error) as caught:
            call(store, "put", "k", 2, **options)
        assert caught.value.outcome_unknown is False


def test_without_a_leader_deletes_fail_cleanly_and_a_scopes_end_is_unknown(nodes):
    leader, store = nodes
    scope = store.scope("job")
    leader.close()
    calls = [support.Background(each) for each in (
        lambda: store.delete("a"), lambda: store.delete_many(["b", "c"], return_exceptions=True)[1],
        lambda: asyncio.run(store.aio.delete("d")), scope.end)]
    for each in calls:
        each.join(2 * support.DEADLINE)  # they wait 30 s for a leader
    errors = [each.result() for each in calls]
    assert all(isinstance(error, objd.UnavailableError) for error in errors)
    assert [error.outcome_unknown for error in errors] == [False, False, False, True]
