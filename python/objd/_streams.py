# SPDX-License-Identifier: Apache-2.0
"""The two sides of a stream. libobj runs the protocol, and this module puts and gets the pieces."""
import atexit
import contextlib
import operator
import sys
import weakref
from collections.abc import Iterator
from types import EllipsisType
from typing import Any, TypeVar, cast

from objd import _core, _fork
from objd._base_store import BaseStore
from objd._calls._batches import Deadline
from objd._errors import Error, ExistsError, StoreFullError, TooLargeError
from objd._reads import _ranges

_Timeout = float | None | EllipsisType
_Self = TypeVar("_Self", bound="_Side")
_ROOM_SECONDS = 10.0  # as in obj_stream_put()
_readers: "weakref.WeakSet[StreamReader]" = weakref.WeakSet()


class _Side:
    """Each side has a session of its own, so its memberships are not those of the user's store."""

    def __init__(self, store: BaseStore, name: str, plan: tuple[float | None, ...] | None,
                 timeout: float | None) -> None:
        store._check_open()
        self.name = name
        self._store = store
        self._timeout = timeout
        self._member = BaseStore(store._socket, store._read_only)
        self._member._connect()
        try:
            self._stream = _core.Stream(self._member, name, plan, timeout)
        except BaseException:
            self._member.close()
            raise
        store._dependents.add(weakref.ref(self, store._dependents.discard))
        _fork.register(self)

    def __enter__(self: _Self) -> _Self:
        return self

    def __repr__(self) -> str:
        return f"<objd.{type(self).__name__} {self.name!r}{', closed' * self._stream.closed}>"

    def _seconds(self, timeout: _Timeout) -> float | None:
        return self._timeout if isinstance(timeout, EllipsisType) else timeout

    def _discard(self) -> None:
        self._member.close()  # first, since a draft has the name that the closing mark needs
        self._stream.close()

    def _after_fork(self) -> None:
        self._stream.close()


class StreamWriter(_Side):
    """One rank of a stream's writer; Store.stream_writer() returns it.

    The end of a with block calls close(), or abort() after an exception. A call without a timeout
    has that of the stream, and a call that has failed can be repeated.
    """

    def __init__(self, store: BaseStore, name: str, timeout: float | None,
                 restart_wait: float | None = 0, **plan: int) -> None:
        for keyword, value in plan.items():
            if not 0 <= operator.index(value) < 1 << 32:
                raise ValueError(f"{keyword} is {value}, which is negative or far too large")
        super().__init__(store, name, (*plan.values(), restart_wait), timeout)
        self._depth = plan["depth"]
        self._unknown = ""  # the piece whose put has failed, but may have taken effect

    def put(self, value: object, timeout: _Timeout = ...) -> None:
        """Puts this rank's piece of the next step: any value that Store.put() takes.

        It waits while a reader is `depth` steps behind, and TimeoutError names the slowest. Raises
        LostError if no reader is left, and MemoryError if the unread pieces leave no room.
        """
        with self._reserved(timeout) as (key, options):
            try:
                self._member.put(key, value, **options)
            except Error as error:
                if error.outcome_unknown:
                    self._unknown = key
                if not isinstance(error, ExistsError) or key != self._unknown:
                    raise
        self._stream.advance()

    @contextlib.contextmanager
    def create(self, size: int, timeout: _Timeout = ...) -> Iterator[memoryview]:
        """Like put(), for a with block that fills `size` bytes in place. An exception puts none."""
        with self._reserved(timeout) as (key, options):
            draft = self._member.create(key, size, **options)
        with draft as data:
            yield data
        self._stream.advance()

    def close(self, timeout: _Timeout = ...) -> None:
        """Ends this rank's steps, and waits until all readers have joined.

        Raises LostError if all readers have died, with steps unread beyond the one they held.
        After an exception the stream is still open: call close() again, or abort(). A with block
        aborts it then.
        """
        if not self._stream.closed:
            self._stream.end(self._seconds(timeout))
        self._discard()

    def abort(self) -> None:
        """Leaves without an end. The readers get all whole steps, and then LostError."""
        self._discard()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if kind is None:
                self.close()
        finally:
            self.abort()

    @contextlib.contextmanager
    def _reserved(self, timeout: _Timeout) -> Iterator[tuple[str, dict[str, Any]]]:
        deadline = Deadline(self._seconds(timeout))
        key, scope = self._stream.reserve(deadline.left())
        self._member._meanwhile = self._make_room
        try:
            yield key, {"scope": scope, "timeout": min(deadline.left(), _ROOM_SECONDS)}
        except TooLargeError:
            raise
        except StoreFullError as error:
            raise StoreFullError(
                f"depth = {self._depth} such pieces for each rank do not fit into memory: lower "
                f"depth, or give objd more memory or storage; {error.args[0]}", self.name) from None
        finally:
            self._member._meanwhile = None

    def _make_room(self) -> None:
        with contextlib.suppress(Error):  # the next put raises it again
            self._stream.reserve(0)


