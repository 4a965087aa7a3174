# SPDX-License-Identifier: Apache-2.0
"""The stores of a process share one session, and a fork hands its pins over without a thread."""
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
from objd import _core, _reports
from support import DEADLINE, MIB, Background, Child, churn, objctl, status, views, wait_until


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


def sessions(store):
    """Counts all but those of the store and of objctl."""
    return len(status(store)["sessions"]) - 2


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("end", ["close", "drop", "stay open"])
def test_connections_share_a_session_that_ends_with_its_last_user(store, end, read_only):
    store.put("a", np.arange(MIB // 8))
    values, stores = [], []
    for _ in range(300):
        stores.append(objd.connect(store.socket, read_only=read_only))
        values.append(stores[-1].get("a"))
        if end == "close":
            stores[-1].close()
        elif end == "drop":
            stores.pop()
    assert sessions(store) == 1 and views(store, "a") == 300
    assert all(each[-1] == MIB // 8 - 1 for each in values)
    del values, stores
    assert sessions(store) == 0


def test_threads_that_connect_together_open_one_session():
    with support.start(sessions_max=2) as store:
        with support.stopped(store):
            threads = [Background(lambda: objd.connect(store.socket)) for _ in range(20)]
            for thread in threads:
                thread.wait_until_blocked()
        assert {type(thread.result()) for thread in threads} == {objd.Store}


def test_closing_a_connection_spares_all_that_another_has(store):
    closed, other = objd.connect(store.socket), objd.connect(store.socket)
    with objd.connect(store.socket, read_only=True) as reader, pytest.raises(objd.ReadOnlyError):
        reader.put("a", 1)
    drafts = closed.create("aborted", 1), other.create("sealed", 1)
    buffer = other.allocate(MIB)
    for each in closed, other:
        each.scope("both", grace=0).put(objd.Id.random(), 1)
    other.put("kept", b"kept", scope="both")
    closed.scope("own", grace=0).put("freed", 1)
    waiters = [Background(lambda each=each: each.get("late", timeout=None))
               for each in (closed, other)]
    for waiter in waiters:
        waiter.wait_until_blocked()
    closed.close()
    assert isinstance(waiters[0].result(), objd.ClosedError)
    wait_until(lambda: "freed" not in store)
    drafts[1].seal()
    other.put_many({"late": 1, "aborted": 2})
    assert waiters[1].result() == 1 and buffer[:other.get_into("kept", buffer)] == b"kept"
    other.close()
    wait_until(lambda: "kept" not in store)


def test_a_scope_that_one_connection_ends_refuses_the_puts_of_another(store):
    first, second = (objd.connect(store.socket).scope("job") for _ in range(2))
    first.end()
    with pytest.raises(objd.ScopeEndedError):
        second.put("a", 1)


def test_a_connection_that_leaves_a_scope_takes_no_other_along(store):
    def work():
        for _ in range(300):
            with objd.connect(store.socket) as own, own.scope("job"):
                assert json.loads(_core.read_report(own, _reports._SCOPES))["scopes"][0]["members"]

    threads = [Background(work) for _ in range(2)]
    assert [thread.result() for thread in threads] == [None] * 2


def test_a_session_that_is_ending_is_not_shared(store):
    ending = [objd.connect(store.socket)]
    with support.stopped(store):
        closing = Background(ending.clear)
        closing.wait_until_blocked()
        connecting = Background(lambda: objd.connect(store.socket))
        connecting.wait_until_blocked()
    closing.result()
    connecting.result().put("a", 1)
    assert store.get("a") == 1 and sessions(store) == 1


def test_a_connection_reaches_the_daemon_that_its_path_leads_to_now(store, tmp_path):
    (link := tmp_path / "link").symlink_to(store.socket)
    with objd.connect(link) as first, support.start() as other:
        link.unlink()
        with pytest.raises(ConnectionError):
            objd.connect(link)
        link.symlink_to(other.socket)
        with support.stopped(store):
            Background(lambda: objd.connect(link).put("a", 1)).result()
        assert "a" in other and "a" not in first


def test_a_child_connects_by_itself(store):
    with objd.connect(store.socket) as parents:
        def child():
            with objd.connect(store.socket) as own:
                own.put("a", 1)
            parents.put("b", 2)
            parents.close()
            yield

        with Child(child) as forked:
            forked.step()
        assert parents.get_many(["a", "b"]) == [1, 2]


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
        store.put("a", b"\1" * 20 * MIB, cache=True)
        held = [store.get_buffer("a")]

        def child():
            assert held[0] == b"\1" * 20 * MIB
            yield

        with Child(child) as forked:
            held.clear()
            churn(store)
            forked.step()
        store.put("needs the room", bytes(26 * MIB), timeout=DEADLINE)
