# SPDX-License-Identifier: Apache-2.0
"""Scopes, quotas, TTLs and references, with objctl as an independent witness."""
import copy
import gc
import json
import os
import pathlib
import pickle
import shutil
import signal
import socket
import subprocess

import pytest

import objd
import support
from objd import _keeper
from support import MIB, objctl, wait_until
from support.places import is_here


def scopes(store):
    listed = json.loads(objctl(store, "scopes", "--json"))["scopes"]
    return {scope["name"]: scope for scope in listed}


def wait_for_dropped_references(store):
    """References are freed in order, so all earlier ones are gone when this one is."""
    key = store.put_ref(b"marker").id
    wait_until(lambda: key not in store)


def test_a_scope_frees_its_objects_after_its_block(store):
    with store.scope("job", grace=0) as scope:
        scope.put("a", b"x" * 1000)
        with scope.create("b", 24) as data:
            data[:] = bytes(24)
        store.put("other", b"y")
        value = store.get_buffer("a")
        listed = scopes(store)["job"]
        assert (listed["members"], listed["objects"], listed["state"]) == (1, 2, "open")
        assert listed["bytes"] >= 1024
    wait_until(lambda: "a" not in store and "b" not in store)
    assert "other" in store and value == b"x" * 1000 and scopes(store) == {}
    with pytest.raises(objd.ClosedError):
        scope.put("c", b"")


def test_the_store_is_a_member_until_its_last_scope_object_closes(store):
    with store.scope("job"):
        store.scope("job").close()
        assert scopes(store)["job"]["members"] == 1
    assert scopes(store)["job"]["members"] == 0


def test_a_store_that_is_closed_is_no_member_although_views_remain(store):
    with objd.connect(store.socket) as other:
        other.put("a", b"x", scope="job")
        view = other.get_buffer("a")
    assert scopes(store)["job"]["members"] == 0 and view == b"x"


def test_membership_moves_to_the_next_session(store):
    with store.scope("job", grace=0) as scope:
        scope.put("a", b"x")
        views = [store.get_buffer("a") for _ in range(17000)]
        del views
        assert scopes(store)["job"]["members"] == 1 and "a" in store


def test_a_killed_member_is_gone(store):
    source = """
        import objd, sys
        scope = objd.connect(sys.argv[1]).scope("job", grace=0.2)
        scope.put("a", b"x")
        print("ready")
        input()
    """
    with support.script(source, store.socket) as member:
        assert member.stdout.readline() == "ready\n" and "a" in store
    wait_until(lambda: "a" not in store)
    assert support.status(store)["scopes"]["freed_objects"] == 1


def test_an_end_by_hand_fails_the_members_puts_until_they_open_it_again(store):
    scope = store.scope("job", quota=MIB)
    scope.put("a", b"x")
    objctl(store, "scope", "end", "job")
    assert "a" not in store
    with pytest.raises(objd.ScopeEndedError, match="scope job has ended"):
        scope.put("b", b"x")
    store.scope("job").put("b", bytes(2 * MIB))
    assert scopes(store)["job"]["quota_bytes"] is None
    scope.end()
    assert "b" not in store
    with pytest.raises(subprocess.CalledProcessError):
        objctl(store, "scope", "end", "job")


def test_a_put_over_the_quota_waits_and_then_names_the_scope(store):
    objctl(store, "scope", "create", "job", "--quota", "3M", "--lasting")
    store.put("a", bytes(2 * MIB), scope="job")
    with pytest.raises(objd.TooLargeError, match="scope job has a quota of 3 MiB"):
        store.put("b", bytes(4 * MIB), scope="job", timeout=None)
    with pytest.raises(objd.StoreFullError, match="scope job has a quota of 3 MiB.* uses 2"):
        store.put("b", bytes(2 * MIB), scope="job", timeout=0.05)
    waiting = support.Background(lambda: store.put("b", bytes(2 * MIB), scope="job", timeout=None))
    store.put("other", bytes(8 * MIB), scope="another")
    assert "b" not in store
    store.delete("a")
    assert waiting.result() is None and "b" in store


def test_a_ttl_frees_the_object_and_leaves_its_views(store):
    store.put("long", b"y", ttl=3600)
    store.put("short", b"x" * MIB, ttl=1.0)
    view = store.get_buffer("short")
    wait_until(lambda: "short" not in store)
    assert "long" in store and view == b"x" * MIB
    assert b"objd_scopes_expired_objects_total 1\n" in objctl(store, "metrics")


def test_scopes_and_ttls_survive_a_kill_of_the_daemon(tmp_path):
    with support.start(spill_directory=tmp_path) as store:
        store.scope("kept", lasting=True, grace=0, quota=MIB).put("lasting", b"x")
        store.scope("job", grace=0.2).put("orphan", b"x")
        store.put("expiring", b"x", ttl=2)
        objctl(store, "spill", "--all")
        support.kill(store)
    with support.start(spill_directory=tmp_path) as store:
        wait_until(lambda: "orphan" not in store and "expiring" not in store)
        assert store.get("lasting") == b"x"
        assert {name: (each["state"], each["objects"], each["quota_bytes"])
                for name, each in scopes(store).items()} == {"kept": ("lasting", 1, MIB)}
        store.scope("kept").end()
        assert support.status(store)["storage"]["objects"] == 0


