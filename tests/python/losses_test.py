# SPDX-License-Identifier: Apache-2.0
"""Lost objects, loss events and rebuilds, with real daemons."""
import asyncio
import contextlib
import os
import pathlib
import select
import signal
import subprocess
import sys

import pytest

import objd
import support
from support import DEADLINE

SOURCE = pathlib.Path(__file__).resolve().parents[2]
OPTIONS = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo"}


@pytest.fixture(scope="module")
def cluster():
    directory = support.free_address()
    with support.start(directory_listen=directory, node_loss_timeout_s=2, **OPTIONS) as head:
        yield head, lambda **more: support.start(directory=directory, **OPTIONS, **more)


def test_a_node_that_stops_without_handing_on_leaves_and_its_objects_are_lost(cluster):
    head, start = cluster
    with start(node_id=76, stop_timeout_s=0) as stopped:
        stopped.put("left/alone", 1)
    with pytest.raises(objd.LostError, match="node 76"):
        head.get("left/alone", DEADLINE)
    assert 76 not in support.status(head)["cluster"]["absent_nodes"]
    head.delete("left/alone")


def test_a_lost_object_fails_gets_unless_its_scope_has_a_subscriber(cluster):
    head, start = cluster
    unnamed = objd.Id.random()
    with start(node_id=77) as victim, head.losses("watched") as losses:
        victim.put(unnamed, 0, scope="watched")
        victim.put("loss/alone", 1)
        victim.put("loss/007\n", 2, scope="watched")
        assert losses.read() is None
        support.kill(victim)
        waiting = [support.Background(call) for call in (
            lambda: head.get("loss/007\n", DEADLINE), lambda: head.get("loss/007\n"),
            lambda: head.get_many(["loss/never", "loss/007\n"], default=None)[1],
            lambda: asyncio.run(head.aio.get("loss/007\n")))]

        with pytest.raises(objd.LostError, match="node 77"):
            head.get("loss/alone", DEADLINE)
        read = head.read_ranges([("loss/never", 0, 0), ("loss/alone", 0, 0)], if_exists=True,
                                return_exceptions=True)
        assert [type(each) for each in read] == [objd.NotFoundError, objd.LostError]
        assert select.select([losses], [], [], DEADLINE)[0]

        async def two_events():
            return {await anext(losses), await anext(losses)}
        events = asyncio.run(asyncio.wait_for(two_events(), DEADLINE))
        assert events == {objd.Loss("loss/007\n", 77), objd.Loss(unnamed, 77)}
        with pytest.raises(objd.TimedOutError, match="subscriber"):
            head.get(unnamed, 0.3)
        head.put("loss/007\n", 3, scope="watched")
        assert [each.result() for each in waiting] == [3] * 4
    with pytest.raises(objd.LostError):
        head.get(unnamed, DEADLINE)


def test_a_get_from_a_holder_that_has_just_frozen_fails_at_the_loss(cluster):
    head, start = cluster
    with start(node_id=75, same_host="off") as victim:
        for key in "frozen", "unread":
            victim.put(key, bytes(support.MIB))
        support.stop(pid := support.status(victim)["pid"])
        got = support.Background(lambda: head.get("frozen", DEADLINE / 2)).result()
        os.kill(pid, signal.SIGKILL)
    # A card needs no CPU of the holder, if its path was up before the freeze.
    if support.TRANSPORT != "verbs" or got != bytes(support.MIB):
        assert isinstance(got, objd.LostError) and "node 75" in str(got)
    with pytest.raises(objd.LostError, match="node 75"):
        head.get("unread", DEADLINE)


def test_a_subscription_ends_with_its_daemon():
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(support.start())
        losses = stack.enter_context(store.losses())
        store.close()
        with pytest.raises(objd.DisconnectedError):
            losses.read(DEADLINE)


def test_rebuild_needs_a_kept_object_and_a_function(store):
    with pytest.raises(ValueError, match="kept"):
        store.put("a", 1, cache=True, rebuild=int)
    with pytest.raises(TypeError, match="function"):
        store.put("a", 1, rebuild=1)
    assert "a" not in store


def test_a_store_opens_without_the_lock_of_the_rebuilds(store):
    """In Python 3.14, Ctrl-C at the start of a `with` block can leave its lock held."""
    with objd._rebuild._rebuilder.lock:
        support.Background(lambda: objd.connect(store.socket)).result().close()


def test_a_fork_finds_no_thread_of_the_rebuilds_and_they_go_on(cluster):
    """It counts as Python 3.12 does for its warning. The hook runs after those of objd."""
    source = """
        import os, sys
        os.register_at_fork(before=lambda: print(len(os.listdir("/proc/self/task"))))
        import objd
        victim, head = objd.connect(sys.argv[1]), objd.connect(sys.argv[2])
        victim.put("forks/a", "first", rebuild=lambda: "again")
        for _ in range(20):
            if os.fork() == 0:
                os._exit(0)
            os.wait()
        input()
    """
    head, start = cluster
    with start() as victim, support.script(source, victim.socket, head.socket) as process:
        assert [process.stdout.readline() for _ in range(20)] == ["1\n"] * 20
        support.kill(victim)
        assert head.get("forks/a", DEADLINE) == "again"


def test_the_example_loses_a_node_and_finishes():
    output = subprocess.check_output([sys.executable, SOURCE / "examples/python/lost_node.py"],
                                     timeout=120)
    assert output.endswith(b"parts [2, 5, 8] were computed twice\n")
