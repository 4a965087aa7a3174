# SPDX-License-Identifier: Apache-2.0
"""What the tests of the Python package share: objctl as an independent witness, and deadlines."""
import contextlib
import json
import os
import random
import signal
import socket
import struct
import subprocess
import sys
import textwrap
import threading
import time
import traceback
import unittest

import objd

DEADLINE = 30
MIB = 1 << 20
# tests/transports/run sets it to "verbs". Otherwise a test has TCP, or objd's own choice.
TRANSPORT = os.environ.get("OBJ_TEST_TRANSPORT", "ucx")
DEFAULT_TRANSPORT = os.environ.get("OBJ_TEST_TRANSPORT", "auto")


def skip_if_alone_over_verbs(settings):
    if TRANSPORT == "verbs" and "listen" not in settings:
        raise unittest.SkipTest("a node without a network has no transport")


def free_address():
    """Its port is below those that the kernel hands out, so no other socket gets it by chance."""
    while True:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", random.SystemRandom().randrange(20_000, 30_000)))
            return "%s:%d" % probe.getsockname()


def start(memory="32M", **settings):
    settings.setdefault("stop_timeout_s", 0)  # or its objects would move to a shared node
    if "listen" in settings:
        settings.setdefault("transport", DEFAULT_TRANSPORT)
    return objd.start(memory, objects_max=65536, huge_pages="off", **settings)


def objctl(store, *arguments, **options):
    return subprocess.run(["objctl", "--socket", store.socket, *arguments], check=True,
                          stdout=subprocess.PIPE, timeout=DEADLINE, **options).stdout


def views(store, name):
    """The number of pins that the daemon sees on the object."""
    return json.loads(objctl(store, "stat", "--json", f"name:{name}"))["views"]


def is_in_arena(address):
    with open("/proc/self/maps") as maps:
        for line in maps:
            low, high = (int(each, 16) for each in line.split()[0].split("-"))
            if low <= address < high:
                return "memfd:" in line


def status(store):
    return json.loads(objctl(store, "status", "--json"))


def wait_until(condition):
    deadline = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.01)


def stop(pid):
    """A thread goes on after SIGSTOP until the one that takes the signal has had a CPU."""
    def is_stopped(thread):
        with open(f"/proc/{pid}/task/{thread}/stat") as stat:
            return stat.read().rpartition(")")[2].split()[0] == "T"

    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: all(map(is_stopped, os.listdir(f"/proc/{pid}/task"))))


@contextlib.contextmanager
def stopped(store):
    """Freezes the store's daemon, and yields its pid."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as line:
        line.connect(store.socket)
        pid = struct.unpack("3i", line.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
    assert pid > 0
    stop(pid)
    try:
        yield pid
    finally:
        os.kill(pid, signal.SIGCONT)


def is_running(pid):
    """The files and locks of a process stay until its last thread has ended."""
    try:
        with open(f"/proc/{pid}/stat") as stat:
            state = stat.read().rpartition(")")[2].split()[0]
        return state != "Z" or len(os.listdir(f"/proc/{pid}/task")) > 1
    except (FileNotFoundError, ProcessLookupError):
        return False


def kill(store):
    """Kills the store's daemon, and waits for its end: its card answers reads until then."""
    pid = status(store)["pid"]
    os.kill(pid, signal.SIGKILL)
    wait_until(lambda: not is_running(pid))


def churn(store):
    """Overwrites all memory that is neither pinned nor kept."""
    for _ in range(48):
        store.put(objd.Id.random(), b"\xff" * MIB, keep=False)


@contextlib.contextmanager
def script(source, *arguments):
    """Runs a Python program with pipes for its input and output."""
    command = [sys.executable, "-u", "-c", textwrap.dedent(source), *arguments]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def run_recipe(code, folder, **variables):
    """Runs a guide's code as a script, with the start method of Python 3.14."""
    path = folder / "recipe.py"
    path.write_text("import multiprocessing\nmultiprocessing.set_start_method('forkserver', True)\n"
                    + code)
    subprocess.run([sys.executable, path], check=True, timeout=240, cwd=folder,
                   env={**os.environ, **variables})


class Background(threading.Thread):
    """Runs a call in a thread; result() returns what it returned or raised."""

    def __init__(self, call):
        super().__init__(daemon=True)
        self.call = call
        self.start()

    def run(self):
        try:
            self.outcome = self.call()
        except Exception as error:
            self.outcome = error

    def wait_until_blocked(self):
        wait_until(lambda: is_blocked(self.native_id))

    def result(self):
        self.join(DEADLINE)
        assert not self.is_alive()
        return self.outcome


def is_blocked(task):
    with open(f"/proc/{task}/stat") as stat:
        return stat.read().rpartition(")")[2].split()[0] == "S"


class Child:
    """A forked child that runs a generator, one step for each step() of the parent."""

    def __init__(self, steps):
        orders, self.orders = os.pipe()
        self.answers, answers = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                generator = steps()
                while os.read(orders, 1):
                    next(generator, None)
                    os.write(answers, b"+")
            except BaseException:
                traceback.print_exc()
            os._exit(0)
        os.close(orders)
        os.close(answers)

    def step(self):
        os.write(self.orders, b"+")
        assert os.read(self.answers, 1) == b"+", "the child failed"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)
        os.close(self.orders)
        os.close(self.answers)
