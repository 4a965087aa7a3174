# SPDX-License-Identifier: Apache-2.0
"""Files as objects, for the adapters of fsspec and Zarr.

A small file is the object of its name. A large one is a scope of its own, with unnamed parts and a
manifest under the file's name. The scope becomes lasting just before the manifest is put, so objd
itself frees the parts of a writer that dies earlier. Each put of a name is a compare-and-set, so
exactly one process replaces a manifest, and that process ends its scope. _orphans.py covers a
process that dies between these steps.
"""
import contextlib
import dataclasses
import enum
import errno
import functools
import mmap
import operator
import os
import re
import struct
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from objd._calls._batches import Deadline
from objd._core import Id, bytes_to_fill
from objd._errors import Error, ExistsError, LostError, NotFoundError, ScopeEndedError
from objd._folders import Folders, is_mark
from objd._orphans import SCOPE_PREFIX, Intent, Orphans
from objd._reads._listing import Entry, Gap, is_gone
from objd._replicas import Replicas
from objd._scope import Scope
from objd._store import Store
from objd._values._encoding import FILE_MAGIC

PART_BYTES = 8 << 20
MAGIC = FILE_MAGIC
# The magic number, the size of the file and of a part, and the state.
MANIFEST = struct.Struct("<8sQQQ")
# The checkpoints of Lightning, and the files of torch.distributed.checkpoint.
_CHECKPOINT_ENDINGS = ".ckpt", ".distcp", ".metadata"
_RETRY_SECONDS = 0.001
_PROBE_SECONDS = 0.05  # a read waits for an unsealed object, which is no file yet


class State(enum.IntEnum):
    WHOLE = 0
    LEAVING = 1  # a rename has taken the parts over
    REMOVED = 2  # the file is removed, and the manifest stays until its scope ends


def os_error(number: int, name: str) -> OSError:
    return OSError(number, os.strerror(number), name)


def stale(name: str) -> OSError:
    return OSError(errno.ESTALE, "the file was replaced or removed while it was open", name)


def has_parts(entry: Entry) -> bool:
    return (entry.scope or "").startswith(SCOPE_PREFIX)


def _bytes_of(data: Any) -> memoryview:
    view = memoryview(data)
    return view.cast("B") if view.c_contiguous and view.nbytes else memoryview(view.tobytes())


def _part(scope: str, number: int) -> Id:
    return Id.from_name(f"{scope}/{number}")


@dataclasses.dataclass(frozen=True, slots=True)
class Version:
    """One version of a file."""

    name: str
    number: int
    size: int
    scope: str = ""  # of the parts, if it has any
    part_size: int = 0
    state: int = State.WHOLE
    is_lost: bool = False  # its size is then that of its object, which may be a manifest

    def manifest(self) -> memoryview:
        return memoryview(MANIFEST.pack(MAGIC, self.size, self.part_size, self.state))


def _from_entry(entry: Entry) -> Version:
    return Version(str(entry.name), entry.version, entry.size, is_lost=entry.state == "lost")


def _lost(name: str) -> LostError:
    return LostError("the file is lost, since its last copy is gone: write or remove it", name)


def _from_manifest(entry: Entry, data: bytes) -> Version:
    magic, size, part_size, state = MANIFEST.unpack(data)
    if magic != MAGIC:
        raise OSError(errno.EINVAL, "this objd does not know the file's format", entry.name)
    return Version(str(entry.name), entry.version, size, str(entry.scope), part_size, state)


