# SPDX-License-Identifier: Apache-2.0
"""An object that is filled in place."""
import contextlib

from objd import _fork
from objd._core import Reservation


class Draft:
    """An object that readers cannot see yet; Store.create() returns it.

    As a context manager it yields `data`, then seals the object, or aborts it after an exception. A
    draft that is dropped is aborted.

    Arrays and slices of `data` may outlive the draft, but then no longer reach the object. After an
    abort, and in a forked child, their content is undefined.

    A draft is staged in private memory and copied at the seal if it is smaller than 64 KiB, lies in
    the fallback file, or the arena has hugetlb pages.
    """

    def __init__(self, reservation: Reservation) -> None:
        self._reservation = reservation
        self._data: memoryview | None = None
        self._ended_by_user = False
        _fork.register(self)

    @property
    def data(self) -> memoryview:
        """The writable bytes. Their initial content is undefined."""
        if self._data is None:
            self._data = self._reservation.view()
        return self._data

    def seal(self) -> None:
        """Makes the object visible and immutable, and releases `data`.

        Arrays and slices that still refer to the bytes get a private copy of them. Delete those
        first to save that copy. Raises ExistsError if another node has put the key meanwhile.
        """
        self._release_data()
        self._reservation.seal()
        self._ended_by_user = True

    def abort(self) -> None:
        """Discards the object. Does nothing after seal() or abort()."""
        self._ended_by_user = True
        self._discard()

    def __enter__(self) -> memoryview:
        return self.data

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if kind is None and not self._ended_by_user:
                self.seal()
        finally:
            self.abort()

    def _discard(self) -> None:
        """Aborts on behalf of the store, so that the end of a with block still raises."""
        self._release_data()
        self._reservation.abort()

    def _release_data(self) -> None:
        data, self._data = self._data, None
        if data is not None:
            with contextlib.suppress(BufferError):  # another object still holds an export
                data.release()

    def _after_fork(self) -> None:
        self._reservation.disown()
        self._release_data()
