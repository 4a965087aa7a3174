# SPDX-License-Identifier: Apache-2.0
"""Who frees the object of a Ref whose owner cannot, and what keeps it until then.

A case that expects an object to stay first awaits the end of a scope that was left later.
"""
import json
import multiprocessing
import pickle

import pytest

import objd
import support
from support import DEADLINE, Child, Cluster, script, wait_until
from support.places import is_here

kept = []


def keep_ref(store):
    kept.append(store.put_ref(b"x"))
    return kept[-1]


def put_and_die(store):
    """Returns the key of a Ref whose owner has been killed."""
    source = """
        import objd, sys
        print((reference := objd.connect(sys.argv[1]).put_ref(b"x")).id)
        input()
    """
    with script(source, store.socket) as owner:
        return objd.Id.from_hex(owner.stdout.readline().strip())


def outlast_grace(store):
    key = put_and_die(store)
    wait_until(lambda: not store.exists(key))


def scopes(store):
    return {each["name"]: each for each in json.loads(
        support.objctl(store, "scopes", "--json"))["scopes"]}


@pytest.fixture
def cluster():
    with Cluster(net_devices="lo", same_host="off", node_loss_timeout_s=2) as nodes:
        yield nodes


def test_the_refs_of_killed_processes_and_of_workers_are_freed_and_no_others(store):
    own = store.put_ref(b"own")
    with objd.connect(store.socket) as other:
        of_closed_store = other.put_ref(b"closed")
    for method in ("fork", "spawn"):
        with multiprocessing.get_context(method).Pool(2, keep_ref, [store]) as pool:
            pool.close()
            pool.join()
    put_and_die(store)
    wait_until(lambda: len(store.list()) <= 2 and len(scopes(store)) == 1)
    assert store.get_many([own.id, of_closed_store.id]) == [b"own", b"closed"]


def test_a_copy_keeps_the_object_of_a_worker_that_has_ended(store):
    with multiprocessing.get_context("fork").Pool(1) as pool:
        copy = pool.apply(keep_ref, [store])
    second = pickle.loads(pickle.dumps(copy))
    del copy, pool
    outlast_grace(store)
    assert second.get() == b"x" and not second.owns
    del second
    wait_until(lambda: not store.list())


def test_a_forked_child_keeps_the_object_of_a_parent_that_has_ended(store):
    source = """
        import objd, os, sys
        reference = objd.connect(sys.argv[1]).put_ref("inherited")
        if os.fork() == 0:
            input()
            print(reference.get())
        os._exit(0)
    """
    with script(source, store.socket) as parent:
        parent.wait(DEADLINE)
        outlast_grace(store)
        print(file=parent.stdin, flush=True)
        assert parent.stdout.read() == "inherited\n"
    wait_until(lambda: not store.list())


def test_a_child_keeps_its_refs_after_it_has_closed_an_inherited_private_store(store):
    def steps():
        reference = store.put_ref(b"x")
        store.close()
        yield
        del reference

    with Child(steps) as child:
        child.step()
        outlast_grace(store)
        assert len(store.list()) == 1


def test_a_copy_unpickles_without_a_daemon():
    with support.start() as store:
        reference = store.put_ref(b"x")
        pickled = pickle.dumps(reference)
    source = "import pickle, sys; print(pickle.loads(bytes.fromhex(sys.argv[1])).id)"
    with script(source, pickled.hex()) as process:
        assert process.communicate(timeout=DEADLINE)[0] == f"{reference.id}\n"


@pytest.mark.parametrize("is_closed", [True, False])
def test_no_session_keeps_the_arena_of_a_private_daemon(is_closed):
    source = f"""
        import objd, time
        arenas = lambda: sum("memfd:" in line for line in open("/proc/self/maps"))
        store = objd.start("32M")
        reference = store.put_ref(b"x")
        assert arenas() > 0
        if {is_closed}:
            store.close()
        else:
            del store, reference
        while arenas() > 0:
            time.sleep(0.01)
    """
    with script(source) as process:
        assert process.wait(DEADLINE) == 0


@pytest.mark.parametrize("variables, given, owner", [
    ({}, None, "objd-refs-"), ({}, "mine", "mine"), ({}, "", None),
    ({"OBJD_SCOPE": ""}, None, "objd-refs-"), ({"OBJD_SCOPE": "mine"}, None, "mine"),
    ({"OBJD_SCOPE": "job", "OBJRUN_SCOPE": "job"}, None, "objd-refs-"),
    ({"OBJD_SCOPE": "job", "OBJRUN_SCOPE": "job"}, "job", "job"),
    ({"OBJD_SCOPE": "mine", "OBJRUN_SCOPE": "job"}, None, "mine")])
def test_a_scope_of_the_user_comes_first(store, monkeypatch, variables, given, owner):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    reference = store.put_ref(b"x", scope=given)
    assert [(name[:10], each["objects"]) for name, each in scopes(store).items()] == (
        [(owner, 1)] if owner else [])
    assert reference.get() == b"x"


def test_puts_go_on_after_the_scope_was_ended(store):
    store.put_ref(b"old")
    [name] = scopes(store)
    support.objctl(store, "scope", "end", name)
    assert store.put_ref(b"new").get() == b"new"
    assert scopes(store)[name]["grace_s"] == 5


def test_refs_outlast_restarts_of_the_daemon_while_their_owner_is_idle(cluster):
    node = cluster.add(has_storage=True)
    with objd.connect(node.socket) as store:
        reference = store.put_ref(b"x", durable=True)
    node.restart()
    node.stop()
    node.start()
    node.kill()
    node.start()
    source = """
        import objd, sys, time
        store = objd.connect(sys.argv[1])
        key = objd.Id.from_hex(sys.argv[2])
        while store.exists(key):
            time.sleep(0.05)
        print(store.get(objd.Id.from_hex(sys.argv[3])))
    """
    with script(source, node.socket, str(put_and_die(node)), str(reference.id)) as watcher:
        assert watcher.communicate(timeout=2 * DEADLINE)[0] == "b'x'\n"


def test_a_rebuilt_object_stays_after_the_loss_of_its_owners_node(cluster):
    survivor, third, victim = (cluster.add() for _ in range(3))
    with objd.connect(victim.socket) as writer, objd.connect(survivor.socket) as reader:
        reference = writer.put_ref("first", rebuild=lambda: "again")
        victim.kill()
        wait_until(lambda: is_here(reader, reference.id))
        outlast_grace(reader)
        assert reader.get(reference.id, 0) == "again"
        assert third.store.get(reference.id) == "again"
