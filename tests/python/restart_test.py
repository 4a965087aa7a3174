# SPDX-License-Identifier: Apache-2.0
"""`objctl restart`, stops and crashes under running clients, also with a bad program or handover.

Each daemon is started through a symbolic link, which a test can point at another program."""
import asyncio
import os
import pathlib
import re
import signal
import socket
import subprocess
import time

import pytest

import objd
import support
from support import (
    DEADLINE, MIB, OBJD, Background, Cluster, content, exchange, load, skip_if_alone_over_verbs,
    wait_until)

GUIDE = pathlib.Path(__file__).parents[2] / "docs" / "upgrading.md"


def install(daemon, script):
    """The next program is a shell script, in which $fd is the manifest during a handover."""
    daemon.program.unlink()
    daemon.program.write_text(f'#!/bin/bash\nfd=${{OBJD_HANDOVER%% *}}\n{script}\n'
                              f'exec {OBJD} "$@"\n')
    daemon.program.chmod(0o755)


@pytest.fixture
def cluster():
    """The kernel chooses the ports, which a restart must keep."""
    with Cluster(net_devices="lo") as empty:
        yield empty


@pytest.fixture
def start(cluster):
    def start_alone(has_storage=False, **settings):
        skip_if_alone_over_verbs(settings)
        return cluster.prepare(has_storage=has_storage, **settings).start()
    return start_alone


