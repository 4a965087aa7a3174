# SPDX-License-Identifier: Apache-2.0
"""Unpickled stores share one session, and a fork hands its pins over without a thread."""
import asyncio
import json
import os
import pickle
import signal
import threading

import numpy as np
import pytest

import objd
import support
from support import DEADLINE, MIB, Child, churn, objctl, status, views, wait_until


def copy_of(value):
    return pickle.loads(pickle.dumps(value))


def test_copies_and_references_share_one_session(store):
    reference = store.put_ref(np.arange(3))
    kept = [copy_of(reference).get() for _ in range(1100)]
    with copy_of(store) as copy:
        kept.append(copy.get(reference.id))
    assert copy_of(store).get(reference.id).sum() == 3
    assert len(status(store)["sessions"]) == 3  # the store, its copies and objctl


def test_copies_go_on_to_the_next_session_together(store):
    store.put("a", b"x")
    first, second = copy_of(store), copy_of(store)
    held = [each.get_buffer("a") for _ in range(9000) for each in (first, second)]
    assert views(store, "a") == len(held) and len(status(store)["sessions"]) == 4


def test_a_read_only_copy_shares_no_writable_session(store):
    copy_of(store).put("a", 1)
    with pytest.raises(objd.ReadOnlyError):
        copy_of(objd.connect(store.socket, read_only=True)).put("b", 1)


def test_a_new_copy_reaches_a_restarted_daemon(tmp_path):
    with support.start(socket=tmp_path / "s") as store:
        pickled = pickle.dumps(store)
        pickle.loads(pickled).put("a", 1)
        os.kill(pid := status(store)["pid"], signal.SIGKILL)
        wait_until(lambda: not support.is_running(pid))
        with support.start(socket=tmp_path / "s"):
            assert pickle.loads(pickled).get("a", default="gone") == "gone"


def test_the_session_is_a_member_while_one_of_its_stores_is(store):
    def members():
        return json.loads(objctl(store, "scopes", "--json"))["scopes"][0]["members"]

    with store.scope("job") as scope:
        first, second, third = copy_of(scope), copy_of(scope), copy_of(store)
        third.put("a", 1, scope="job")
        first.close()
        third.close()
        assert members() == 2
        del second
        assert members() == 1


def test_closing_a_copy_ends_only_its_own_tasks(store):
    async def main():
        copies = copy_of(store), copy_of(store)
        tasks = [asyncio.create_task(copy.aio.get("late", DEADLINE)) for copy in copies]
        await asyncio.sleep(0)
        copies[0].close()
        with pytest.raises(objd.ClosedError):
            await tasks[0]
        store.put("late", 1)
        return await tasks[1]

    assert asyncio.run(main()) == 1


def dirty_mib():
    with open("/proc/self/smaps_rollup") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("Private_D")) >> 10


def test_a_fork_starts_no_thread_and_leaves_the_values_shared(store):
    store.put("a", np.arange(3))
    held = [np.frombuffer(each, int) for each in store.get_buffers(["a"] * 60000)]
    threads = set(threading.enumerate())

    def child():
        assert dirty_mib() < 12 and held[-1].sum() == 3
        yield

    with Child(child) as forked:
        assert set(threading.enumerate()) <= threads
        forked.step()
        assert views(store, "a") == 2 * len(held)


def test_a_fork_finds_no_thread_of_the_references(store):
    """It counts as Python 3.12 does for its warning. The hook runs after those of objd."""
    source = """
        import os, sys, time
        count = lambda: print(len(os.listdir("/proc/self/task")))
        os.register_at_fork(before=count)
        import objd
        store = objd.connect(sys.argv[1])
        kept = store.put_ref(b"x")
        count()
        for _ in range(20):
            key = store.put_ref(b"x").id
            if os.fork() == 0:
                del kept
                os._exit(0)
            count()
            os.wait()
            while key in store:
                time.sleep(0.01)
        print(kept.get())
    """
    with support.script(source, store.socket) as process:
        assert process.communicate(timeout=DEADLINE)[0].split() == ["1"] * 41 + ["b'x'"]


def test_a_fork_copies_no_page_of_the_views(store):
    source = """
        import os, resource, sys, objd
        store = objd.connect(sys.argv[1])
        for count in (1, 60000):
            held = store.get_buffers(["a"] * count)
            if os.fork() == 0:
                print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt * resource.getpagesize())
                os._exit(0)
            os.wait()
    """
    store.put("a", b"x")
    with support.script(source, store.socket) as process:
        one, many = map(int, process.communicate(timeout=DEADLINE)[0].split())
    assert (many - one) / 60000 < 24  # a pin has 8 bytes, and a view 48


def test_a_child_keeps_a_deleted_object_after_its_parent_is_killed(store):
    store.put("a", b"\1" * MIB)
    source = """
        import os, sys, objd
        store = objd.connect(sys.argv[1])
        view = store.get_buffer("a")
        store.delete("a")
        if os.fork():
            os.kill(os.getpid(), 9)
        input()
        print(view == bytes([1]) * len(view))
    """
    with support.script(source, store.socket) as process:
        process.wait(DEADLINE)
        churn(store)
        print(file=process.stdin, flush=True)
        assert process.stdout.read() == "True\n"


def test_the_parent_holds_the_pins_of_a_child_that_objd_refuses():
    with support.start(sessions_max=1) as store:
        store.put("a", b"\1" * 20 * MIB, keep=False)
        held = [store.get_buffer("a")]

        def child():
            assert held[0] == b"\1" * 20 * MIB
            yield

        with Child(child) as forked:
            held.clear()
            churn(store)
            forked.step()
        store.put("needs the room", bytes(26 * MIB), timeout=DEADLINE)
