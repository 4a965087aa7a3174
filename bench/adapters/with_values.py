# SPDX-License-Identifier: Apache-2.0
"""A state dict beside safetensors on tmpfs."""
from collections.abc import Iterator
from typing import Any

import safetensors.torch
import torch

from timing import KIB, MIB, Bench, Row, check, size_text

TENSORS = 128


def touch(tensors: dict[str, Any]) -> Any:
    """Both sides map their tensors, so the time must include an access to each page."""
    for number in range(TENSORS):
        check(tensors[f"w{number}"][::2 * KIB].min() == number, "a state dict")
    return tensors


def rows(bench: Bench) -> Iterator[Row]:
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
