# SPDX-License-Identifier: Apache-2.0
"""Pages of a KV cache beside files and Redis, and a model's first token beside its prefill."""
import contextlib
import pathlib
import runpy
import shutil
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

import numpy

from objd.kv import PrefixCache, page_keys
from timing import MIB, Bench, Row, check

EXAMPLE = pathlib.Path(__file__).resolve().parents[2] / "examples/python/prefix_cache.py"
REDIS = "127.0.0.1", 7463  # the network namespace is the run's own
PATIENCE = 60.0


def rows(bench: Bench) -> Iterator[Row]:
    with PrefixCache("bench", bench.near.socket, lookup_timeout=PATIENCE) as near, \
            PrefixCache("bench", bench.far.socket, lookup_timeout=PATIENCE) as far:
        yield from page_rows(bench, near, far)
        yield first_token_row(bench, near, far)


def wait_until(is_ready: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not is_ready():
        check(time.monotonic() < end, "a wait")
        time.sleep(0.01)


def split(memory: memoryview) -> list[memoryview]:
    return [memory[start:start + MIB] for start in range(0, len(memory), MIB)]


def page_rows(bench: Bench, near: PrefixCache, far: PrefixCache) -> Iterator[Row]:
    count = 4 if bench.is_quick else 128  # SGLang's batch
    keys = [str(number) for number in range(count)]
    source = numpy.random.default_rng(0).bytes(count * MIB)
    pages, pool = split(memoryview(source)), memoryview(bytearray(count * MIB))
    details = f"{count} x 1 MiB"

    def remove() -> None:
        check(near.clear(), "a clear")
        for key in keys:
            (bench.folder / key).unlink(missing_ok=True)

    def write_files() -> None:
        for key, page in zip(keys, pages):
            (bench.folder / key).write_bytes(page)

    def read_files() -> None:
        for key, page in zip(keys, split(pool)):
            with open(bench.folder / key, "rb", buffering=0) as file:
                file.readinto(page)

    def read_row(work: str, cache: PrefixCache, memory: memoryview, baseline: str,
                 theirs: Callable[[], None], aim: float | None = None) -> Row:
        def read() -> None:
            check(all(cache.read(keys, split(memory)).result()), "a read")

        for run, target in ((read, memory), (theirs, pool)):
            target[:] = bytes(len(source))
            run()
            check(bytes(target) == source, work)
        return bench.compare(f"KV read, {details}, {work}", read, baseline, theirs, aim=aim)

    yield bench.compare(f"KV write, {details}", lambda: check(all(near.write(keys, pages).result()),
                                                              "a write"),
                        "files", write_files, before=remove)
    near.write(keys, pages).result()
    yield read_row("local", near, pool, "files", read_files)
    if not shutil.which("redis-server"):
        print("remote reads are skipped, because redis-server is missing")
        return
    with redis_reader(keys, pages, split(pool)) as read_redis:
        yield read_row("remote", far, pool, "Redis", read_redis, 1.2)
        yield read_row("remote, registered", far, far.allocate(len(pool)), "Redis", read_redis)


@contextlib.contextmanager
def redis_reader(keys: list[str], pages: list[memoryview],
                 targets: list[memoryview]) -> Iterator[Callable[[], None]]:
    """Receives straight into the targets, which redis-py cannot."""
    def is_up() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(REDIS) == 0

    def read() -> None:
        for key, target in zip(keys, targets):
            link.sendall(f"GET {key}\r\n".encode())
            check(replies.readline() == b"$%d\r\n" % MIB, "Redis")
            replies.readinto(target)
            replies.readline()

    server = subprocess.Popen(["redis-server", "--bind", REDIS[0], "--port", str(REDIS[1]),
                               "--save", ""], stdout=subprocess.DEVNULL)
    try:
        wait_until(is_up)
        with socket.create_connection(REDIS) as link, link.makefile("rb") as replies:
            for key, page in zip(keys, pages):
                head = f"*3\r\n$3\r\nSET\r\n${len(key)}\r\n{key}\r\n${len(page)}\r\n"
                link.sendall(b"".join([head.encode(), page, b"\r\n"]))
                check(replies.readline() == b"+OK\r\n", "Redis")
            yield read
    finally:
        server.kill()
        server.wait()


def first_token_row(bench: Bench, near: PrefixCache, far: PrefixCache) -> Row:
    example = runpy.run_path(str(EXAMPLE))
    page = example["PAGE_TOKENS"]
    prompt = example["make_prompt"]((2 if bench.is_quick else 32) * page + 16)
    keys = page_keys(prompt, page)
    first, second = example["Engine"](near), example["Engine"](far)
    cold, warm = [], []
    for _ in range(1 + bench.rounds):
        check(near.clear(), "a clear")
        cold.append(first.answer(prompt, 2))
        warm.append(second.answer(prompt, 2))
        check(cold[-1].cached_tokens == 0 and warm[-1].cached_tokens == len(keys) * page
              and cold[-1].tokens == warm[-1].tokens, "the second engine")
    ours, theirs = (statistics.median(each.first_token_seconds for each in side[1:])
                    for side in (warm, cold))
    return Row(f"first token, {len(prompt):,} tokens, remote pages", ours, "prefill", theirs)
