# SPDX-License-Identifier: Apache-2.0
"""libobj's files and folders, with the waits and the errors that the adapters share."""
import contextlib
import dataclasses
import errno
import operator
import os
import re
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from objd import _core
from objd._calls._batches import Deadline
from objd._calls._writes import Batch
from objd._errors import (BusyError, Error, ExistsError, IsFolderError, LostError, NotFolderError,
                          NotFoundError, TooLargeError, UnavailableError)
from objd._moved import has_grown
from objd._reads._listing import Entry, check_deleted, is_gone, with_advice
from objd._replicas import Replicas
from objd._store import Store

PART_BYTES = 8 << 20
# The checkpoints of Lightning, and the files of torch.distributed.checkpoint.
_CHECKPOINT_ENDINGS = ".ckpt", ".distcp", ".metadata"
_PROBE_SECONDS = 0.05  # a read waits for an unsealed object, which is no file yet
_PAUSE_SECONDS = 0.25  # at most

_T = TypeVar("_T")


def os_error(number: int, name: str) -> OSError:
    return OSError(number, os.strerror(number), name)


def stale(name: str) -> OSError:
    return OSError(errno.ESTALE, "the file was replaced or removed while it was open", name)


def _bytes_of(data: Any) -> memoryview:
    view = memoryview(data)
    return view.cast("B") if view.c_contiguous and view.nbytes else memoryview(view.tobytes())


@contextlib.contextmanager
def _writing(name: str, if_version: int | None = None) -> Iterator[None]:
    """Gives the refusals of a write the errors of a file system."""
    try:
        yield
    except (IsFolderError, NotFolderError) as error:
        number = errno.EISDIR if isinstance(error, IsFolderError) else errno.ENOTDIR
        raise OSError(number, error.args[0], name) from None
    except ExistsError:
        raise (os_error(errno.EEXIST, name) if if_version == 0 else stale(name)) from None


@dataclasses.dataclass(frozen=True, slots=True)
class File:
    """One version of a file, or with `entry.is_prefix` a folder."""

    name: str
    entry: Entry
    item: _core.FileItem


