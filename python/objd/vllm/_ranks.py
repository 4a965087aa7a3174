# SPDX-License-Identifier: Apache-2.0
"""Lets the ranks of a vLLM server succeed or fail together while they load weights."""
import contextlib
from collections.abc import Iterator
from typing import Any

import torch.distributed as dist
from vllm import distributed


class LoadError(RuntimeError):
    """A failure of which all ranks know."""


def is_first() -> bool:
    return bool(distributed.get_world_group().is_first_rank)


def of_first(value: Any) -> Any:
    """Returns the first rank's value. REQUIRES: no rank can have failed since the last meet()."""
    return distributed.get_world_group().broadcast_object(value)


def meet(value: object = None) -> list[Any]:
    """Waits for all ranks, and returns their values. Raises LoadError if one has failed."""
    world = distributed.get_world_group()
    values = [value] * world.world_size
    if world.world_size > 1:
        dist.all_gather_object(values, value, group=world.cpu_group)
    for each in values:
        if isinstance(each, LoadError):
            raise each
    return list(values)


@contextlib.contextmanager
def together(outcome: str) -> Iterator[None]:
    """A rank that fails in this block comes to the others' next meet(), so none waits in vain."""
    try:
        yield
    except LoadError:
        raise
    except (Exception, GeneratorExit) as error:
        meet(LoadError(f"{outcome}. {type(error).__name__}: {error}"))
    meet()
