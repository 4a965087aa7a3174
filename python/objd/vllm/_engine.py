# SPDX-License-Identifier: Apache-2.0
"""What the plug-in needs from vLLM beyond the interface for connectors."""
import functools
import inspect
import logging
import re
from collections.abc import Callable
from typing import Any

import vllm
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorBase_V1

BY_RANK, OFFLOADING = "ObjdConnector", "ObjdOffloadingConnector"

log = logging.getLogger("vllm.objd")  # vLLM shows only its own loggers


def refusal(what: str, fix: str = "start vLLM without the connector", *,
            by: str = BY_RANK) -> ValueError:
    return ValueError(f"{by} cannot serve {what}: {fix}")


def is_before(major: int, minor: int) -> bool:
    """A build from a clone without tags calls itself 0.1, and counts as new."""
    release = re.match(r"(\d+)\.(\d+)", vllm.__version__)
    return release is not None and (0, 1) < (int(release[1]), int(release[2])) < (major, minor)


def recomputes_failed_loads() -> bool:
    return hasattr(KVConnectorBase_V1, "get_block_ids_with_load_errors")


def caller_with(attribute: str) -> Any:
    """Finds the scheduler or the worker at the start. vLLM passes neither to a connector."""
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        if hasattr(caller := frame.f_locals.get("self"), attribute):
            return caller
    raise refusal(f"vLLM {vllm.__version__}, in which no caller has `{attribute}`",
                  "use a release that its guide names", by="objd")


def call_before(owner: Any, method: str, hook: Callable[[], None]) -> None:
    """Does nothing in a release that lacks the method."""
    if hasattr(owner, method):
        original = getattr(owner, method)

        @functools.wraps(original)
        def wrapper(*arguments: Any, **options: Any) -> Any:
            hook()
            return original(*arguments, **options)

        setattr(owner, method, wrapper)


def set_salt(request: Any, salt: str | None) -> None:
    """Changes the keys that a request without blocks has in vLLM's own prefix cache."""
    request.cache_salt = salt
    request.block_hashes.clear()
    if hasattr(request, "update_block_hashes"):
        request.update_block_hashes()
    elif request.get_hash_new_full_blocks:
        request.block_hashes.extend(request.get_hash_new_full_blocks())


def end_load(scheduler: Any, request: Any, status: Any, tokens: int) -> None:
    """Returns a request to the queue of vLLM 0.10, with no tokens if its load has failed.

    That release would take each load for a success, and a preempted request for a new one.
    """
    if tokens:
        scheduler.kv_cache_manager.cache_blocks(request, tokens)
    else:
        scheduler.kv_cache_manager.free(request)
    request.num_computed_tokens, request.status = tokens, status
