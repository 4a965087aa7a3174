# SPDX-License-Identifier: Apache-2.0
"""Runs the servers of SGLang and LMCache with the guide's commands, and talks to them."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

import numpy as np
import safetensors.numpy

import support
from cache_guide import LMCACHE, SGLANG, SGLANG_EXTRA

START_DEADLINE = 600
ANSWER_DEADLINE = 120
ON_CPU = ("--device cpu --attention-backend torch_native --disable-overlap-schedule "
          "--max-total-tokens 4096 --skip-tokenizer-init --skip-server-warmup --sleep-on-idle "
          "--grammar-backend none --mem-fraction-static 0.9 --admin-api-key test").split()


def free_port():
    return support.free_address().rpartition(":")[2]


def write_llama(folder, seed):
    """Writes two layers of random weights, which are large enough for the prompt to matter."""
    draw = np.random.default_rng(seed).normal
    weights = {"model.embed_tokens": draw(0, 1, (512, 128)), "lm_head": draw(0, 0.2, (512, 128)),
               "model.norm": np.ones(128)}
    for layer in "model.layers.0", "model.layers.1":
        for name in *(f"self_attn.{x}" for x in "qkvo"), "mlp.gate", "mlp.up", "mlp.down":
            weights[f"{layer}.{name}_proj"] = draw(0, 0.15, (128, 128))
        for name in "input", "post_attention":
            weights[f"{layer}.{name}_layernorm"] = np.ones(128)
    folder.mkdir(exist_ok=True)
    safetensors.numpy.save_file({f"{name}.weight": each.astype("f4")
                                 for name, each in weights.items()}, folder / "model.safetensors")
    (folder / "config.json").write_text(json.dumps(dict(
        architectures=["LlamaForCausalLM"], model_type="llama", hidden_size=128, vocab_size=512,
        intermediate_size=128, num_hidden_layers=2, num_attention_heads=2, num_key_value_heads=2,
        max_position_embeddings=4096, torch_dtype="float32", tie_word_embeddings=False)))
    return str(folder)


class Server:
    """A process group that answers HTTP beside a node. It is ready when `probe` answers."""

    def __init__(self, node, port, words, probe):
        self.port, self.probe, self.log_path = port, probe, node.folder / f"server-{port}.log"
        with open(self.log_path, "w") as log:
            self.process = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                env={**os.environ, "OBJD_SOCKET": node.socket, "TMPDIR": str(node.folder)})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        print(self.log()[-12_000:], file=sys.stderr)

    def log(self):
        return self.log_path.read_text(errors="replace")

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=ANSWER_DEADLINE)
        with contextlib.closing(connection):
            connection.request(method, path, None if body is None else json.dumps(body),
                               {"Content-Type": "application/json", "Authorization": "Bearer test"})
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == 200, f"{text}\n{self.log()[-4000:]}"
        return json.loads(text) if text.startswith("{") else text

    def wait_until_ready(self):
        def answers():
            assert self.process.poll() is None, self.log()[-12_000:]
            with contextlib.suppress(ConnectionRefusedError):
                return self.call("GET", self.probe)

        support.wait_until(answers, START_DEADLINE, "the server's start")
        return self


# With SGLang's default of a second, a slow machine would turn a hit into a miss.
PATIENT_EXTRA = json.dumps({**SGLANG_EXTRA, "prefetch_timeout_base": 60})


class SGLangServer(Server):
    def __init__(self, node, model, *options, has_objd=True):
        port, program = free_port(), pathlib.Path(__file__).with_name("sglang_on_cpu.py")
        own = [model if word == "MODEL" else word for word in SGLANG[3:]]
        own[own.index("--hicache-storage-backend-extra-config") + 1] = PATIENT_EXTRA
        super().__init__(node, port, [
            sys.executable, program, *(own if has_objd else ["--model-path", model]), *ON_CPU,
            "--host", "127.0.0.1", "--port", port, *options], "/model_info")

    def answer(self, prompt, **options):
        """Returns the new tokens, and how many of the prompt's came from a cache."""
        reply = self.call("POST", "/generate", {
            "input_ids": prompt, **options,
            "sampling_params": {"temperature": 0, "max_new_tokens": 8, "ignore_eos": True}})
        return reply["output_ids"], reply["meta_info"]["cached_tokens"]

    def flush(self):
        """Waits for the server's writes to objd, and empties its own cache."""
        self.call("POST", "/flush_cache?timeout=60", {})


class LMCacheServer(Server):
    def __init__(self, node):
        port, self.rpc_port = free_port(), free_port()
        super().__init__(node, port, [
            *LMCACHE, "--l1-size-gb", "0.25", "--host", "127.0.0.1", "--port", self.rpc_port,
            "--http-host", "127.0.0.1", "--http-port", port], "/status")

    def run_benchmark(self):
        """LMCache's own client sends two requests of two ranks, each once cold and once warm.

        Returns the chunks that each cold lookup has found, and the checksums of the warm loads.
        """
        text = subprocess.run(
            ["lmcache", "bench", "server", "--mode", "cpu", "--transfer-mode", "lmcache_driven",
             "--rpc-url", f"tcp://127.0.0.1:{self.rpc_port}", "--tp-size", "2", "--end", "2",
             "--url", f"http://127.0.0.1:{self.port}", "--num-tokens", "600", "--transfer-timeout",
             "60", "--kvcache-shape-spec", "(2,256,16,2,64):bfloat16:4"],
            stdout=subprocess.PIPE, text=True, timeout=START_DEADLINE, check=True).stdout
        return ([int(each) for each in re.findall(r"cold\] LOOKUP: (\d+)/", text)],
                re.findall(r"warm\] CHECKSUM: (\w+)", text))
