# SPDX-License-Identifier: Apache-2.0
"""Chooses how many nodes keep a checkpoint: two, unless only one can or the user names a number."""
import functools
import logging
import time
from collections.abc import Callable

from objd import _reports
from objd._calls._batches import Deadline
from objd._errors import StoreFullError, TimedOutError, UnavailableError
from objd._store import Store

# A node that is busy or restarts falls silent too, and is then back within this time.
_RETURN_SECONDS = 5.0
_POLL_SECONDS = 0.1
_ATTEMPT_SECONDS = 10.0  # outlasts a change of the leader, which would leave the outcome unknown
# libobj has no status of their own for these two shortages.
_LACKS_STORAGE = "with storage, which a durable put needs"
_LACKS_ROOM = "had room for one"

_log = logging.getLogger("objd")
_left_alone: set[str | None] = set()  # the sockets of nodes whose peers were awaited in vain


class Replicas:
    """The replicas of one save. `count` falls to 1 if the default has become impossible."""

    def __init__(self, store: Store, wanted: int | None) -> None:
        self._is_default = wanted is None
        self.count = _default_count(store) if wanted is None else wanted

    def reconsider(self, store: Store, error: Exception) -> bool:
        """Returns whether the count has fallen, so that the failed put is worth repeating."""
        if not self._may_fall() or not isinstance(error, (TimedOutError, UnavailableError)):
            return False
        if _LACKS_STORAGE in error.args[0]:
            _warn_once("only one node has storage, which durable=True needs")
            self.count = 1
        else:
            self.count = _default_count(store)
        return self.count == 1

    def put(self, store: Store, call: Callable[[int, float], object],
            timeout: float | None) -> None:
        """Calls a put with the count and a timeout. It does not wait for a node that has died."""
        deadline, seconds = Deadline(timeout), _ATTEMPT_SECONDS
        while self._may_fall() and seconds < deadline.left():
            attempt = Deadline(seconds / 2)
            try:
                call(self.count, seconds)
                return
            except (StoreFullError, TimedOutError, UnavailableError) as error:
                has_waited = attempt.left() == 0
                if error.outcome_unknown or not (self.reconsider(store, error) or has_waited):
                    raise
            seconds *= 2
        call(self.count, deadline.left())

    def _may_fall(self) -> bool:
        return self._is_default and self.count > 1


def do_others_lack_room(error: StoreFullError) -> bool:
    """Returns whether the put had room on its own node, and its replicas had none."""
    return _LACKS_ROOM in error.args[0]


def _default_count(store: Store) -> int:
    """Waits briefly for a silent node, but only once until that has returned."""
    deadline = Deadline(0 if store.socket in _left_alone else _RETURN_SECONDS)
    try:
        if _reports.Node(store).id is None:
            return 1
        while _reports.count_nodes(store) < 2:
            if not _reports.has_silent_nodes(store):
                return 1
            if deadline.left() == 0:
                _left_alone.add(store.socket)
                _warn_once("all other nodes are silent")
                return 1
            time.sleep(_POLL_SECONDS)
    except (TimedOutError, UnavailableError):
        pass  # without a directory the put fails, and asks again
    _left_alone.discard(store.socket)
    return 2


@functools.cache
def _warn_once(cause: str) -> None:
    _log.warning("checkpoints get one copy, and would be lost with its node: %s", cause)
