# SPDX-License-Identifier: Apache-2.0
"""start() leaves no daemon and no folder behind, and connect() finds a running daemon."""
import os
import signal
import tempfile
import threading
import time

import pytest

import objd
import support
from support import DEADLINE, Background, is_running, status, wait_until


@pytest.mark.parametrize("end", ["close", "drop", "close while stopped"])
def test_the_daemon_ends_with_its_store(end):
    store = support.start()
    pid, folder = status(store)["pid"], os.path.dirname(store.socket)
    assert is_running(pid) and os.stat(folder).st_mode & 0o77 == 0
    if end == "close while stopped":
        os.kill(pid, signal.SIGSTOP)
    if end == "drop":
        del store
    else:
        store.close()
        store.close()
    assert not is_running(pid) and not os.path.exists(folder)


@pytest.mark.parametrize("ending", ["sys.exit()", "os.kill(os.getpid(), 9)"])
def test_the_daemon_ends_with_its_process_although_a_child_lives(ending):
    source = """
        import os, sys, objd
        store = objd.start("8M", objects_max=1024)
        if os.fork() == 0:
            sys.exit()  # must not stop the daemon
        os.wait()
        print(store.socket)
        input()
        if os.fork() == 0:
            sys.stdin.read()
        else:
            exec(sys.argv[1])
    """
    with support.script(source, ending) as process:
        store = objd.connect(process.stdout.readline().strip())
        pid = status(store)["pid"]
        print(file=process.stdin, flush=True)
        process.wait(DEADLINE)
        wait_until(lambda: not is_running(pid))
        wait_until(lambda: not os.path.exists(os.path.dirname(store.socket)))


def test_the_daemon_outlives_the_thread_that_started_it():
    with Background(support.start).result() as store:
        assert store.wait(["nothing"], timeout=0.2) == ([], ["nothing"])
        store.put("a", 1)


@pytest.mark.parametrize("settings, reason", [
    ({"memory": "lots"}, "lots"), ({"no_such_setting": 1}, "no-such-setting")])
def test_a_failed_start_names_the_cause(tmp_path_factory, monkeypatch, settings, reason):
    folder = tmp_path_factory.mktemp("t")
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    with pytest.raises(objd.StartError, match=reason):
        objd.start(**settings)
    assert not list(folder.iterdir())


def test_a_missing_program_is_named(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(objd.StartError, match="no program objd"):
        objd.start()


def test_a_temporary_folder_too_long_for_a_socket(monkeypatch, tmp_path):
    (tmp_path / ("x" * 100)).mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / ("x" * 100)))
    with support.start() as store:
        store.put("a", 1)


def test_connect_follows_the_environment(store, monkeypatch, tmp_path):
    store.put("a", 1)
    monkeypatch.setenv("OBJD_SOCKET", store.socket)
    with objd.connect() as found:
        assert found.get("a") == 1
    assert store.get("a") == 1
    with pytest.raises(ConnectionError, match="nothing.sock"):
        objd.connect(tmp_path / "nothing.sock")


def test_a_put_is_no_older_than_its_call_though_the_daemon_stalls_amid_other_requests():
    """Or it would displace a put that another node has made during the stall."""
    done = threading.Event()

    def keep_busy():
        while not done.is_set():
            busy.put_many({str(number): b"" for number in range(1000)})
            busy.delete_many([str(number) for number in range(1000)])

    with support.start() as busy, objd.connect(busy.socket) as store:
        store.put("first", b"")
        worker = Background(keep_busy)
        for number in range(40):
            time.sleep(0.003)
            with support.stopped(store):
                time.sleep(0.01)
                began = time.time_ns()
                time.sleep(0.01)
                put = Background(lambda: store.put(f"late{number}", b"x"))
                put.wait_until_blocked()
            put.result()
            assert store.get_versioned(f"late{number}")[1] > began
        done.set()
        assert worker.result() is None


def test_the_state_lasts_only_with_a_spill_directory_and_never_in_the_home(tmp_path, monkeypatch):
    for variable in "XDG_STATE_HOME", "XDG_CONFIG_HOME", "STATE_DIRECTORY":
        monkeypatch.setenv(variable, str(tmp_path / "home"))
    (spill := tmp_path / "spill").mkdir()
    cases = ({"socket": tmp_path / "sock"}, False), ({"spill_directory": spill}, True)
    for settings, lasts in cases:
        with support.start(**settings) as store:
            support.objctl(store, "scope", "create", "models", "--lasting")
        with support.start(**settings) as store:
            assert (b"models" in support.objctl(store, "scopes")) == lasts
    assert not (tmp_path / "home").exists()


def test_closing_fails_if_the_storage_has_not_taken_all_kept_objects(tmp_path):
    store = support.start(memory="64M", spill_directory=tmp_path, spill_capacity="16M",
                          stop_timeout_s=1)
    for number in range(32):
        store.put(str(number), os.urandom(1 << 20))
    with pytest.raises(objd.LostError, match="spill_directory"):
        store.close()
    store.close()