@pytest.mark.parametrize("has_storage", [False, True])
def test_a_restart_keeps_all_that_a_client_has(start, has_storage):
    daemon = start(has_storage, scope_grace_period_s=0)
    with objd.connect(daemon.socket) as store:
        scope = store.scope("job")
        scope.put_many({key: content(key) for key in "abc"})
        store.put("ttl", 1, ttl=3600)
        assert daemon.call("pin", "name:a", "--owner", "me").returncode == 0
        assert not has_storage or daemon.call("spill", "name:b").returncode == 0
        view, draft, buffer = store.get_buffer("c"), scope.create("d", 4), store.allocate(MIB)
        losses, entries = store.losses(), store.list()
        daemon.configure(poll_us=7)
        daemon.restart()

        assert [(each.name, each.version, each.scope) for each in store.list()] == [
            (each.name, each.version, each.scope) for each in entries]
        status = daemon.report("status", "--audit")
        assert status["pid"] == daemon.process.pid and status["buffers"]["bytes"] == MIB
        wait_until(lambda: daemon.report("status")["buffers"]["small_page_bytes"] == MIB)
        assert daemon.report("stat", "name:a")["owner_pins"] == 1
        assert losses.read() is None
        draft.data[:] = b"data"
        draft.seal()
        store.get_into("b", buffer[:MIB // 4])
        assert buffer[:MIB // 4] == content("b")
        store.delete("c")
        support.churn(store)
        assert view == content("c") and store.get_buffer("d") == b"data"
        assert store.get_many(["a", "b"], DEADLINE) == [content("a"), content("b")]
        scope.close()
        wait_until(lambda: not any(store.lookup(list("abd"))))


def test_a_restart_keeps_the_fallback_file(start, tmp_path):
    daemon = start(object_store_memory="4M", fallback_directory=tmp_path, oom_grace_period_s=0)
    keys = [str(number) for number in range(24)]
    with objd.connect(daemon.socket) as store:
        for key in keys:
            store.put(key, content(key))
        store.delete(keys.pop(20))
        daemon.restart()
        keys.append("later")
        store.put("later", content("later"))
        assert [store.get(key, DEADLINE) == content(key) for key in keys] == [True] * len(keys)


def test_no_call_fails_during_restarts(start):
    daemon = start(True)
    with objd.connect(daemon.socket) as store:
        waiting = Background(lambda: asyncio.run(store.aio.get("late", timeout=None)))
        with load(exchange(store, store, "small", 100), exchange(store, store, "large", MIB),
                  exchange(store, store, "durable", 100, durable=True), lambda _: store.list()):
            for _ in range(5):
                daemon.restart()
        store.put("late", 1)
        assert waiting.result() == 1


@pytest.mark.parametrize("same_host", ["auto", "off"])
def test_the_upgrade_of_the_guide_works_on_a_loaded_cluster(cluster, same_host):
    section = GUIDE.read_text().split("\n## Restart within one protocol\n")[1].split("\n##")[0]
    commands = [line.split() for line in re.findall(r"^    \w+# objctl (.*)", section, re.M)]
    assert ["restart"] in commands
    nodes = [cluster.add(same_host=same_host) for _ in range(2)]
    with objd.connect(nodes[0].socket) as one, objd.connect(nodes[1].socket) as two:
        one.put("first", b"first")
        two.put("second", b"second")
        with load(exchange(one, two, "there", MIB // 4), exchange(two, one, "back", 100),
                  exchange(two, one, "twice", 100, replicas=2)):
            for node in nodes:
                install(node, "")
                for command in commands:
                    done = node.call("--timeout", "30000", *command)
                    assert done.returncode == 0, done.stderr
        assert one.get("second", DEADLINE) == b"second"
        assert (nodes[1].folder / "copy").read_bytes() == b"first"


def test_a_delete_during_the_pause_reaches_the_successor(cluster):
    first, second = [cluster.add() for _ in range(2)]
    with objd.connect(first.socket) as one, objd.connect(second.socket) as two:
        two.put_many({"deleted": 1, "kept": 2})
        assert one.get("deleted", DEADLINE) == 1
        paused, resumed = second.folder / "paused", second.folder / "resumed"
        install(second, f'[ -z "$fd" ] || {{ touch {paused}; '
                        f'until [ -e {resumed} ]; do sleep 0.02; done; }}')
        restart = Background(second.restart)
        wait_until(paused.exists)
        one.delete("deleted")
        resumed.touch()
        assert restart.result() is None
        assert "deleted" not in two and one.get("kept", DEADLINE) == 2


@pytest.mark.parametrize("has_directory", [False, True])
def test_reads_wait_for_a_long_restart(cluster, has_directory):
    nodes = [cluster.add(same_host="off") for _ in range(2)]
    holder, reader = nodes if has_directory else nodes[::-1]
    with objd.connect(holder.socket) as one, objd.connect(reader.socket) as two:
        one.put("first", b"first")
        assert two.get("first", DEADLINE) == b"first"
        install(holder, f'[ -z "$fd" ] || {{ touch {holder.folder}/paused; sleep 4; }}')
        for key in "ab":
            one.put(key, content(key), cache=True)
        ticket = one.ticket("a")
        restart = Background(holder.restart)
        wait_until((holder.folder / "paused").exists)
        reads = [Background(lambda: two.get(ticket, DEADLINE) == content("a")),
                 Background(lambda: two.read_range("b", 0, 9, DEADLINE) == content("b")[:9])]
        assert [each.result() for each in [restart, *reads]] == [None, True, True]


@pytest.mark.parametrize("script, changes, words", [
    ("exit 0", {}, "is it objd"),
    ("kill -SEGV $$", {}, "signal 11"),
    (None, {}, "No such file"),
    ("", {"poll_us": "many"}, "poll_us"),
    ("", {"object_store_memory": "32M"}, "cannot change object_store_memory"),
    ("", {"spill_directory": "/dev/null/spill"}, "spill_directory"),
    ("", {"log_file": "/dev/null/log"}, "log_file"),
])
def test_a_bad_program_or_configuration_is_refused(start, script, changes, words):
    daemon = start()
    with objd.connect(daemon.socket) as store:
        store.put("a", 1)
        daemon.program.unlink() if script is None else install(daemon, script)
        daemon.configure(**changes)
        refused = daemon.call("restart")
        assert refused.returncode != 0 and words in refused.stderr
        store.put("b", 2)
        assert store.get("a") == 1


def test_a_program_of_another_protocol_is_refused(start):
    daemon = start()
    sample = daemon.folder / "manifest"
    sample.write_bytes(b"OBJDMANI" + (10_000).to_bytes(8, "little"))
    with objd.connect(daemon.socket) as store:
        store.put("a", 1)
        install(daemon, f"exec < {sample}")
        refused = daemon.call("restart")
        assert refused.returncode != 0
        assert re.search(r"release 1\.0, and the new one that of .*; stop the cluster",
                         refused.stderr)
        assert store.get("a") == 1


def test_a_put_that_cannot_end_refuses_the_restart(cluster):
    daemon = cluster.add()
    with objd.connect(daemon.socket) as store:
        put = Background(lambda: store.put("a", 1, replicas=2, timeout=None))
        wait_until(lambda: "event=put_waits_without_timeout" in daemon.log())
        assert "a put of pid" in daemon.call("restart").stderr
        store.delete("a")
        assert isinstance(put.result(), objd.UnavailableError)
        daemon.restart()


def test_a_program_that_vanishes_after_its_check_leaves_the_old_one(start):
    daemon = start()
    with objd.connect(daemon.socket) as store:
        store.put("a", 1)
        install(daemon, f"rm {daemon.program}")
        refused = daemon.call("restart")
        assert refused.returncode != 0 and "No such file" in refused.stderr
        assert store.get("a") == 1


@pytest.mark.parametrize("fault", ["spill_directory", "poll_us", "log_file", "port"])
def test_a_failure_after_the_check_goes_back_to_the_old_program(start, fault):
    other = start(True)
    daemon = start(True, listen="127.0.0.1:0", net_devices="lo")
    with objd.connect(daemon.socket) as store, socket.create_server(("127.0.0.1", 0)) as taken:
        view = fill_for_failure(store)
        if fault == "spill_directory":
            daemon.configure(spill_directory=other.folder / "spill")
        else:
            # Only the exec sees it. The port fails after the objects and sessions were adopted.
            flag = {"poll_us": "--poll-us many", "log_file": "--log-file /dev/null/log",
                    "port": f"--directory-listen 127.0.0.1:{taken.getsockname()[1]}"}[fault]
            install(daemon, f'[ -z "$fd" ] || set -- "$@" {flag}')
        for _ in range(2):
            refused = daemon.call("restart")
            assert refused.returncode != 0 and "has failed after its check" in refused.stderr
            assert store.get("viewed", DEADLINE) == content("viewed")
        assert pathlib.Path(f"/proc/{daemon.process.pid}/comm").read_text() == "objd\n"
        daemon.configure()
        install(daemon, f"touch {daemon.folder}/ran")
        daemon.restart()
        assert (daemon.folder / "ran").exists() and "viewed" in store
        check_clean_start(store, view)


def test_no_other_program_gets_a_port_during_the_pause(start):
    daemon = start(listen="127.0.0.1:0", net_devices="lo")
    addresses = [daemon.cluster()[key] for key in ("address", "directory")]
    paused, resumed = daemon.folder / "paused", daemon.folder / "resumed"
    install(daemon, f'[ -z "$fd" ] || until touch {paused}; [ -e {resumed} ]; do sleep 0.01; done')
    with objd.connect(daemon.socket) as store:
        store.put("a", 1)
        restart = Background(daemon.restart)
        try:
            wait_until(paused.exists)
            for address in addresses:
                with socket.socket() as other, pytest.raises(OSError, match="in use"):
                    other.bind(("127.0.0.1", int(address.rpartition(":")[2])))
        finally:
            resumed.touch()
        assert not isinstance(restart.result(), Exception)
        assert store.get("a", DEADLINE) == 1
    assert [daemon.cluster()[key] for key in ("address", "directory")] == addresses


def check_clean_start(store, view):
    """What storage had is back, and the view of the lost arena is unchanged."""
    assert store.get("stored", DEADLINE) == content("stored")
    support.churn(store)
    assert view == content("viewed")


def fill_for_failure(store):
    store.put("stored", content("stored"), durable=True)
    store.put("viewed", content("viewed"))
    return store.get_buffer("viewed")


@pytest.mark.parametrize("damage", [
    "printf xyz | dd of=/proc/self/fd/$fd bs=1 seek=60 conv=notrunc",
    "truncate -s -1 /proc/self/fd/$fd",
    "truncate -s 0 /proc/self/fd/$fd",
    "export OBJD_HANDOVER=nonsense",
    *(f'for each in /proc/$$/fd/*; do readlink $each | grep -q {name} '
      '&& eval "exec ${each##*/}< /dev/null"; done' for name in ("objd-arena", "objd-session")),
])
def test_a_damaged_handover_ends_in_a_clean_start(start, damage):
    daemon = start(True)
    with objd.connect(daemon.socket) as store:
        view = fill_for_failure(store)
        install(daemon, f'if [ -n "$fd" ]; then {damage}; fi')
        failed = daemon.call("restart")
        assert failed.returncode != 0 and "the handover has failed" in failed.stderr
        daemon.wait_until_ready()
        assert "viewed" not in store
        check_clean_start(store, view)


@pytest.mark.parametrize("step", ["check", "exec", *range(6)])
def test_a_kill_during_the_handover_ends_in_a_clean_start(start, step):
    daemon = start(True)
    with objd.connect(daemon.socket) as store:
        view = fill_for_failure(store)
        if step == "check":
            install(daemon, "kill -KILL $PPID")
        elif step == "exec":
            install(daemon, '[ -z "$fd" ] || kill -KILL $$')
        restart = Background(lambda: daemon.call("restart"))
        if isinstance(step, int):  # from the freeze on, at growing distances
            deadline = time.monotonic() + DEADLINE
            while "handing_over" not in daemon.log():
                assert time.monotonic() < deadline
            time.sleep(0.002 * (3 ** step - 1) / 2)
            daemon.kill()
        restart.result()
        daemon.process.wait(DEADLINE)
        with pytest.raises(objd.DisconnectedError):
            store.get("viewed")
        daemon.start()
        check_clean_start(store, view)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_a_store_works_again_at_its_first_call(start, how):
    daemon = start()
    with objd.connect(daemon.socket) as store:
        for number in range(3):
            store.put("a", number)
            assert asyncio.run(store.aio.get("a")) == number
            daemon.stop(how)
            daemon.start()
            assert "a" not in store
            waiting = Background(lambda: asyncio.run(store.aio.get("b", timeout=DEADLINE)))
            store.put("b", number)
            assert waiting.result() == number


JOB = """
    import sys, objd
    store = objd.connect(sys.argv[1])
    scope = store.scope("job")
    scope.put("result", 1, durable=True)
    print()
    input()
    assert store.get("result") == 1
    scope.close()
    print()
    input()
"""


@pytest.mark.parametrize("end", ["dies", "leaves"])
@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_an_idle_job_keeps_its_scope_until_it_ends(start, how, end):
    daemon = start(True, scope_grace_period_s=1)
    with support.script(JOB, daemon.socket) as job:
        job.stdout.readline()
        for _ in range(2):
            daemon.stop(how)
            daemon.start()
        daemon.restart()
        with objd.connect(daemon.socket) as witness:
            with witness.scope("clock") as later:  # it ends after the job's would have
                later.put("tick", 1)
            wait_until(lambda: "tick" not in witness)
            assert all(witness.lookup(["result"]))
            if end == "dies":
                job.kill()
            else:
                job.stdin.write("\n")
                job.stdin.flush()
                assert job.stdout.readline() == "\n"
            wait_until(lambda: not any(witness.lookup(["result"])))


@pytest.mark.parametrize("joins_by", ["open", "put"])
@pytest.mark.parametrize("when", ["no daemon runs", "before it reconnects"])
def test_a_client_that_closes_is_no_user_though_its_process_lives(start, when, joins_by):
    daemon = start(True, scope_grace_period_s=1)
    closing, staying = objd.connect(daemon.socket), objd.connect(daemon.socket)
    opened = closing.scope("closed") if joins_by == "open" else None
    closing.put("closed", 1, scope="closed", durable=True)
    left, kept = staying.scope("left"), staying.scope("kept")
    left.put("left", 1, durable=True)
    kept.put("kept", 1, durable=True)
    daemon.stop(signal.SIGTERM)
    left.close()
    if when == "no daemon runs":
        closing.close()
    daemon.start()
    with objd.connect(daemon.socket) as witness, staying:
        wait_until(lambda: not any(witness.lookup(["left"])))
        if when == "before it reconnects":
            assert all(witness.lookup(["closed"]))
            closing.close()
        wait_until(lambda: not any(witness.lookup(["closed"])))
        assert staying.get("kept", DEADLINE) == 1
    del opened


def test_reconnects_cost_no_descriptors_or_addresses_and_spare_what_is_in_use(start):
    def use():
        maps = pathlib.Path("/proc/self/maps").read_text()
        return len(os.listdir("/proc/self/fd")), maps.count("objd-session")

    def crash():
        daemon.kill()
        daemon.start()
        store.put("key", content("key"))

    daemon = start()
    with objd.connect(daemon.socket) as store:
        crash()
        view = store.get_buffer("key")
        kept = bytes(view)
        crash()
        crash()
        before = use()
        for _ in range(4):
            crash()
        assert use() == before and before[1] > 0
        assert bytes(view) == kept
        view.release()
        crash()
        assert use() < before


def test_the_arena_is_not_pinned_for_the_disks(start):
    daemon = start(True, object_store_memory="64M")
    status = pathlib.Path(f"/proc/{daemon.process.pid}/status").read_text()
    assert int(re.search(r"VmPin:\s*(\d+)", status)[1]) < 32 << 10


def test_the_wait_for_a_starting_daemon_counts_against_the_timeout_of_the_call(start):
    daemon = start()
    with objd.connect(daemon.socket) as store:
        daemon.kill()
        daemon.start()
        support.stop(daemon.process.pid)
        # A get whose time began with its new session would still be waiting for this put.
        script = f"sleep 2; kill -CONT {daemon.process.pid}; sleep 1; objctl put conf --name late"
        with subprocess.Popen(["bash", "-ec", script], cwd=daemon.folder,
                              env={**os.environ, "OBJD_SOCKET": daemon.socket}):
            with pytest.raises(objd.TimedOutError):
                store.get_buffer("late", timeout=2)
        assert "late" in store


def test_a_get_whose_time_has_gone_into_that_wait_does_not_call_a_remote_object_absent(cluster):
    holder, daemon = [cluster.add() for _ in range(2)]
    with objd.connect(holder.socket) as there, objd.connect(daemon.socket) as store:
        there.put("remote", b"1")
        daemon.kill()
        daemon.start()
        support.stop(daemon.process.pid)
        support.stop(holder.process.pid)
        with subprocess.Popen(["bash", "-ec", f"sleep 0.5; kill -CONT {daemon.process.pid}"]):
            with pytest.raises(objd.TimedOutError) as raised:
                store.get_buffer("remote", timeout=0.05)
        assert not isinstance(raised.value, objd.NotFoundError)
