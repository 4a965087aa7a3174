# SPDX-License-Identifier: Apache-2.0
"""The prefixes of a request that SGLang can restore from the pages that one pool has."""
from collections.abc import Sequence
from typing import Any

from objd.kv._prefix_cache import leading_hits


def usable_lengths(transfer: Any, hits: Sequence[bool]) -> Sequence[int]:
    """Returns their lengths in pages, ascending. `transfer` is SGLang's PoolTransfer."""
    if transfer.hit_policy == "trailing_pages":  # a state, or a sliding window
        window, run, lengths = max(len(transfer.keys or ()), 1), 0, []
        for length, is_hit in enumerate(hits, 1):
            run = run + 1 if is_hit else 0
            if run >= min(window, length):
                lengths.append(length)
        return lengths
    # A pool of compressed blocks has one page for each, under the key of the block's last page.
    step = max(transfer.block_pages, 1) if transfer.hit_policy == "block_groups" else 1
    return range(step, step * leading_hits(hits[step - 1::step]) + 1, step)
