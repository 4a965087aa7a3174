# SPDX-License-Identifier: Apache-2.0
"""When and how this process of SGLang has got its weights. SGLang tells no storage backend."""
import functools
import inspect
import math
import time
from collections.abc import Callable
from typing import Any

from objd.kv import _sglang_release as release

_UPDATER = "model_executor.model_runner_components.weight_updater"
_FROM_FILES = "update_weights_from_disk"
# The other updates run in a session, in which a transport may also write to the parameters itself.
_FROM_MEMORY = "update_weights_from_ipc", "begin_weight_update", "end_weight_update"


class Loads:
    """It outlives the backends, which SGLang makes anew each time that it attaches one."""

    def __init__(self) -> None:
        self.count = 0  # of the updates that have begun
        # The files must be older than this time, which is infinite if the weights are not theirs.
        self.files_read_at = _start_of_scheduler()
        self._names: set[object] = set()  # that backends have given to the present weights
        self._outdated: set[object] = set()

    def claim(self, name: object) -> bool:
        """Returns False if the name stands for weights that have been overwritten in memory."""
        self._names.add(name)
        return name not in self._outdated

    def watch(self, update: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(update)
        def watched(*arguments: Any, **options: Any) -> Any:
            if options.get("weight_name_filter"):  # experts move between ranks, and stay the same
                return update(*arguments, **options)
            began = time.time()
            self.count += 1
            if update.__name__ != _FROM_FILES:
                self._outdated |= self._names
                self.files_read_at = math.inf
            result = update(*arguments, **options)
            if update.__name__ == _FROM_FILES and result[0]:
                self._outdated.clear()
                self.files_read_at = began
            return result

        return watched


@functools.cache
def of_process() -> Loads:
    """The first call begins to watch."""
    loads, updater = Loads(), release.find(_UPDATER, "WeightUpdater")
    for name in _FROM_FILES, *_FROM_MEMORY:
        setattr(updater, name, loads.watch(release.read(updater, name)))
    return loads


def _start_of_scheduler() -> float:
    """The scheduler loads the weights, and then makes each backend."""
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        began = getattr(frame.f_locals.get("self"), "scheduler_startup_begin", None)
        if began is not None:
            return time.time() - (time.perf_counter() - float(began))
    return math.inf
