# SPDX-License-Identifier: Apache-2.0
"""What the plug-in needs from vLLM beyond the interface for connectors."""
import functools
import inspect
import logging
from collections.abc import Callable
from typing import Any

import vllm

BY_RANK, OFFLOADING = "ObjdConnector", "ObjdOffloadingConnector"

log = logging.getLogger("vllm.objd")  # vLLM shows only its own loggers


def refusal(what: str, fix: str = "start vLLM without the connector", *,
            by: str = BY_RANK) -> ValueError:
    return ValueError(f"{by} cannot serve {what}: {fix}")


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
    request.update_block_hashes()
