# SPDX-License-Identifier: Apache-2.0
"""Listings for the readers of folders, which must not take a part for the whole.

docs/internals/folders.md has the rules, which `objctl get` follows too.
"""
import dataclasses
import re
import time

from objd._calls._batches import Deadline
from objd._core import Id, gap_text
from objd._errors import Error, NotFoundError, UnavailableError
from objd._reads._listing import Entry, Gap, Listing, error_of_gaps, is_gone, with_advice
from objd._reports import unwatched_losses
from objd._store import Store

_MARK = ".objd-put-"
_MARK_AT_END = re.compile(r"(^|/)\.objd-put-[^/]*/\Z")
_HASH_BYTES = 8
_RELIST_SECONDS = 0.25
# Far less than a new leader takes to answer that an object is absent.
_STATUS_SECONDS = 0.1


def is_mark(entry: Entry) -> bool:
    return _MARK_AT_END.search(str(entry.name)) is not None


@dataclasses.dataclass(frozen=True, slots=True)
class Folders:
    """With `partial`, no call waits or fails for what is not there."""

    store: Store
    timeout: float | None
    partial: bool

    def survey(self, prefix: str, delimiter: str | None = None,
               limit: int | None = None) -> tuple[list[Entry], Gap]:
        """Lists at once, with the marks and with the files that are missing or lost."""
        listing = Listing(self.store, prefix, True, None, delimiter, partial=True, warns=False)
        return listing.take(limit), listing.gaps

    def entries(self, prefix: str, delimiter: str | None = None) -> list[Entry]:
        """Unlike Store.list(), it waits for a silent node, and leaves the marks out."""
        return [each for each in self._whole(prefix, delimiter, Deadline(self.timeout))
                if not is_mark(each)]

    def finished(self, folder: str) -> list[Entry]:
        """entries() of a whole tree, once no put or removal of it is under way."""
        deadline = Deadline(self.timeout)
        while True:
            # A put that ends during the first listing can hide from it.
            for _ in range(2):
                found = self._whole(folder, None, deadline)
                if mark := next(filter(is_mark, found), None) or self._mark_over(folder):
                    break
            if mark is None or self.partial:
                return [each for each in found if not is_mark(each)]
            name = str(mark.name).rpartition(_MARK)[0]
            self._pause(deadline, folder, f"a put or removal of {name!r} has not finished: wait "
                        "for it, or put that folder again with `objctl put --delete`")

    def _whole(self, prefix: str, delimiter: str | None, deadline: Deadline) -> list[Entry]:
        while True:
            found, gaps = self.survey(prefix, delimiter)
            if self.partial:
                return [each for each in found if not is_gone(each)]
            if any(each.state == "missing" and not is_mark(each) for each in found):
                gaps |= Gap.MISSING
            if not gaps:
                return found
            if Gap.CRASH in gaps:
                raise error_of_gaps(gaps, prefix)
            self._pause(deadline, prefix, gap_text(gaps))

    def _mark_over(self, folder: str) -> Entry | None:
        """Returns a mark in the folder or above it that names the folder, or cannot be read."""
        own = bytes(Id.from_name(folder))[:_HASH_BYTES]
        for slash in re.finditer("/", folder):
            for mark in filter(is_mark, self.survey(folder[:slash.end()] + _MARK)[0]):
                if is_gone(mark):
                    return mark
                try:
                    data = self.store.read_range(mark.id, 0, mark.size, self.timeout,
                                                 if_exists=True)
                except NotFoundError:
                    continue
                except Error:
                    return mark
                if not data or any(data[at:at + _HASH_BYTES] == own
                                   for at in range(0, len(data), _HASH_BYTES)):
                    return mark
        return None

    @staticmethod
    def _pause(deadline: Deadline, prefix: str, why: str) -> None:
        if deadline.left() == 0:
            raise UnavailableError(with_advice(why), prefix)
        time.sleep(min(deadline.left(), _RELIST_SECONDS))


class Absences:
    """Judges whether a file that no node has was never written, once for each gap and folder."""

    def __init__(self) -> None:
        self._gaps = ""
        self._judged: set[str] = set()
        self._ask_at = 0.0

    def __reduce__(self) -> tuple[type["Absences"], tuple[()]]:
        return Absences, ()

    def check(self, folders: Folders, folder: str) -> None:
        """Raises if a gap may have taken files of the folder."""
        if (now := time.monotonic()) >= self._ask_at:
            if (gaps := unwatched_losses(folders.store)) != self._gaps:
                self._gaps, self._judged = gaps, set()
            self._ask_at = now + _STATUS_SECONDS
        judged = self._judged
        if self._gaps and not folders.partial and folder not in judged:
            folders.entries(folder)
            judged.add(folder)