def test_a_node_alone_takes_over_the_journal_of_the_first_release(tmp_path):
    journals = pathlib.Path(__file__).parent.parent / "sim" / "scope_journals"
    shutil.copy(journals / "later.journal", tmp_path / "objd.journal")
    for _ in range(2):
        with support.start(state_directory=tmp_path) as store:
            listed = scopes(store)
            listed.pop("job", None)  # its grace period may be over
            assert {name: (each["state"], each["grace_s"], each["quota_bytes"])
                    for name, each in listed.items()} == {"models": ("lasting", 7, MIB),
                                                          "promoted": ("lasting", 15, None),
                                                          "again": ("idle", 3600, None)}


def test_a_member_on_another_node_counts_until_that_node_is_lost():
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo"}
    with (support.start(directory_listen=directory, node_loss_timeout_s=3, **options) as first,
          support.start(directory=directory, **options) as second,
          support.start(directory=directory, **options) as third):
        third.scope("majority", grace=0).end()  # uses lapse only while most members are heard
        for name in ("ended", "orphaned"):
            second.scope(name, grace=0)
            with first.scope(name) as scope:
                scope.put(name, b"x")
            second.get(name, support.DEADLINE)
        assert [(each["members"], each["objects"], each["copies"])
                for each in scopes(second).values()] == [(1, 1, 2)] * 2
        objctl(first, "scope", "end", "ended")
        assert "ended" not in first and "ended" not in second and "orphaned" in first
        support.kill(second)
        wait_until(lambda: not is_here(first, "orphaned"))


def test_bad_arguments_of_a_scope_are_refused(store):
    for name, options in (("", {}), ("x" * 256, {}), ("id:0123456789abcdef", {}), ("a\0", {}),
                          ("a", {"grace": -1}), ("a", {"grace": float("nan")}),
                          ("a", {"quota": -1})):
        with pytest.raises(ValueError):
            store.scope(name, **options)
    with objd.connect(store.socket, read_only=True) as reader, pytest.raises(objd.ReadOnlyError):
        reader.scope("a")
    assert scopes(store) == {}


def test_the_last_reference_frees_the_object(store):
    first = store.put_ref({"a": 1})
    key, second = first.id, copy.deepcopy([first])
    del first
    wait_for_dropped_references(store)
    assert second[0].get() == {"a": 1}
    second.append(second)
    del second
    gc.collect()
    wait_until(lambda: key not in store)


def test_pickled_and_forked_references_do_not_own(store):
    held = [store.put_ref(b"x")]
    pickled = pickle.loads(pickle.dumps(held[0]))
    assert pickled.get() == b"x" and held[0].owns and not pickled.owns
    del pickled

    def steps():
        assert held[0].get() == b"x" and not held[0].owns
        held.clear()
        wait_for_dropped_references(store)
        yield

    with support.Child(steps) as child:
        child.step()
    wait_for_dropped_references(store)
    assert held[0].id in store


def test_references_are_freed_at_exit_and_a_stopped_daemon_does_not_hold_it_up(store):
    source = """
        import objd, sys
        refs = [objd.connect(sys.argv[1]).put_ref(b"x") for _ in range(2)]
        print(refs[0].id)
        input()
        del refs[1]
    """
    with support.script(source, store.socket) as owner:
        key = objd.Id.from_hex(owner.stdout.readline().strip())
        assert key in store
        owner.communicate("\n", support.DEADLINE)
    wait_until(lambda: key not in store)
    pid = support.status(store)["pid"]
    with support.script(source, store.socket) as owner:
        owner.stdout.readline()
        support.stop(pid)
        try:
            owner.communicate("\n", support.DEADLINE)
        finally:
            os.kill(pid, signal.SIGCONT)
        assert owner.returncode == 0


def test_ctrl_c_in_an_open_leaves_no_membership(store, monkeypatch):
    def interrupted(*arguments, call=objd.Store._open_scope):
        call(*arguments)
        raise KeyboardInterrupt

    monkeypatch.setattr(objd.Store, "_open_scope", interrupted)
    with pytest.raises(KeyboardInterrupt):
        store.scope("job")
    assert support.status(store)["scopes"]["members"] == 0


def test_a_job_has_one_keeper_of_a_scope(store):
    with store.scope("job"), store.scope("set"):
        for _ in range(3):
            _keeper.keep(store, "set", "job")
        assert scopes(store)["set"]["members"] == 2
        # The list has a line for each connection that the keeper has not accepted yet.
        name = _keeper.address_of(store, "set", "job")[1:]
        wait_until(lambda: pathlib.Path("/proc/net/unix").read_text().count(name) == 1)


@pytest.mark.parametrize("listens", [False, True] if os.geteuid() == 0 else [False])
def test_a_strangers_socket_does_not_count_as_a_keeper(store, listens):
    with store.scope("job"), store.scope("set"), socket.socket(socket.AF_UNIX) as stranger:
        stranger.bind(_keeper.address_of(store, "set", "job"))
        if listens:
            os.seteuid(61901)
            try:
                stranger.listen()
            finally:
                os.seteuid(0)
        _keeper.keep(store, "set", "job")
        assert scopes(store)["set"]["members"] == 2
