# SPDX-License-Identifier: Apache-2.0
"""The plug-in for vLLM: a KV connector, and the load format `objd`."""
import functools
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from objd.vllm._connector import ObjdConnector as ObjdConnector  # noqa: F401

__all__ = ["register"]


@functools.cache  # vLLM may call it again, and refuses a name that it already has
def register() -> None:
    """Adds both to vLLM, which calls this in each of its processes through an entry point."""
    from vllm.distributed.kv_transfer.kv_connector.factory import KVConnectorFactory

    from objd.vllm import _loader

    KVConnectorFactory.register_connector("ObjdConnector", __name__, "ObjdConnector")
    _loader.register()


def __getattr__(name: str) -> type:
    """ObjdConnector derives from a class of vLLM, so only its users import that."""
    if name != "ObjdConnector":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from objd.vllm import _connector

    return _connector.ObjdConnector
