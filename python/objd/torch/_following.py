# SPDX-License-Identifier: Apache-2.0
"""Waits for the checkpoint that load_newer() loads. It knows nothing of PyTorch.

A thread waits, since a call about a dying node may take many seconds. The caller meanwhile keeps
its deadline, and tells the other ranks that it is still there.
"""
import contextlib
import copy
import dataclasses
import functools
import logging
import threading
import time
from collections.abc import Callable

from objd._calls._batches import Deadline
from objd._errors import (
    DamagedError, LostError, NotFoundError, NotFoundInTimeError, TimedOutError, UnavailableError)
from objd.torch._saves import Save, Saves

# What a checkpoint raises if it has gone, or cannot be read now.
UNREADABLE = DamagedError, LostError, NotFoundError, TimedOutError, UnavailableError

_ROUND_SECONDS = 0.5  # far below the timeout of any process group
_LOOK_SECONDS = 2.0  # even a timeout of 0 leaves this long to find a checkpoint that is there
_READ_SECONDS_MAX = 10.0  # a silent node must not hide a later checkpoint for long
_RETRY_SECONDS = 2.0  # nothing announces that a node has returned
_POLL_SECONDS = 0.25

_log = logging.getLogger("objd")


@functools.lru_cache(maxsize=16)
def _warn_once(text: str) -> None:
    _log.warning("load_newer waits for the next save: %s", text)


class Wait:
    """One wait. Saves do not free the checkpoint that it has found until close().

    `choose` takes the highest step that the name has had, and its saves.
    """

    def __init__(self, saves: Saves, choose: Callable[[int | None, list[Save]], Save | None],
                 deadline: Deadline) -> None:
        self._owner = saves.store
        self._saves = dataclasses.replace(
            saves, store=copy.copy(saves.store),
            timeout=min(max(deadline.left(), _LOOK_SECONDS), _READ_SECONDS_MAX))
        self._choose = choose
        self._deadline = deadline
        self._limit = Deadline(max(deadline.left(), _LOOK_SECONDS))
        self._cause = ""
        self._outcome: Save | Exception | None = None
        self._has_ended, self._is_closed = threading.Event(), threading.Event()
        self._thread = threading.Thread(target=self._run, name="objd load_newer", daemon=True)

    def round(self) -> Save | Exception | None:
        """Waits briefly. Returns None if the wait goes on."""
        if self._thread.ident is None:
            self._thread.start()
        if self._owner.closed:
            self._saves.store.close()
        if not self._has_ended.wait(min(_ROUND_SECONDS, self._limit.left())) and self._limit.left():
            return None
        return self._outcome or NotFoundInTimeError(
            f"no newer step could be read in time{self._cause}", self._saves.name)

    def close(self) -> None:
        self._is_closed.set()
        self._saves.store.close()
        if self._thread.is_alive():
            self._thread.join(_ROUND_SECONDS)

    def _run(self) -> None:
        with contextlib.ExitStack() as held:
            try:
                self._outcome = self._wait(held)
            except Exception as error:
                self._outcome = error
            self._has_ended.set()
            self._is_closed.wait()

    def _wait(self, held: contextlib.ExitStack) -> Save | None:
        saves, version = self._saves, -1
        while True:
            try:
                record = saves.record()
                if record.version != version or record.version == 0 or self._cause:
                    version, member = record.version, held.enter_context(copy.copy(saves.store))
                    choose = functools.partial(self._choose, record.highest_step)
                    if (save := saves.find(choose, member)) is not None:
                        saves.probe(save)
                        return save
                self._cause = ""
            except UNREADABLE as error:
                self._cause = f"; {error.args[0]}"
                _warn_once(str(error).partition(";")[0])
            held.close()
            if self._deadline.left() > 0:
                self._await_record(max(version, 0))
            if self._deadline.left() == 0:
                return None

    def _await_record(self, after: int) -> None:
        left = self._deadline.left()
        seconds = min(left, _RETRY_SECONDS) if self._cause else left
        try:
            self._saves.store.get_newer(self._saves.record_key(), after, seconds)
        except UNREADABLE:
            # Nothing announces the next record after a loss.
            time.sleep(min(_POLL_SECONDS, self._deadline.left()))
