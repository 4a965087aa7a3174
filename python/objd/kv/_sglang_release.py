# SPDX-License-Identifier: Apache-2.0
"""Reads the options and attributes of the installed SGLang. A missing name raises ValueError.

A default would hide a renamed attribute, and different pages would then get the same name.
"""
import functools
import importlib
import sys
from typing import Any


def refusal(reason: str) -> ValueError:
    return ValueError(f"objd cannot be the storage backend of SGLang: {reason}")


def check() -> None:
    """A checkout without tags has the version 0.0.0, and counts as new."""
    if _version().startswith("0.") and not _version().startswith("0.0.0"):
        raise refusal(f"this is release {_version()}. Install SGLang 1.0 or later")


def read(owner: object, path: str) -> Any:
    """Returns an attribute. The path may have dots."""
    try:
        return functools.reduce(getattr, path.split("."), owner)
    except AttributeError:
        raise _lack_of(f"{type(owner).__name__}.{path}") from None


def find(module: str, name: str) -> Any:
    """Returns a class or function of a module below sglang.srt."""
    try:
        return getattr(importlib.import_module(f"sglang.srt.{module}"), name)
    except (ImportError, AttributeError):
        raise _lack_of(f"{module}.{name}") from None


def option(group: str, name: str) -> Any:
    """Returns the present value of a server's option."""
    return read(find("runtime_context", f"get_{group}")(), name)


def _version() -> str:
    return str(sys.modules["sglang"].__version__)


def _lack_of(what: str) -> ValueError:
    return refusal(f"release {_version()} lacks {what}, on which the names of pages depend. "
                   "Install a newer objd, or the SGLang that objd's guide names")
