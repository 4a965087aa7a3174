# SPDX-License-Identifier: Apache-2.0
"""Reads the options and attributes of the installed SGLang."""
import contextlib
import functools
import importlib
import sys
from typing import Any

from sglang.srt.mem_cache import hicache_storage


def refusal(reason: str) -> ValueError:
    return ValueError(f"objd cannot be the storage backend of SGLang: {reason}")


class Release:
    """From SGLang 1.0 on, a missing name raises ValueError. Before, it reads as None.

    A default would hide a renamed attribute, and different pages would then get the same name.
    """

    def __init__(self) -> None:
        self._version = str(getattr(sys.modules["sglang"], "__version__", "0"))
        major = self._version.partition(".")[0]
        # A checkout without tags has the version 0.0.0.
        self.is_strict = (major.isdigit() and int(major) >= 1
                          or hasattr(hicache_storage.HiCacheStorage, "rank_keyed_mha_drafts"))

    def read(self, owner: object, path: str) -> Any:
        """Returns an attribute. The path may have dots."""
        try:
            return functools.reduce(getattr, path.split("."), owner)
        except AttributeError:
            self._miss(f"{type(owner).__name__}.{path}")
            return None

    def find(self, module: str, name: str) -> Any:
        """Returns a class or function of a module below sglang.srt."""
        try:
            return getattr(importlib.import_module(f"sglang.srt.{module}"), name)
        except (ImportError, AttributeError):
            self._miss(f"{module}.{name}")
            return None

    def option(self, group: str, name: str) -> Any:
        """Returns the present value of a server's option."""
        if self.is_strict:
            return self.read(self.find("runtime_context", f"get_{group}")(), name)
        # An older release has its options in groups, or in one object, and raises for the other.
        for module, getter in (("runtime_context", f"get_{group}"),
                               ("server_args", "get_global_server_args")):
            with contextlib.suppress(Exception):
                return self.read(self.find(module, getter)(), name)
        return None

    def _miss(self, what: str) -> None:
        if self.is_strict:
            raise refusal(f"release {self._version} lacks {what}, on which the names of pages "
                          "depend. Install a newer objd, or the SGLang that objd's guide names")
