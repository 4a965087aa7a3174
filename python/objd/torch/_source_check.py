# SPDX-License-Identifier: Apache-2.0
"""Tells whether the samples of a data set are still those that its source gives."""
import contextlib
import copy
import random
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from objd._calls._batches import Deadline
from objd.torch._fingerprints import fingerprint

# A random source may give the same sample many times, as with a rare augmentation. So one that
# differs from the store is read again and again before it is refused, within these limits.
_READS_MIN, _READS_MAX, _READS_SECONDS = 16, 1000, 3.0


def find_change(source: Sequence[Any], stored: dict[int, object]) -> int | None:
    """Returns an index at which the source has another sample, unless the source is random."""
    with _random_state_kept():
        changed = {}
        for index, old in stored.items():
            sample = source[index]
            found, expected = fingerprint(sample), fingerprint(old)
            if found != expected and _fingerprint_of_copy(sample) != expected:
                changed[index] = found
        return min(changed) if changed and _repeats(source, changed) else None


def _fingerprint_of_copy(sample: object) -> int | None:
    """Unpickling may change an object, as when __setstate__() adds an attribute."""
    with contextlib.suppress(TypeError, RuntimeError):  # as for a memoryview
        return fingerprint(copy.deepcopy(sample))
    return None


def _repeats(source: Sequence[Any], fingerprints: dict[int, int]) -> bool:
    deadline = Deadline(_READS_SECONDS)
    for count in range(_READS_MAX):
        if count >= _READS_MIN and deadline.left() == 0:
            break
        if any(fingerprint(source[index]) != each for index, each in fingerprints.items()):
            return False
    return True


@contextlib.contextmanager
def _random_state_kept() -> Iterator[None]:
    """Restores the global generators, from which a source may draw, or which it may seed."""
    with contextlib.ExitStack() as stack:
        stack.callback(random.setstate, random.getstate())
        stack.callback(torch.set_rng_state, torch.get_rng_state())
        if numpy := sys.modules.get("numpy"):
            stack.callback(numpy.random.set_state, numpy.random.get_state(legacy=False))
        if torch.cuda.is_initialized():
            stack.callback(torch.cuda.set_rng_state_all, torch.cuda.get_rng_state_all())
        yield
