# SPDX-License-Identifier: Apache-2.0
"""A cluster's memory as the prefix cache of LLM engines, with plug-ins for LMCache and SGLang."""
from typing import TYPE_CHECKING

from objd.kv._prefix_cache import PrefixCache, leading_hits, page_keys

if TYPE_CHECKING:
    from objd.kv._lmcache_adapter import LMCacheAdapter as LMCacheAdapter  # noqa: F401
    from objd.kv._sglang import SGLangStorage as SGLangStorage  # noqa: F401

__all__ = ["PrefixCache", "leading_hits", "page_keys"]


def __getattr__(name: str) -> type:
    """These plug-ins derive from classes of their engines, so only their users import those."""
    if name == "LMCacheAdapter":
        from objd.kv import _lmcache_adapter

        return _lmcache_adapter.LMCacheAdapter
    if name == "SGLangStorage":
        from objd.kv import _sglang

        return _sglang.SGLangStorage
    if name == "LMCacheConnector":  # `from ... import` would hide an AttributeError's text
        raise ImportError('objd has no LMCacheConnector: set "type": "plugin" and "class_name": '
                          '"LMCacheAdapter" in --l2-adapter')
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
