# SPDX-License-Identifier: Apache-2.0
"""A cluster's memory as the prefix cache of LLM engines, with plug-ins for LMCache and SGLang."""
from typing import TYPE_CHECKING

from objd.kv._lmcache import LMCacheConnector
from objd.kv._prefix_cache import PrefixCache, leading_hits, page_keys

if TYPE_CHECKING:
    from objd.kv._sglang import SGLangStorage as SGLangStorage  # noqa: F401

__all__ = ["LMCacheConnector", "PrefixCache", "leading_hits", "page_keys"]


def __getattr__(name: str) -> type:
    """SGLangStorage derives from a class of SGLang, so only its users import that."""
    if name != "SGLangStorage":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from objd.kv import _sglang

    return _sglang.SGLangStorage
