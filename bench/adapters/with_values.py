# SPDX-License-Identifier: Apache-2.0
"""A small put beside the same from C, and a state dict beside safetensors on tmpfs."""
import os
import shutil
import statistics
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import safetensors.torch
import torch

from timing import KIB, MIB, Bench, Row, check, size_text

PUTS = 2000  # as in named_puts.c
TENSORS = 128


def rows(bench: Bench) -> Iterator[Row]:
    if shutil.which("named_puts"):
        yield small_put_row(bench)
    else:
        print("the small put is skipped, because the build lacks bench/adapters/named_puts")
    yield from state_dict_rows(bench)


def small_put_row(bench: Bench) -> Row:
    store, data = bench.store, bytes(4 * KIB)
    names = [f"small/{number}" for number in range(PUTS)]
    ours, theirs = [], []
    with subprocess.Popen(["named_puts"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                          env={**os.environ, "OBJD_SOCKET": str(store.socket)}) as program:
        assert program.stdin and program.stdout
        for _ in range(1 + 4 * bench.rounds):
            start = time.perf_counter()
            for name in names:
                store.put(name, data)
            ours.append((time.perf_counter() - start) / PUTS)
            store.delete_many(names)
            program.stdin.write(b"+")
            theirs.append(float(program.stdout.readline()) / PUTS)
            check(store.get_buffer(names[-1]) == data, "named_puts")
            store.delete_many(names)
    return Row("put, 4 KiB by name", statistics.median(ours[1:]), "the same from C",
               statistics.median(theirs[1:]), aim=0.5)


def touch(tensors: dict[str, Any]) -> Any:
    """Both sides map their tensors, so the time must include an access to each page."""
    for number in range(TENSORS):
        check(tensors[f"w{number}"][::2 * KIB].min() == number, "a state dict")
    return tensors


def state_dict_rows(bench: Bench) -> Iterator[Row]:
    store, path = bench.store, bench.folder / "weights.safetensors"
    size = (8 if bench.is_quick else 1024) * MIB
    weights = {f"w{number}": torch.full((size // TENSORS // 2,), number, dtype=torch.bfloat16)
               for number in range(TENSORS)}

    def remove() -> None:
        store.delete("weights")
        path.unlink(missing_ok=True)

    yield bench.compare(f"state dict put, {size_text(size)}", lambda: store.put("weights", weights),
                        "safetensors", lambda: safetensors.torch.save_file(weights, path),
                        aim=2, before=remove)
    store.put("weights", weights)
    yield bench.compare(f"state dict get, {size_text(size)}", lambda: touch(store.get("weights")),
                        "safetensors", lambda: touch(safetensors.torch.load_file(path)), aim=5)
