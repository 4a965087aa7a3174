# SPDX-License-Identifier: Apache-2.0
"""The exceptions of the package, and which status of libobj raises which."""
from typing import Any

from objd import _garbage

# From enum obj_error, whose values are part of the ABI.
OK = 0
NOT_FOUND = -1
TIMEOUT = -2
LOST = -17


class Error(Exception):
    """The base of the package's exceptions. `key` is the name or id concerned, or None.

    With `outcome_unknown` the call may have taken effect, or may yet. Otherwise it changed nothing.
    """

    outcome_unknown = False

    def __init__(self, message: str, key: object = None) -> None:
        Exception.__init__(self, message)
        self.key = key

    def __str__(self) -> str:
        return f"{self.args[0]}" if self.key is None else f"{self.key!r}: {self.args[0]}"

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.args[0], self.key), self.__dict__


class NotFoundError(Error, KeyError):
    """No node has the object."""


class TimedOutError(Error, TimeoutError):
    """The object exists but did not arrive in time, or objd does not answer."""


class NotFoundInTimeError(TimedOutError, NotFoundError):
    """No node had the object when the timeout ended."""


class StoreFullError(Error, MemoryError):
    """No room became free in time. The message names the holders of the memory."""


class TooLargeError(StoreFullError):
    """The object can never fit into this node's memory, or is a file in parts."""


class ExistsError(Error, FileExistsError):
    """Some node has the key, or its object has another version than the call has named."""


class DisconnectedError(Error, ConnectionError):
    """No daemon listens at the socket, or it has ended."""


class RefusedError(Error, ConnectionRefusedError):
    """The daemon refused the connection: version, limits or permission."""


class ReadOnlyError(Error, PermissionError):
    """The store was opened with read_only=True."""


class NotOwnerError(Error, PermissionError):
    """The node has access = owner, and only the owner or an administrator may do that."""


class ClosedError(Error, ValueError):
    """The store is closed, or the draft was sealed or aborted."""


class LimitError(Error, RuntimeError):
    """A limit of the daemon or the connection is reached."""


class UnavailableError(Error, OSError):
    """Other nodes or storage are needed and cannot be reached."""


class DamagedError(Error, OSError):
    """The object was spilled, and its record in storage is damaged or gone."""


class ScopeEndedError(Error, RuntimeError):
    """The scope was ended while the store was a member. Open it again to start afresh."""


class LostError(Error, OSError):
    """The last copy of a kept object is gone. The message names its node."""


NotFoundAndLostError = LostError  # a second public name; a lost object is never "not found"


class RangeError(Error, IndexError):
    """A byte range goes beyond the end of its object, which has `object_size` bytes."""

    object_size = 0


class IsFolderError(Error, IsADirectoryError):
    """The name of a file is that of a folder."""


class NotFolderError(Error, NotADirectoryError):
    """A folder in the path of a file is a file."""


class BusyError(UnavailableError):
    """A folder is being put or removed, or a silent node has files of it."""


class SystemCallError(Error, OSError):
    """A system call failed."""


class StartError(Error, RuntimeError):
    """start() could not start the daemon."""


_INVALID = -5
_BY_STATUS: dict[int, type[Error]] = {
    NOT_FOUND: NotFoundError,
    TIMEOUT: TimedOutError,
    -3: StoreFullError,
    -4: DisconnectedError,
    -6: SystemCallError,
    -7: ExistsError,
    -8: ReadOnlyError,
    -10: LimitError,
    -11: RefusedError,
    -12: TooLargeError,
    -14: ScopeEndedError,
    -15: UnavailableError,
    -16: DamagedError,
    LOST: LostError,
    -18: RangeError,
    -20: IsFolderError,
    -21: NotFolderError,
    -22: BusyError,
}


def from_status(status: int, message: str, key: object, waited: bool = False,
                outcome_unknown: bool = False) -> Exception:
    """Returns the exception for a status. `waited` says that the caller gave a positive timeout."""
    if status == _INVALID:
        return ValueError(message)
    if status == NOT_FOUND and waited:
        return NotFoundInTimeError(message, key)
    kind = _BY_STATUS.get(status, Error)
    # libobj has one status for both.
    if kind is ScopeEndedError and "with access = owner" in message:
        kind = NotOwnerError
    if kind is ReadOnlyError:
        message = "the store is read-only: connect without read_only=True"
    if kind is StoreFullError:
        _garbage.collect()  # for the next attempt of a call that has not waited
    error = kind(message, key)
    error.outcome_unknown = outcome_unknown
    return error
