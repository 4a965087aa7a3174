# SPDX-License-Identifier: Apache-2.0
"""Runs `vllm serve`, and talks to it as its clients do."""
import contextlib
import http.client
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time

import psutil

import support

START_DEADLINE = 600
ANSWER_DEADLINE = 120
ON_CPU = ["--dtype", "float32", "--enforce-eager", "--swap-space", "0", "--max-num-seqs", "4",
          "--host", "127.0.0.1", "--enable-prompt-tokens-details"]
ports = itertools.count(8000)  # the network namespace is the run's own


class Server:
    """Starts a shell command with further options. Its log is in the new folder."""

    def __init__(self, folder, command, options, **variables):
        assert [name for name, link in psutil.net_if_stats().items() if link.isup] == ["lo"], \
            "run this with tests/python/engines/isolated"
        self.folder, self.port = folder, next(ports)
        folder.mkdir()
        options = shlex.join([*ON_CPU, "--port", str(self.port), *options])
        variables.update(OBJ_SERVER_FOLDER=str(folder),
                         PATH=f"{sys.prefix}/bin:{os.environ['PATH']}")
        with open(folder / "log", "w") as log:
            self.process = subprocess.Popen(
                f"{command.strip()} {options}", shell=True, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env={**os.environ, **variables}, start_new_session=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def log(self):
        return (self.folder / "log").read_text(errors="replace")[-12000:]

    def wait_until_ready(self):
        deadline = time.monotonic() + START_DEADLINE
        while self.process.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(ConnectionRefusedError):
                return self.call("GET", "/health")
            time.sleep(0.2)
        raise RuntimeError(f"vLLM did not start:\n{self.log()}")

    def _send(self, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=ANSWER_DEADLINE)
        connection.request(method, path, body, {"Content-Type": "application/json"})
        return connection

    def _receive(self, connection):
        with contextlib.closing(connection):
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == 200, f"{text}\n{self.log()}"
        return text

    def call(self, method, path):
        return self._receive(self._send(method, path))

    def submit(self, prompt, count=12, **options):
        """Returns a request for answer(). Its close() aborts it."""
        return self._send("POST", "/v1/completions", json.dumps(dict(
            prompt=prompt, max_tokens=count, temperature=0, return_token_ids=True, **options)))

    def answer(self, request):
        """Returns the new tokens, and the number of the prompt's tokens that were reused."""
        answer = json.loads(self._receive(request))
        details = answer["usage"]["prompt_tokens_details"] or {"cached_tokens": 0}
        return answer["choices"][0]["token_ids"], details["cached_tokens"]

    def metric(self, name):
        values = re.findall(rf"^vllm:{name}{{.*}} (\S+)$", self.call("GET", "/metrics"), re.M)
        assert values, f"vLLM has no metric {name}"
        return sum(map(float, values))

    @contextlib.contextmanager
    def paused_before_read(self, prompt, count=12):
        """Yields a request whose pages the connector has promised. Needs pausing.Scheduler."""
        (self.folder / "pause").touch()
        try:
            request = self.submit(prompt, count)
            support.wait_until((self.folder / "paused").exists)
            yield request
        finally:
            for name in "pause", "paused":
                (self.folder / name).unlink(missing_ok=True)
