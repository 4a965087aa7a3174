# SPDX-License-Identifier: Apache-2.0
"""Signals and restarts are right although early_library.c is busy before main()."""
import contextlib
import os
import pathlib
import signal
import subprocess
import sys

import pytest

import objd
from support import DEADLINE, free_address, wait_until

HABITS = ["thread", "thread unblocks", "ignores"]
DAEMON = ["objd", "--config", "/dev/null", "--object-store-memory", "16M", "--socket", "objd.sock"]


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Starts a program with the library, and waits until its output has `sign`."""
    def start(habits, sign, *command, **options):
        variables = {"LD_PRELOAD": library, "EARLY_PROGRAM": command[0], "EARLY_HABITS": habits}
        with open("output", "w") as output:
            process = stack.enter_context(subprocess.Popen(
                command, stdout=output, stderr=output, env=os.environ | variables, **options))
        stack.callback(process.kill)
        wait_until(lambda: sign in pathlib.Path("output").read_text())
        return process

    monkeypatch.chdir(tmp_path)
    library = tmp_path / "early.so"  # LD_PRELOAD cannot name a path with a space
    library.symlink_to(os.environ["EARLY_LIBRARY"])
    with contextlib.ExitStack() as stack:
        yield start


def restart():
    subprocess.run(["objctl", "--socket", "objd.sock", "restart"], check=True, timeout=DEADLINE)


def status_after(process, name):
    """The signal comes from a stranger, since objd has another rule for its parent."""
    subprocess.run(["kill", f"-{name}", str(process.pid)], check=True)
    return process.wait(DEADLINE)


def descriptors_of(process, path):
    found = []
    for link in pathlib.Path(f"/proc/{process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(link) == path:
                found.append(int(link.name))
    return found


@pytest.mark.parametrize("habits", HABITS)
@pytest.mark.parametrize("is_restarted", [False, True])
def test_objd_reloads_and_stops_in_order(run, habits, is_restarted):
    daemon = run(habits, "event=ready", *DAEMON)
    if is_restarted:
        restart()
    daemon.send_signal(signal.SIGHUP)
    assert status_after(daemon, "TERM") == 0


@pytest.mark.parametrize("habits", HABITS)
def test_objdir_stops_in_order(run, habits):
    daemon = run(habits, "event=ready", "objdir", "--config", "/dev/null", "--net-devices", "lo",
                 "--listen", free_address())
    assert status_after(daemon, "TERM") == 0


@pytest.mark.parametrize("habits", HABITS)
def test_the_exporter_stops_in_order(run, habits):
    exporter = run(habits, "serving", "objctl", "--socket", "objd.sock", "metrics", "--listen",
                   "127.0.0.1:0")
    assert status_after(exporter, "TERM") == 0


@pytest.mark.parametrize("habits, name", [*((each, "TERM") for each in HABITS), ("thread", "USR1")])
def test_objrun_passes_a_signal_on_and_leaves_the_library_its_file(run, habits, name):
    program = f"""if True:
        import signal, sys, time
        assert not signal.pthread_sigmask(signal.SIG_BLOCK, [])
        assert signal.signal(signal.SIG{name}, lambda *_: sys.exit(7)) == signal.SIG_DFL
        print("listening", flush=True)
        time.sleep(60)"""
    job = run(habits + " file", "listening", "objrun", "--memory", "16M", sys.executable, "-c",
              program)
    assert descriptors_of(job, "/dev/full")
    assert status_after(job, name) == 7


def test_restarts_keep_the_parents_file_and_the_librarys_present_one(run):
    with open("/dev/zero") as parents:
        daemon = run("file", "event=ready", *DAEMON, pass_fds=[parents.fileno()])
        [first] = descriptors_of(daemon, "/dev/full")
        with objd.connect("objd.sock") as store:
            store.put("key", "value")
            for _ in range(3):
                restart()
                # The predecessor's was still open when the library opened this one.
                [present] = descriptors_of(daemon, "/dev/full")
                assert present != first and store.get("key") == "value"
                first = present
        assert descriptors_of(daemon, "/dev/zero") == [parents.fileno()]


def test_a_library_does_not_get_a_closed_standard_descriptor(run):
    daemon = run("file", "event=ready", *DAEMON, preexec_fn=lambda: os.close(1))
    assert min(descriptors_of(daemon, "/dev/full")) > 2