@dataclasses.dataclass(frozen=True, slots=True)
class Files:
    """The files of a cluster, and the options with which they are written."""

    store: Store
    replicas: int | Replicas | None = None  # None is one, but for_checkpoint() replaces it
    durable: bool = False
    timeout: float | None = 60.0
    part_size: int = PART_BYTES
    grace: float = 30.0
    partial: bool = False

    def __post_init__(self) -> None:
        if operator.index(self.part_size) < 1:
            raise ValueError(f"part_size is {self.part_size}: pass a positive number of bytes")

    def put_options(self, scope: str = "") -> dict[str, Any]:
        count = self.replicas.count if isinstance(self.replicas, Replicas) else self.replicas
        return {"scope": scope, "replicas": 1 if count is None else count, "durable": self.durable,
                "timeout": self.timeout}

    def run_put(self, put: Callable[..., object], scope: str) -> None:
        """Calls `put` with the options, and again if a checkpoint has lost its second node."""
        def attempt(count: int, seconds: float) -> None:
            put(**self.put_options(scope) | {"replicas": count, "timeout": seconds})

        if isinstance(self.replicas, Replicas):
            self.replicas.put(self.store, attempt, self.timeout)
        else:
            put(**self.put_options(scope))

    def for_checkpoint(self) -> "Files":
        if self.replicas is not None:
            return self
        return dataclasses.replace(self, replicas=Replicas(self.store, None))

    def for_file(self, name: str) -> "Files":
        """Returns the options with which this file is written."""
        is_checkpoint = name.removesuffix(".tmp").endswith(_CHECKPOINT_ENDINGS)
        return self.for_checkpoint() if is_checkpoint else self

    @property
    def orphans(self) -> Orphans:
        return Orphans(self.store, self.grace, self.put_options, self._owns)

    @property
    def folders(self) -> Folders:
        # A pickle of release 0.4 lacks the option.
        return Folders(self.store, self.timeout, getattr(self, "partial", False))

    def resolve(self, path: str) -> str:
        """Collapses runs of slashes, unless an earlier release has stored the name with them."""
        if "//" not in path or self.find(path) is not None:
            return path
        collapsed = re.sub("/+", "/", path)
        is_old_folder = not self.is_directory(collapsed) and self.is_directory(path)
        return path if is_old_folder and self.find(collapsed) is None else collapsed

    def are_taken(self, names: list[str]) -> list[bool]:
        """Tells for each name whether it has an object, which may be lost."""
        return [found.place == "lost" or bool(found)
                for found in self.store.lookup(names, self.timeout)]

    def find(self, name: str) -> Version | None:
        """A lost file is found too."""
        found = self._current(name)
        if found is None or found.state != State.REMOVED:
            return found
        with contextlib.suppress(Error):  # the process that removes it may have died
            self.store._end_scope(found.scope)
        return None

    def need(self, name: str) -> Version:
        """Raises LostError for a lost file, which Zarr must not take for an unwritten chunk."""
        if (found := self.find(name)) is None:
            raise os_error(errno.ENOENT, name)
        if found.is_lost:
            raise _lost(name)
        return found

    def find_listed(self, entries: list[Entry]) -> list[Version]:
        """Returns the files among the entries, and reads their manifests together."""
        wanted = [each for each in entries
                  if has_parts(each) and each.state in ("sealed", "spilled")]
        manifests = dict(zip((each.id for each in wanted), self.store.read_ranges(
            [(each.id, 0, MANIFEST.size) for each in wanted], self.timeout, if_exists=True,
            return_exceptions=True, if_version=[each.version for each in wanted])))
        found = []
        for entry in entries:
            file: Version | None = _from_entry(entry)
            if (data := manifests.get(entry.id)) is not None:
                file = _from_manifest(entry, data) if isinstance(data, bytes) else None
                if file is None or file.state == State.REMOVED:
                    file = self.find(str(entry.name))
            if file is not None and entry.state != "creating":
                found.append(file)
        return found

    def is_directory(self, name: str) -> bool:
        found, gaps = self.folders.survey(name + "/", limit=1)
        return bool(found or (Gap.MISSING in gaps and self.folders.entries(name + "/", "/")))

    def read_into(self, file: Version, offset: int, buffer: memoryview) -> None:
        """REQUIRES: the range ends within the file."""
        ranges: list[tuple[str | Id, int, memoryview]] = []
        while buffer:
            if file.scope:
                number, start = divmod(offset, file.part_size)
                ranges.append((_part(file.scope, number), start, buffer[:file.part_size - start]))
            else:
                ranges.append((file.name, offset, buffer))
            size = len(ranges[-1][2])
            offset, buffer = offset + size, buffer[size:]
        try:
            self.store.read_ranges_into(ranges, self.timeout, if_exists=True,
                                        if_version=None if file.scope else file.number)
        except LostError as error:
            raise LostError(error.args[0], file.name) from None
        except (ExistsError, NotFoundError):
            if self.find(file.name) == file:
                raise LostError("a part of this file is gone", file.name) from None
            raise stale(file.name) from None

    def read(self, file: Version, start: int | None, end: int | None) -> bytes:
        """Returns `data[start:end]`."""
        wanted = range(file.size)[start:end]
        result, buffer = bytes_to_fill(len(wanted))
        self.read_into(file, wanted.start, buffer)
        return result

    def read_small(self, name: str, start: int | None, end: int | None) -> bytes | None:
        """Reads a file without parts by the node's hints. None leaves it to read_newest()."""
        try:
            [size] = self.store.read_ranges_into([(name, 0, bytearray())], _PROBE_SECONDS,
                                                 if_exists=True)
        except (Error, ValueError):
            return None
        if size == MANIFEST.size:
            return None
        wanted = range(size)[start:end]
        result, buffer = bytes_to_fill(len(wanted))
        with contextlib.suppress(NotFoundError):
            if self.store.read_ranges_into([(name, wanted.start, buffer)], self.timeout,
                                           if_exists=True, clip=True) == [size]:
                return result
        return None

    def read_newest(self, name: str, start: int | None, end: int | None) -> bytes:
        while True:
            try:
                return self.read(self.need(name), start, end)
            except OSError as error:
                if error.errno != errno.ESTALE:
                    raise

    def write(self, name: str, data: Any, if_version: int | None = None) -> None:
        with Upload(self, name, if_version) as upload:
            upload.write(data, is_whole=True)

    def copy(self, file: Version, target: str) -> None:
        with Upload(self, target) as upload:
            upload.copy(file)

    def publish(self, name: str, data: memoryview, scope: str,
                if_version: int | None = None) -> None:
        """Puts a small file or a manifest, and frees the parts of the file that it replaces."""
        deadline = Deadline(self.timeout)
        while True:
            old = self._current(name)
            number: int | None = 0 if old is None else old.number
            if old is not None and old.is_lost:
                if if_version is not None:
                    raise _lost(name)
                number = None  # no version compares with it, but only one put takes its place
            elif if_version not in (None, 0 if old and old.state == State.REMOVED else number):
                raise os_error(errno.EEXIST, name) if if_version == 0 else stale(name)
            try:
                with self._ending(old, scope):
                    self.run_put(functools.partial(self.store.put, name, data, if_version=number),
                                 scope)
                return
            except (ExistsError, LostError):  # it has changed since the look
                if deadline.left() == 0:
                    raise
                time.sleep(_RETRY_SECONDS)

    def remove(self, name: str) -> bool:
        """Returns False if there is no such file."""
        lost: list[Entry] = []
        try:
            while (file := self.need(name)).scope:
                if self._unlink(file, with_parts=file.state == State.WHOLE):
                    return True
        except FileNotFoundError:
            return False
        except LostError:
            lost = [each for each in self.folders.survey(name, limit=1)[0] if each.name == name]
        self.store.delete(name)
        self._free_parts(lost)
        return True

    def remove_all(self, prefix: str) -> int:
        entries, _ = self.folders.survey(prefix)
        gone = [each for each in entries if is_gone(each)]
        singly = [str(each.name) for each in entries if has_parts(each) and not is_gone(each)]
        count = sum(map(self.remove, singly))
        if any(map(is_mark, entries)):  # they go last, or what is left would look whole
            done = set(singly)
            ids = [each.id for each in entries if not is_mark(each) and each.name not in done]
            count += self.store.delete_many(ids, return_exceptions=True).count(None)
        count += self.store.delete_prefix(prefix, partial=self.folders.partial)
        self._free_parts(gone)
        return count

    def _free_parts(self, gone: list[Entry]) -> None:
        """Frees the parts of gone files whose names were removed, unless a rename took them."""
        scopes = {str(each.scope) for each in gone if has_parts(each)}
        # The trail of a rename may be lost too, so the names themselves must tell.
        if any(map(self.orphans.may_have_moved, scopes)):
            scopes -= {each.scope for each in self.folders.survey("")[0]}
        for scope in scopes:
            self.store._end_scope(scope)

    def move(self, source: str, target: str) -> None:
        """Renames a file. The source first gives up its parts, so that two names never own them."""
        self._describe(target)  # raises for an invalid name
        while (file := self.need(source)).scope and file.state == State.WHOLE:
            with self.orphans.intend(file.scope, source, target) as intent:
                if self._mark(file, State.LEAVING) and self._move_manifest(file, target, intent):
                    return
        self.copy(file, target)
        self._unlink(file, with_parts=False)

    def new_scope(self) -> Scope:
        return self.store.scope(SCOPE_PREFIX + uuid.uuid4().hex, grace=self.grace)

    @contextlib.contextmanager
    def _ending(self, old: Version | None, new_scope: str) -> Iterator[None]:
        """Frees the parts of `old` after a block that has replaced it."""
        if old is None or old.scope in ("", new_scope) or old.state == State.LEAVING:
            yield
            return
        with self.orphans.intend(old.scope, old.name, ends_scope=True):
            yield
            self.store._end_scope(old.scope)

    def _owns(self, name: str, scope: str) -> bool | None:
        with contextlib.suppress(FileNotFoundError):
            if (file := self.need(name)).scope == scope:
                return file.state == State.WHOLE or None
        return False

    def _move_manifest(self, file: Version, target: str, intent: Intent) -> bool:
        """Returns False if the source was replaced, and its parts are being freed."""
        with self.store.scope(file.scope):
            try:
                if not self.orphans.leave_trail(intent):
                    return False
                self.for_file(target).publish(target, file.manifest(), file.scope)
            except BaseException:
                with contextlib.suppress(Error):
                    if self._owns(target, file.scope) is False and (left := self._left(file)):
                        self.for_file(left.name)._mark(left, State.WHOLE)
                raise
        if left := self._left(file):
            self._unlink(left, with_parts=False)
        return True

    def _left(self, file: Version) -> Version | None:
        """Returns the manifest that a rename has left under the source's name, if any."""
        left = self.find(file.name)
        return left if left is not None and left.scope == file.scope else None

    def _unlink(self, file: Version, with_parts: bool) -> bool:
        """Removes only this version, unlike a delete. Returns False if the file has changed."""
        with self.store.scope(file.scope) if with_parts else self.new_scope() as scope:
            is_marked = self._mark(dataclasses.replace(file, scope=scope.name), State.REMOVED)
            if is_marked or not with_parts:
                scope.end()
        return is_marked

    def _mark(self, file: Version, state: State) -> bool:
        """Returns False if the file has changed."""
        manifest = dataclasses.replace(file, state=state).manifest()
        with self.store.scope(file.scope), contextlib.suppress(ExistsError, ScopeEndedError):
            self.store.put(file.name, manifest, if_version=file.number,
                           **self.put_options(file.scope))
            return True
        return False

    def _current(self, name: str) -> Version | None:
        while (entry := self._describe(name)) is not None:
            if not has_parts(entry) or entry.state == "lost":
                return dataclasses.replace(_from_entry(entry), name=name)
            with contextlib.suppress(ExistsError, LostError, NotFoundError):  # changed meanwhile
                data = self.store.read_range(name, 0, MANIFEST.size, self.timeout, if_exists=True,
                                             if_version=entry.version)
                return _from_manifest(entry, data)
        return None

    def _describe(self, name: str) -> Entry | None:
        try:
            if name and (entry := self.store.describe(name, cluster=True)).state != "creating":
                return entry
        except NotFoundError:
            pass
        except LostError:  # only a listing has the entry of a lost file
            for entry in self.folders.survey(name, limit=1)[0]:
                if entry.name == name:
                    return entry
            raise
        return None