class StreamReader(_Side):
    """Iterates over the steps of a stream; Store.stream_reader() returns it.

    `for step in reader` calls next() until the end. The end of a with block calls close().
    After an Exception that ends that block, its store's block or the program, the writer takes the
    reader for one that has died.
    """

    def __init__(self, store: BaseStore, name: str, timeout: float | None) -> None:
        super().__init__(store, name, None, timeout)
        self._number: int | None = None  # of the step that it has not passed
        _readers.add(self)

    def next(self, timeout: _Timeout = ...) -> "Step | None":
        """Gives up the last step, and returns the next Step when it is whole, or None at the end.

        A step is whole when all its pieces exist. Raises LostError if it will never be.
        TimeoutError names a late rank, and the call can then be repeated.
        """
        self._number = None
        if (fields := self._stream.next_step(self._seconds(timeout))) is None:
            return None
        self._number = fields[0]
        return Step(self, *fields)

    def close(self) -> None:
        """Leaves the stream. The writer goes on with its other readers."""
        self._number = None
        self._stream.close()
        self._discard()

    def __iter__(self) -> "StreamReader":
        return self

    def __next__(self) -> "Step":
        if (step := self.next()) is None:
            raise StopIteration
        return step

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None and issubclass(kind, Exception):
            self._stream.close(has_failed=True)
        self.close()

    def _discard(self) -> None:
        """For a store that is closed, perhaps because of an exception."""
        self._stream.close(isinstance(sys.exc_info()[1], Exception))  # it needs the session
        self._member.close()


@atexit.register
def _fail_open_readers() -> None:
    if isinstance(getattr(sys, "last_value", None), Exception):  # which ends the program
        for reader in list(_readers):
            reader._stream.close(has_failed=True)


class Step:
    """Step `number` of a stream, with one piece from each of the writer's `ranks`.

    Steps count from 0. The pieces can be read until the reader goes on; the calls then raise
    ValueError. Values that were read stay valid. A Step cannot be pickled, so pass its `keys` to
    other processes.
    """

    def __init__(self, reader: StreamReader, number: int, ranks: int, prefix: str) -> None:
        self.number = number
        self.ranks = ranks
        self._reader = reader
        self._prefix = prefix

    @property
    def keys(self) -> list[str]:
        """The name of each rank's piece, for any call of a store on any node."""
        return [f"{self._prefix}{rank}" for rank in range(self.ranks)]

    def get(self, rank: int = 0, timeout: _Timeout = ..., *, writable: bool = False,
            copy: bool = False, device: Any = None) -> Any:
        """Returns a rank's piece as Store.get() does. It unpickles."""
        return self._reader._store.get(self._viewed(rank), timeout=self._reader._seconds(timeout),
                                       writable=writable, copy=copy, device=device)

    def get_buffer(self, rank: int = 0, timeout: _Timeout = ...) -> memoryview:
        """Returns a rank's piece as Store.get_buffer() does."""
        return self._reader._store.get_buffer(self._viewed(rank), self._reader._seconds(timeout))

    def read_range(self, rank: int, offset: int, size: int, timeout: _Timeout = ...) -> bytes:
        """Returns a part of a rank's piece. Only these bytes travel."""
        read = _ranges.Read(self._reader._seconds(timeout), False, False, False, None)
        steps = read.as_bytes([(self._key(rank), offset, size)])
        return cast(bytes, _ranges.run(self._reader._store, steps)[0])

    def __repr__(self) -> str:
        return f"<objd.Step {self.number} of {self._reader.name!r}>"

    def __reduce__(self) -> Any:
        raise TypeError("a step belongs to its reader: send step.keys to other processes")

    def _key(self, rank: int) -> str:
        if not 0 <= (rank := operator.index(rank)) < self.ranks:
            raise ValueError(f"rank {rank} is outside the writer's ranks = {self.ranks}")
        if self._reader._number != self.number:
            raise ValueError(f"the reader has passed step {self.number}: get its pieces before "
                             "the next step")
        return f"{self._prefix}{rank}"

    def _viewed(self, rank: int) -> str:
        key = self._key(rank)
        self._reader._stream.prefetch(rank)
        return key