@has_grown
@dataclasses.dataclass(frozen=True, slots=True)
class Files:
    """The files of a cluster, and the options with which they are written."""

    store: Store
    replicas: int | Replicas | None = None  # None inherits, but for_checkpoint() replaces it
    durable: bool | None = None
    timeout: float | None = 60.0
    part_size: int | None = None
    grace: float = 30.0
    partial: bool = False  # no call waits or fails for what is not there

    def __post_init__(self) -> None:
        if self.part_size is not None and operator.index(self.part_size) < 1:
            raise ValueError(f"part_size is {self.part_size}: pass a positive number of bytes")

    def for_checkpoint(self) -> "Files":
        if self.replicas is not None:
            return self
        return dataclasses.replace(self, replicas=Replicas(self.store, None))

    def for_file(self, name: str) -> "Files":
        """Returns the options with which this file is written."""
        is_checkpoint = name.removesuffix(".tmp").endswith(_CHECKPOINT_ENDINGS)
        return self.for_checkpoint() if is_checkpoint else self

    def resolve(self, path: str) -> str:
        """Collapses runs of slashes, unless an earlier release has stored the name with them."""
        if "//" not in path:
            return path
        collapsed, found = re.sub("/+", "/", path), self.peek(path)
        is_old = found is not None and not (found.entry.is_prefix and self.peek(collapsed))
        return path if is_old else collapsed

    # ---- readers ---------------------------------------------------------------------------------

    def peek(self, name: str) -> File | None:
        """Returns the file or folder at once, also beside a gap or an unfinished put."""
        return self._stat(name, True)

    def find(self, name: str) -> File | None:
        """The same, but it waits or raises if the name may have been lost or may yet appear."""
        return self._patiently(name, lambda: self._stat(name, self.partial))

    def need(self, name: str) -> File:
        """Raises LostError for a lost file, which Zarr must not take for an unwritten chunk."""
        if (found := self.find(name)) is None or found.entry.is_prefix:
            raise os_error(errno.ENOENT, name)
        if is_gone(found.entry):
            raise LostError("the file is lost, since its last copy is gone: write or remove it",
                            name)
        return found

    def entries(self, prefix: str, delimiter: str | None = None) -> list[Entry]:
        """Lists a whole folder. A lost file is among the entries."""
        def attempt() -> list[Entry]:
            pages = _core.Pages(self.store, prefix, None, delimiter, True, self.partial)
            found: list[Entry] = []
            while not pages.done:
                found += (Entry(*fields) for fields in pages.list_next(True))
            return [each for each in found if not (self.partial and is_gone(each))]

        return self._patiently(prefix, attempt)

    def read_into(self, file: File, offset: int, buffer: memoryview) -> None:
        try:
            file.item.read_into(self.store, offset, buffer, self.timeout)
        except ExistsError:
            raise stale(file.name) from None

    def read(self, file: File, start: int | None, end: int | None) -> bytes:
        """Returns `data[start:end]`."""
        wanted = range(file.entry.size)[start:end]
        result, buffer = _core.bytes_to_fill(len(wanted))
        self.read_into(file, wanted.start if wanted else 0, buffer)
        return result

    def read_newest(self, name: str, start: int | None, end: int | None) -> bytes:
        while True:
            try:
                return self.read(self.need(name), start, end)
            except OSError as error:
                if error.errno != errno.ESTALE:
                    raise

    def read_quickly(self, name: str, start: int | None, end: int | None) -> bytes | None:
        """Reads by the node's hints, which needs no leader. None leaves it to read_newest()."""
        try:
            [size] = self.store.read_ranges_into([(name, 0, bytearray())], _PROBE_SECONDS,
                                                 if_exists=True)
        except (Error, ValueError):
            return None
        wanted = range(size)[start:end]
        result, buffer = _core.bytes_to_fill(len(wanted))
        with contextlib.suppress(NotFoundError):
            if self.store.read_ranges_into([(name, wanted.start, buffer)], self.timeout,
                                           if_exists=True, clip=True) == [size]:
                return result
        return None

    def _stat(self, name: str, partial: bool) -> File | None:
        try:
            item = _core.FileItem(self.store, name, partial) if name else None
        except NotFoundError:
            return None
        return None if item is None else File(name, Entry(*item.fields), item)

    def _patiently(self, name: str, attempt: Callable[[], _T]) -> _T:
        """Repeats the attempt while its folder is unfinished, or has files on a silent node."""
        deadline, seconds = Deadline(self.timeout), _PAUSE_SECONDS / 64
        while True:
            try:
                return attempt()
            except LostError as error:
                raise LostError(with_advice(error.args[0]), name) from None
            except BusyError as error:
                if deadline.left() == 0:
                    raise UnavailableError(with_advice(error.args[0]), name) from None
            time.sleep(min(deadline.left(), seconds := min(2 * seconds, _PAUSE_SECONDS)))

    # ---- writers ---------------------------------------------------------------------------------

    def put_options(self, name: str, if_version: int | None = None,
                    scope: str | None = "") -> _core.PutOptions:
        """With `if_version` the file must have that version, and 0 stands for no file."""
        count = self.replicas.count if isinstance(self.replicas, Replicas) else self.replicas
        return _core.PutOptions(name, None, False, scope, None, False, count, self.durable,
                                if_version is None, False, if_version or None, True)

    def run_put(self, put: Callable[[int, float | None], object]) -> None:
        """Calls `put` with replicas and a timeout, and again if a checkpoint has lost a node."""
        if isinstance(self.replicas, Replicas):
            self.replicas.put(self.store, put, self.timeout)
        else:
            put(0, self.timeout)

    def write(self, name: str, data: Any, if_version: int | None = None) -> None:
        view = _bytes_of(data)
        self.write_from(name, len(view), lambda: iter([view]), if_version)

    async def write_async(self, name: str, data: Any, if_version: int | None = None) -> None:
        import asyncio  # slow to import, but the caller has already imported it

        options, view = self.put_options(name, if_version), _bytes_of(data)
        with contextlib.suppress(TooLargeError), _writing(name, if_version):
            call = _core.put_call((name,), [([view], b"")], self.timeout, options)
            await self.store.aio._write(Batch((name,), call, True), False)
            return
        # The thread goes on if this task is cancelled, and the caller may then reuse its memory.
        await asyncio.to_thread(self.write, name, bytes(view), if_version)

    def write_from(self, name: str, size: int, chunks: Callable[[], Iterator[Any]],
                   if_version: int | None = None) -> None:
        """Stores the `size` bytes that `chunks` yields. Each attempt calls it anew."""
        files = self.for_file(name)

        def attempt(_: int, seconds: float | None) -> None:
            writer = files.create(name, if_version, size)
            try:
                for chunk in chunks():
                    writer.write(chunk, 0, seconds)
                writer.close(0, seconds)
            finally:
                writer.abort()

        with _writing(name, if_version):
            files.run_put(attempt)

    def create(self, name: str, if_version: int | None, size: int | None) -> _core.FileWriter:
        if not name:
            raise os_error(errno.EISDIR, "/")
        return _core.FileWriter(self.store, self.put_options(name, if_version), size,
                                self.part_size or 0, self.grace)

    def chunks(self, file: File) -> Iterator[bytes]:
        for start in range(0, file.entry.size, PART_BYTES):
            yield self.read(file, start, start + PART_BYTES)

    def move(self, source: str, target: str) -> None:
        files = self.for_file(target)

        def attempt(_: int, seconds: float | None) -> None:
            _core.rename_file(self.store, source, files.put_options(target, None, None), seconds)

        try:
            with _writing(target):
                self._patiently(source, lambda: files.run_put(attempt))
        except NotFoundError:
            raise os_error(errno.ENOENT, source) from None

    def remove(self, name: str) -> bool:
        """Returns False if there is no such file."""
        return bool(name) and _core.remove_file(self.store, name)

    def remove_all(self, folder: str) -> int:
        """`folder` ends in a slash. Returns the number of its files."""
        pages = _core.Pages(self.store, folder, None, None, True, self.partial)
        count = 0
        while not pages.done:
            count += self._patiently(folder, pages.delete_next)
        check_deleted(pages, folder, self.partial)
        return count


class Upload:
    """A file of unknown size. It holds at most one part in the memory of the process."""

    def __init__(self, files: Files, name: str, if_version: int | None = None) -> None:
        self._files = files.for_file(name)
        self._terms = name, if_version
        self._writer = self._files.create(name, if_version, None)

    def write(self, data: Any) -> int:
        view, start = _bytes_of(data), self._writer.size
        self._files.run_put(
            lambda *terms: self._writer.write(view[self._writer.size - start:], *terms))
        return len(view)

    def commit(self) -> None:
        try:
            with _writing(*self._terms):
                self._files.run_put(self._writer.close)
        finally:
            self.discard()

    def discard(self) -> None:
        self._writer.abort()
