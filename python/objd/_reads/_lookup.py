# SPDX-License-Identifier: Apache-2.0
"""Looks up many objects at once. Ctrl-C takes effect between two attempts."""
import dataclasses

from objd._calls._deadline import Deadline
from objd._core import Client, Id, Ticket, look_up
from objd._errors import Error, LostError, TimedOutError

_BATCH = 16384
_FIRST_ATTEMPT_SECONDS = 0.1
_LONGEST_ATTEMPT_SECONDS = 1.0
ANSWER_SECONDS = 10.0


@dataclasses.dataclass(frozen=True, slots=True)
class Presence:
    """Where the nearest copy of an object is. It is true if the object exists.

    It has that copy's `place`, and `size` and `metadata_size` in bytes. `version` names the put on
    all nodes, and is 0 unless the object exists. Rather than pass for absent, the truth value
    of a lost object raises LostError, and that of an unknown presence TimeoutError.
    """

    # presences() in python/core/tickets.pxi sets these without the constructor.
    place: str
    size: int  # of the data, in bytes
    metadata_size: int
    version: int = 0  # names the put; 0 unless the object exists

    @property
    def exists(self) -> bool | None:
        """Whether the object exists; None if it is lost, or if the directory has not said."""
        if self.place in ("unknown", "lost"):
            return None
        return self.place not in ("nowhere", "creating")

    def __bool__(self) -> bool:
        if self.place == "lost":
            raise LostError("the object is lost, since its last copy is gone: put or delete it")
        if self.exists is None:
            raise TimedOutError("the directory did not say in time whether the object exists; "
                                "`exists` is None for it")
        return self.exists


def lookup(client: Client, keys: tuple[str | Id | Ticket, ...],
           timeout: float | None, miss_fast: bool = False, is_use: bool = True) -> list[Presence]:
    client._check_open()
    deadline = Deadline(timeout)
    found: list[Presence] = []
    for start in range(0, len(keys), _BATCH):
        found += _look_up_batch(client, keys[start:start + _BATCH], deadline, miss_fast, is_use)
    return found


def truth_of(found: Presence, key: object) -> bool:
    """Like bool(), but an error names the key."""
    try:
        return bool(found)
    except Error as error:
        error.key = key
        raise


def _look_up_batch(client: Client, keys: tuple[str | Id | Ticket, ...],
                   deadline: Deadline, miss_fast: bool, is_use: bool) -> list[Presence]:
    seconds = _FIRST_ATTEMPT_SECONDS
    found, has_unknown = look_up(client, keys, min(seconds, deadline.left()), Presence, miss_fast,
                                 is_use)
    while has_unknown:
        seconds = min(2 * seconds, _LONGEST_ATTEMPT_SECONDS, deadline.left())
        unknown = [index for index, each in enumerate(found) if each.place == "unknown"]
        if seconds == 0 or not unknown:
            break
        again, has_unknown = look_up(client, tuple(keys[index] for index in unknown), seconds,
                                     Presence, miss_fast, is_use)
        for index, each in zip(unknown, again):
            found[index] = each
    return found
