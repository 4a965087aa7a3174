# SPDX-License-Identifier: Apache-2.0
"""Which weights a worker process of vLLM holds. The loader says so, and the connector asks."""
import uuid
from typing import Any

_identity: str | None = None


def identity() -> str | None:
    """Names the weights that were last loaded from objd, or is None if there are none.

    It is the same in all processes that have loaded the same save or files.
    """
    return _identity


def source(model_config: Any) -> object:
    """Names where the weights have come from, in objd or elsewhere."""
    return _identity or (model_config.model, model_config.revision)


def begin_change() -> None:
    """Until end_change(), the weights are like those of no other process."""
    end_change(f"mixed-{uuid.uuid4().hex}")


def end_change(loaded: str) -> None:
    global _identity
    _identity = loaded
