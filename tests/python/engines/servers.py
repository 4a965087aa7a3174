# SPDX-License-Identifier: Apache-2.0
"""Runs `vllm serve`, and talks to it as its clients do."""
import contextlib
import gc
import http.client
import importlib
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
import traceback

import psutil

import plain_cpu  # noqa: F401 (before vLLM)
import support

START_DEADLINE = 600
ANSWER_DEADLINE = 180
ON_CPU = ["--dtype", "float32", "--enforce-eager", "--max-num-seqs", "4", "--host", "127.0.0.1",
          "--enable-prompt-tokens-details", "--block-size", "16", "--kv-cache-memory-bytes", "64M"]
ports = itertools.count(8000)  # the network namespace is the run's own


def start_shell(command, variables, log):
    return subprocess.Popen(command, shell=True, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                            env=variables, start_new_session=True).pid


def start_fork(command, variables, log):
    """Runs the command's `vllm` in a fork, which saves each of its processes half a minute."""
    printed = subprocess.check_output(
        ["bash", "-c", f'vllm() {{ env -0; printf "\\0"; printf "%s\\0" "$@"; }}; {command}'],
        env=variables, text=True)
    exported, arguments = (part.strip("\0").split("\0") for part in printed.split("\0\0"))
    main = importlib.import_module("vllm.entrypoints.cli.main").main
    for name in "vllm.entrypoints.cli.serve", "vllm.v1.engine.core", "plain_cpu.worker":
        importlib.import_module(name)
    gc.freeze()
    if pid := os.fork():
        return pid
    try:
        os.setsid()
        for descriptor in 1, 2, sys.stdout.fileno(), sys.stderr.fileno():  # pytest's too
            os.dup2(log.fileno(), descriptor)
        os.environ.update((each.split("=", 1) for each in exported),
                          VLLM_WORKER_MULTIPROC_METHOD="fork")
        sys.argv = ["vllm", *arguments]
        main()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


class Server:
    """Starts a shell command with further options. Its log is in the new folder."""

    def __init__(self, folder, command, options, *, forks=True, **variables):
        assert [name for name, link in psutil.net_if_stats().items() if link.isup] == ["lo"], \
            "run this with tests/python/engines/isolated"
        self.folder, self.port = folder, next(ports)
        folder.mkdir()
        options = shlex.join([*ON_CPU, "--port", str(self.port), *options])
        variables.update(OBJ_SERVER_FOLDER=str(folder),
                         PATH=f"{sys.prefix}/bin:{os.environ['PATH']}")
        with open(folder / "log", "a") as log:
            self.process = psutil.Process((start_fork if forks else start_shell)(
                f"{command.strip()} {options}", {**os.environ, **variables}, log))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        with contextlib.suppress(psutil.NoSuchProcess):
            self.process.wait()

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def starts(self):
        deadline = time.monotonic() + START_DEADLINE
        while support.is_running(self.process.pid) and time.monotonic() < deadline:
            with contextlib.suppress(ConnectionRefusedError):
                return self.call("GET", "/health") is not None
            time.sleep(0.2)
        return False

    def wait_until_ready(self):
        if not self.starts():
            raise RuntimeError(f"vLLM did not start:\n{self.log()[-12000:]}")

    def _send(self, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=ANSWER_DEADLINE)
        connection.request(method, path, body, {"Content-Type": "application/json"})
        return connection

    def _receive(self, connection):
        with contextlib.closing(connection):
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == 200, f"{text}\n{self.log()[-3000:]}"
        return text

    def call(self, method, path, body=None):
        return self._receive(self._send(method, path, body and json.dumps(body)))

    def submit(self, prompt, count, **options):
        """Returns a request for answer(). Its close() aborts it."""
        return self._send("POST", "/v1/completions", json.dumps(dict(
            prompt=prompt, max_tokens=count, temperature=0, return_token_ids=True, **options)))

    def answer(self, request):
        """Returns the new tokens, and the number of the prompt's tokens that were reused."""
        answer = self.last_answer = json.loads(self._receive(request))
        details = answer["usage"]["prompt_tokens_details"] or {"cached_tokens": 0}
        return answer["choices"][0]["token_ids"], details["cached_tokens"]

    def metric(self, name):
        values = re.findall(rf"^vllm:{name}{{.*}} (\S+)$", self.call("GET", "/metrics"), re.M)
        assert values, f"vLLM has no metric {name}"
        return sum(map(float, values))

    @contextlib.contextmanager
    def paused_before_read(self, prompt, count):
        """Yields a request whose pages the connector has promised. Needs pausing.py."""
        (self.folder / "pause").touch()
        try:
            request = self.submit(prompt, count)
            support.wait_until((self.folder / "paused").exists)
            yield request
        finally:
            for name in "pause", "paused":
                (self.folder / name).unlink(missing_ok=True)
