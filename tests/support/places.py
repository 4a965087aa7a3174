# SPDX-License-Identifier: Apache-2.0
"""Asks one node, where `key in store` asks the cluster."""
import objd


def is_here(store: objd.Store, key: objd.Key) -> bool:
    """Whether this node has the sealed object. Asking puts off no eviction."""
    try:
        return store.describe(key).state != "creating"
    except KeyError:
        return False
