# SPDX-License-Identifier: Apache-2.0
"""Processes and threads that a test starts, freezes and watches."""
import contextlib
import os
import signal
import subprocess
import sys
import textwrap
import threading
import traceback

from support.waiting import DEADLINE, wait_until


def stop(pid):
    """A thread goes on after SIGSTOP until the one that takes the signal has had a CPU."""
    def is_stopped(thread):
        with open(f"/proc/{pid}/task/{thread}/stat") as stat:
            return stat.read().rpartition(")")[2].split()[0] == "T"

    os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: all(map(is_stopped, os.listdir(f"/proc/{pid}/task"))))


def is_running(pid):
    """The files and locks of a process stay until its last thread has ended."""
    try:
        with open(f"/proc/{pid}/stat") as stat:
            state = stat.read().rpartition(")")[2].split()[0]
        return state != "Z" or len(os.listdir(f"/proc/{pid}/task")) > 1
    except (FileNotFoundError, ProcessLookupError):
        return False


def is_blocked(task):
    with open(f"/proc/{task}/stat") as stat:
        return stat.read().rpartition(")")[2].split()[0] == "S"


def private_mib():
    with open("/proc/self/status") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon")) >> 10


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
