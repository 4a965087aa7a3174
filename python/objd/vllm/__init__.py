# SPDX-License-Identifier: Apache-2.0
"""The plug-in for vLLM: two KV connectors, and the load format `objd`."""
import functools
import importlib
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from objd.vllm._connector import ObjdConnector as ObjdConnector  # noqa: F401
    from objd.vllm._offloading import (  # noqa: F401
        ObjdOffloadingConnector as ObjdOffloadingConnector)

__all__ = ["register"]

_CONNECTORS = {"ObjdConnector": "_connector", "ObjdOffloadingConnector": "_offloading"}


@functools.cache  # vLLM may call it again, and refuses a name that it already has
def register() -> None:
    """Adds all to vLLM, which calls this in each of its processes through an entry point."""
    from vllm.distributed.kv_transfer.kv_connector.factory import KVConnectorFactory

    from objd.vllm import _checks, _loader

    for name in _CONNECTORS:
        KVConnectorFactory.register_connector(name, __name__, name)
    _checks.watch_configurations()
    _loader.register()


def __getattr__(name: str) -> type:
    """The connectors derive from classes of vLLM, so only their users import those."""
    if name not in _CONNECTORS:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from objd.vllm import _checks

    _checks.check_release()  # before an import of the connector can fail
    return cast(type, getattr(importlib.import_module(f"{__name__}.{_CONNECTORS[name]}"), name))
