# SPDX-License-Identifier: Apache-2.0
"""Which weights a worker process of vLLM holds. The loader says so, and the connector asks."""
import uuid

_identity: str | None = None


def identity() -> str | None:
    """Names the weights that were last loaded from objd, or is None if there are none.

    It is the same in all processes that have loaded the same save or files.
    """
    return _identity


def begin_change() -> None:
    """Until end_change(), the weights are like those of no other process."""
    end_change(f"mixed-{uuid.uuid4().hex}")


def end_change(loaded: str) -> None:
    global _identity
    _identity = loaded