class Upload:
    """A file that is being written. It holds at most one part in the memory of the process.

    With `if_version`, the commit fails unless the file has that version; 0 stands for no file. As a
    context manager it commits, or discards after an exception.
    """

    def __init__(self, files: Files, name: str, if_version: int | None = None) -> None:
        if not name:
            raise os_error(errno.EISDIR, "/")
        self._files = files.for_file(name)
        self._name = name
        self._if_version = if_version
        self._scope: Scope | None = None
        self._parts = 0
        self._size = 0
        self._buffer: mmap.mmap | None = None  # for the beginning of the next part
        self._tail = memoryview(b"")  # or the last part, in the caller's memory

    def write(self, data: Any, is_whole: bool = False) -> int:
        """With `is_whole`, `data` is the whole file, and must not change until the commit."""
        view = _bytes_of(data)
        size = len(view)
        while len(view) > (room := (self._parts + 1) * self._files.part_size - self._size):
            self._put_part(view[:room])
            self._size += room
            view = view[room:]
        if is_whole:
            self._tail = view
        else:
            if self._buffer is None:
                self._buffer = mmap.mmap(-1, self._files.part_size, mmap.MAP_PRIVATE)
            self._buffer.write(view)
        self._size += len(view)
        return size

    def copy(self, file: Version) -> None:
        step = self._files.part_size
        for start in range(0, file.size, step):
            self.write(self._files.read(file, start, start + step))

    def commit(self) -> None:
        if self._scope is None:
            self._files.publish(self._name, self._pending() or self._tail, "", self._if_version)
            return
        files, scope = self._files, self._scope.name
        self._put_part(self._tail)
        files.find(self._name)  # raises for an invalid name
        with files.orphans.intend(scope, self._name), self._scope:
            self._scope = None
            files.store.scope(scope, lasting=True).close()
            if not all(files.store.lookup(_part(scope, number) for number in range(self._parts))):
                raise LostError("a part is gone, so the file was not written", self._name)
            manifest = Version(self._name, 0, self._size, scope, files.part_size).manifest()
            files.publish(self._name, manifest, scope, self._if_version)

    def discard(self) -> None:
        self._buffer = None
        scope, self._scope = self._scope, None
        if scope is not None:
            with contextlib.closing(scope), contextlib.suppress(Error):
                scope.end()

    def __enter__(self) -> "Upload":
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if kind is None:
                self.commit()
        finally:
            self.discard()

    def _pending(self) -> memoryview:
        buffer = self._buffer
        return memoryview(b"") if buffer is None else memoryview(buffer)[:buffer.tell()]

    def _put_part(self, rest: memoryview) -> None:
        files = self._files
        if self._scope is None:
            files.orphans.sweep()
            self._scope = files.new_scope()
        part = {_part(self._scope.name, self._parts): [self._pending(), rest]}
        files.run_put(functools.partial(files.store.put_buffers, part), self._scope.name)
        self._parts += 1
        if self._buffer is not None:
            self._buffer.seek(0)
