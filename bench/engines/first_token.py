#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures vLLM's time to the first token with objd, with files, and without a connector.

Run it with the tier `engines`' Python for vLLM 0.10.2, whose steps need no interpreter of kernels.
"vLLM" in docs/internals/figures.md has the method.
"""
import argparse
import contextlib
import importlib
import importlib.metadata
import importlib.util
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
TESTS = HERE.parents[1] / "tests/python"
sys.path.append(str(HERE.parent / "peers"))
import compare  # noqa: E402
import isolation  # noqa: E402
import report  # noqa: E402

DIRECTORY = "127.0.0.1:7462"  # the network namespace is the run's own
MODEL = {"hidden_size": 512, "intermediate_size": 1024, "num_hidden_layers": 8,
         "num_attention_heads": 8, "max_position_embeddings": 1280, "initializer_range": 0.05}
PAGE = 16
PREFIX = 1024
ROUNDS = 9
# The label, the server, and the tokens that it must reuse.
ROWS = [("prefill, no connector", "plain", 0),
        ("prefill, saved to objd", "writer", 0),
        ("prefill, saved by SharedStorageConnector", "files", 0),
        ("objd, pages on another node", "reader", PREFIX),
        ("objd, pages on this node", "writer", PREFIX),
        ("SharedStorageConnector, files in memory", "files", PREFIX)]


def connector(name: str, **settings: object) -> list[str]:
    return ["--kv-transfer-config",
            json.dumps({"kv_connector": name, "kv_role": "kv_both", **settings})]


@contextlib.contextmanager
def started(folder: pathlib.Path) -> Iterator[tuple[dict[str, Any], Any]]:
    """Yields the servers and a store. vLLM's own prefix cache is off."""
    import objd

    tcp = {"listen": "127.0.0.1:0", "net_devices": "lo", "transport": "ucx", "same_host": "off"}
    files = connector("Connector", kv_connector_module_path="shared_storage",
                      kv_connector_extra_config={"shared_storage_path": str(folder / "pages")})
    with contextlib.ExitStack() as stack:
        near = stack.enter_context(objd.start("512M", directory_listen=DIRECTORY, **tcp))
        far = stack.enter_context(objd.start("512M", directory=DIRECTORY, **tcp))
        servers = {}
        for name, store, options in [("plain", near, list[str]()), ("files", near, files),
                                     ("writer", far, connector("ObjdConnector")),
                                     ("reader", near, connector("ObjdConnector"))]:
            # SharedStorageConnector saves only a prefill of one step.
            servers[name] = stack.enter_context(importlib.import_module("servers").Server(
                folder / name, 'vllm serve "$MODEL" --no-enable-prefix-caching',
                ["--max-num-batched-tokens", "1280", *options], OBJD_SOCKET=store.socket,
                MODEL=str(folder / "model")))
        for server in servers.values():
            server.wait_until_ready()
        yield servers, near


def one_round(servers: dict[str, Any], store: Any, prompt: list[int],
              expected: list[int]) -> Iterator[float]:
    def pages() -> int:
        return len(list(store.list(prefix="kv/", cluster=True)))

    saved = pages() + PREFIX // PAGE
    for label, name, reused in ROWS:
        began = time.perf_counter()
        answer = servers[name].answer(servers[name].submit(prompt, 1))
        yield time.perf_counter() - began
        if answer != (expected, reused):
            raise RuntimeError(f"{label}: token and reuse are {answer}, not {expected, reused}")
        if name == "writer":
            importlib.import_module("support").wait_until(lambda: pages() >= saved)


def measure(folder: pathlib.Path, round_count: int) -> list[float]:
    models = importlib.import_module("models")
    model = models.make(**MODEL)
    models.save(model, folder / "model")
    prompts = [models.prompt(seed, PREFIX + 8) for seed in range(1 + round_count)]
    with started(folder) as (servers, store):
        rounds = [list(one_round(servers, store, prompt, models.expected(model, prompt, 1)))
                  for prompt in prompts]
    return [statistics.median(times) for times in zip(*rounds[1:])]


def start_again_isolated(build: pathlib.Path, is_quick: bool) -> None:
    if importlib.util.find_spec("vllm") is None:
        raise RuntimeError(f"{sys.executable} lacks vLLM; use the Python of the tier engines")
    if not any(build.glob("python/objd/_core*.so")):
        raise RuntimeError(f"{build} lacks objd's Python package; name a build with --build")
    if not is_quick:
        compare.require_optimised(build)
    os.execve(TESTS / "engines/isolated", ["isolated", sys.executable, *sys.argv], {
        **os.environ, isolation.OUTER_NETWORK: os.readlink("/proc/self/ns/net"), "UCX_TLS": "tcp",
        "PATH": f"{build}/tools/objd:{build}/tools/objctl:{os.environ['PATH']}",
        "PYTHONPATH": f"{HERE}:{TESTS}:{TESTS.parent}:{build}/python"})


def isolated_arguments(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Returns only in a network namespace of the run's own."""
    parser.add_argument("--build", type=pathlib.Path, default=HERE.parents[1] / "build",
                        metavar="FOLDER", help="objd's build folder (default: build)")
    parser.add_argument("--quick", action="store_true",
                        help="one round, to try the set-up; takes any build")
    arguments = parser.parse_args()
    if not isolation.is_isolated():
        start_again_isolated(arguments.build.resolve(), arguments.quick)
    return arguments


def main() -> None:
    arguments = isolated_arguments(argparse.ArgumentParser(description=__doc__))
    with tempfile.TemporaryDirectory(prefix="engines-", dir="/dev/shm") as folder:
        times = measure(pathlib.Path(folder), 1 if arguments.quick else ROUNDS)
    if arguments.quick:
        print("This is a quick run: its times are not measurements.")
    print(f"{report.machine_text()} vLLM {importlib.metadata.version('vllm')}.\n")
    print("| request | first token | speed-up over a prefill | over SharedStorageConnector |")
    print("|---|---|---|---|")
    files = {reused: seconds for (_, name, reused), seconds in zip(ROWS, times) if name == "files"}
    for (label, _, reused), seconds in zip(ROWS, times):
        print(f"| {label} | {seconds * 1000:,.0f} ms | {times[0] / seconds:.2f} | "
              f"{files[reused] / seconds:.2f} |")


if __name__ == "__main__":
    try:
        main()
    except (compare.ComparisonError, RuntimeError, OSError) as error:
        sys.exit(f"first_token.py: {error}")
