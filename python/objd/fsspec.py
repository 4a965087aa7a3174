# SPDX-License-Identifier: Apache-2.0
"""The protocol objd:// for fsspec, and so for pandas, Arrow and xarray."""
import contextlib
import datetime
import dis
import errno
import functools
import io
import logging
import os
import re
import stat
import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

import fsspec
from fsspec.spec import AbstractBufferedFile, AbstractFileSystem

from objd import _naming
from objd._files import PART_BYTES, Files, Upload, os_error, stale
from objd._reads import _allocations
from objd._reads._listing import Entry

__all__ = ["FileSystem"]

_READ_AHEAD_BYTES = 256 << 10
_INTENTS = ".objd-intents/"  # notes that release 0.5 may have left
_WITH_EXCEPT_START = dis.opmap["WITH_EXCEPT_START"]
_OPTIONS = ("store", "socket", "replicas", "durable", "timeout", "part_size", "grace", "partial")
# A file cannot have these options of put().
_OPTIONS_OF_PUTS = frozenset(("cache", "exclusive", "if_version", "keep", "scope", "ttl"))
# The methods that take any keyword. fsspec's other such methods pass theirs to one of these.
_CALLS = ("cat", "cat_file", "cat_ranges", "copy", "cp_file", "du", "exists", "expand_path", "find",
          "get", "get_file", "glob", "info", "lexists", "ls", "mkdir", "mv", "open", "pipe",
          "pipe_file", "put", "put_file", "touch", "walk")
# fsspec and its callers pass these to any file system.
_OPTIONS_OF_FSSPEC = (
    "add_aliases", "add_docs", "asynchronous", "auto_mkdir", "batch_size", "block_size",
    "cache_options", "cache_type", "listings_expiry_time", "loop", "max_paths",
    "skip_instance_cache", "use_listings_cache")

_log = logging.getLogger("objd")


def _file_info(name: str, file: Entry) -> dict[str, Any]:
    info = {"name": name, "type": "file", "size": file.size, "version": file.version,
            "mtime": file.version / 1e9}
    if file.mode:
        info |= {"mode": file.mode, "islink": stat.S_ISLNK(file.mode)}
    return info | {"lost": True} if file.state == "lost" else info


def _directory_info(name: str) -> dict[str, Any]:
    return {"name": name, "type": "directory", "size": 0}


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error


@functools.lru_cache(256)
def _check_keywords(names: tuple[str, ...]) -> None:
    """fsspec's callers pass keywords of their own to any file system, so others are no error."""
    if unknown := _OPTIONS_OF_PUTS.intersection(names):
        raise TypeError(f"objd:// has no option {min(unknown)!r}: it takes {', '.join(_OPTIONS)}")
    if typo := _naming.misspelling(names, _OPTIONS):
        raise TypeError(f"objd:// has {typo}")


def _with_own_options(method: Callable[..., Any]) -> Callable[..., Any]:
    """Runs a call that has options of objd on a file system with these options."""
    @functools.wraps(method)
    def call(self: "FileSystem", *arguments: Any, **keywords: Any) -> Any:
        if keywords:
            _check_keywords(tuple(keywords))
            if options := {name: keywords.pop(name) for name in _OPTIONS if name in keywords}:
                self = self._with_options(options)
        return method(self, *arguments, **keywords)

    return call


class FileSystem(AbstractFileSystem):
    """The named objects of a cluster as files. `store`, or `socket`, names the daemon.

    `replicas`, `durable` and `timeout` are as for put(). A large file is stored in parts, which are
    freed `grace` seconds after a writer has died. With `partial`, a listing has the files that are
    there, and neither waits nor fails for others.

    Without `replicas` a new file has one, but a checkpoint has two in a cluster. That is a file
    whose name ends in .ckpt, .distcp or .metadata.

    A lost file exists until it is written or removed. Its info has "lost", and a read of it raises
    LostError.

    A single call takes these options too. Each may be text, as fsspec's configuration gives it.
    """

    protocol = "objd"
    cachable = False  # instances share the process's session, so a new one is cheap
    blocksize = PART_BYTES

    def __init__(self, store: _naming.StoreLike = None, *, socket: _naming.StoreLike = None,
                 replicas: int | None = None, durable: bool | None = None,
                 timeout: float | None = 60.0, part_size: int | None = None, grace: float = 30.0,
                 partial: bool = False, **options: Any) -> None:
        if unknown := sorted(options.keys() - _OPTIONS_OF_FSSPEC):
            raise TypeError(f"objd:// has no option {unknown[0]!r}: it takes {', '.join(_OPTIONS)}")
        super().__init__(**options)
        self._files = Files(_naming.as_store(store, socket), **_naming.parsed(
            replicas=replicas, durable=durable, timeout=timeout, part_size=part_size, grace=grace,
            partial=partial))

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        stripped = super()._strip_protocol(path)
        return stripped.lstrip("/") if isinstance(stripped, str) else stripped

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        path = self._name(path)
        found = self._files.find(path)
        if path and found is None:
            raise os_error(errno.ENOENT, path)
        is_file = found is not None and not found.entry.is_prefix
        return _file_info(path, found.entry) if found and is_file else _directory_info(path)

    def modified(self, path: str) -> datetime.datetime:
        """A version is the time of its put, by the fastest clock of the cluster."""
        info = self.info(path)
        if "version" not in info:
            raise OSError(errno.EISDIR, "a directory has no time", info["name"])
        return datetime.datetime.fromtimestamp(info["version"] / 1e9, datetime.timezone.utc)

    created = modified  # each write makes a new file

    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        path = self._name(path)
        prefix = path and path + "/"
        found = self._list(prefix, "/")
        if path and not found:
            found[path] = self.info(path)
        infos = [each for name, each in found.items() if name != path or each["type"] == "file"]
        return infos if detail else [each["name"] for each in infos]

    def find(self, path: str, maxdepth: int | None = None, withdirs: bool = False,
             detail: bool = False, _beginning: str | None = None, **options: Any) -> Any:
        """Lists a whole tree at once, since each listing asks the directory."""
        path = self._name(path)
        if (maxdepth is not None and _beginning is None) or self._is_file(path):
            return super().find(path, maxdepth, withdirs, detail, **options)
        prefix = path and path + "/"
        listed = self._list(prefix + (_beginning or ""), "/" if maxdepth == 1 else None)
        found = {name: each for name, each in listed.items() if withdirs or each["type"] == "file"}
        for name in listed if withdirs else ():
            while len(name := name.rpartition("/")[0]) >= max(len(path), 1) and name not in found:
                found[name] = _directory_info(name)
        names = sorted(name for name in found
                       if maxdepth is None or name.count("/", len(prefix)) < maxdepth)
        return {name: found[name] for name in names} if detail else names

    def glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        """Lists only the names that begin as the pattern does."""
        pattern = self._strip_protocol(path)
        if (magic := re.search(r"[*?[]", pattern)) is None:
            return super().glob(self._name(path), maxdepth, **options)
        folder, slash, beginning = pattern[:magic.start()].rpartition("/")
        path = (self._name(folder) + slash + re.sub("/+", "/", pattern[len(folder + slash):])
                + "/" * os.fspath(path).endswith("/"))
        return super().glob(path, maxdepth, _beginning=beginning, **options)

    def expand_path(self, path: Any, *arguments: Any, **options: Any) -> Any:
        return super().expand_path(self._collapsed(path), *arguments, **options)

    def cat(self, path: Any, *arguments: Any, **options: Any) -> Any:
        return super().cat(self._collapsed(path), *arguments, **options)

    # fsspec's versions of these four methods would report a missing file if objd does not answer.
    def exists(self, path: str, **_: Any) -> bool:
        return self._type(path) is not None

    def isdir(self, path: str) -> bool:
        """Writers ask this of their target, so a gap or an unfinished put does not matter."""
        path = self._name(path)
        return not path or ((found := self._files.peek(path)) is not None and found.entry.is_prefix)

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def walk(self, path: str, maxdepth: int | None = None, topdown: bool = True,
             on_error: str | Callable[[OSError], object] = _raise_unless_missing,
             **options: Any) -> Iterator[Any]:
        yield from super().walk(path, maxdepth, topdown, on_error, **options)

    def mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        self.makedirs(path)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        """An empty object whose name ends in a slash keeps a directory that has no files."""
        path = self._name(path)
        if self._is_file(path) or (not exist_ok and self.isdir(path)):
            raise os_error(errno.EEXIST, path)
        # The parents stay when they are emptied.
        markers = [(path + "/")[:slash.end()] for slash in re.finditer("/", path and path + "/")]
        for marker, found in zip(markers, self._files.store.lookup(markers, self._files.timeout)):
            if found.place in ("nowhere", "lost"):
                self._files.write(marker, b"")

    def rmdir(self, path: str) -> None:
        path = self._name(path)
        if self.ls(path):
            raise os_error(errno.ENOTDIR if self.isfile(path) else errno.ENOTEMPTY, path)
        self._files.remove(path + "/")

    def rm_file(self, path: str) -> None:
        if self._files.remove(name := self._name(path)):
            return
        if not self.isdir(path):
            raise os_error(errno.ENOENT, name)
        self.rmdir(path)

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        if not recursive or maxdepth is not None:
            for each in reversed(self.expand_path(path, recursive=recursive, maxdepth=maxdepth)):
                if not (recursive and self.isdir(each)):
                    self.rm_file(each)
                elif not self.ls(each):
                    self.rmdir(each)
            return
        paths = self.expand_path(path)
        if "" in paths:
            raise ValueError("the root has every named object of the cluster: name a directory")
        found = [(each, self._files.peek(each)) for each in paths]
        if not any(file for _, file in found):
            raise os_error(errno.ENOENT, paths[0])
        for each, file in found:
            if file is not None and not file.entry.is_prefix:
                self._files.remove(each)
            self._files.remove_all(each + "/")

    def cat_file(self, path: str, start: int | None = None, end: int | None = None,
                 **_: Any) -> bytes:
        path = self._name(path)
        data = self._files.read_quickly(path, start, end)
        return self._files.read_newest(path, start, end) if data is None else data

    def pipe_file(self, path: str, value: Any, mode: str = "overwrite", **_: Any) -> None:
        path = self._name(path)
        if self._intrans:
            with self.open(path, "xb" if mode == "create" else "wb") as file:
                file.write(value)
        else:
            self._files.write(path, value, 0 if mode == "create" else None)

    def put_file(self, lpath: Any, rpath: str, *arguments: Any, **options: Any) -> None:
        """The size is known, so the file can be one object. It fails if the source changes."""
        size = os.path.getsize(lpath) if os.path.isfile(lpath) else 0
        if self._intrans or arguments or not size:
            super().put_file(lpath, rpath, *arguments, **options)
            return
        callback = fsspec.Callback.as_callback(options.get("callback"))

        def chunks() -> Iterator[bytes]:
            with open(lpath, "rb") as file:
                before = os.fstat(file.fileno()).st_mtime_ns, size
                while chunk := file.read(min(PART_BYTES, size - file.tell())):
                    yield chunk
                    callback.absolute_update(file.tell())
                if ((now := os.fstat(file.fileno())).st_mtime_ns, now.st_size) != before:
                    raise OSError(errno.ESTALE, "the file has changed during its put", lpath)

        callback.set_size(size)
        self.makedirs(self._parent(path := self._name(rpath)), exist_ok=True)
        self._files.write_from(path, size, chunks, 0 if options.get("mode") == "create" else None)

    def cp_file(self, path1: str, path2: str, is_move: bool = False, **_: Any) -> None:
        source, target = self._name(path1), self._name(path2)
        if source == target:
            return
        if self.isdir(source):
            if is_move and target.startswith(source and source + "/"):
                raise OSError(errno.EINVAL, "a directory cannot move into itself", source)
            self.makedirs(target, exist_ok=True)
            if is_move:
                self._files.remove(source + "/")
            return
        if is_move:
            self._files.move(source, target)
        else:
            file = self._files.need(source)
            self._files.write_from(target, file.entry.size, lambda: self._files.chunks(file))

    def mv(self, path1: Any, path2: Any, recursive: bool = True, maxdepth: int | None = None,
           **_: Any) -> None:
        """Renames each file. The parts of a large one stay where they are."""
        if self._strip_protocol(path1) == self._strip_protocol(path2):
            return
        if isinstance(path1, str) and isinstance(path2, str) and not path2.endswith("/"):
            # The leader refuses a folder as the target, which saves the questions that follow.
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                if not fsspec.core.has_magic(path1) and self._name(path1) and self._name(path2):
                    self._files.move(self._name(path1), self._name(path2))
                    return
        if not recursive and isinstance(path1, str) and self.isdir(path1):
            raise os_error(errno.EISDIR, path1)
        self.copy(path1, path2, recursive, maxdepth, on_error="raise", is_move=True)

    def open(self, path: str, mode: str = "rb", block_size: int | None = None,
             cache_options: Any = None, compression: str | None = None, **options: Any) -> Any:
        """fsspec's own version leaves the file below a compressor to the garbage collector."""
        if "r" in mode or "b" not in mode or not compression:
            return super().open(path, mode, block_size, cache_options, compression, **options)
        codec = fsspec.core.get_compression(self._name(path), compression)
        file = super().open(path, mode, block_size, cache_options, **options)
        return file if codec is None else _Compressed(fsspec.compression.compr[codec], file)

    def _open(self, path: str, mode: str = "rb", block_size: int | None = None,
              autocommit: bool = True, **options: Any) -> AbstractBufferedFile:
        path = self._name(path)
        if mode == "rb":
            return _Reader(self, path, block_size or _READ_AHEAD_BYTES, **options)
        return _Writer(self, path, mode, autocommit)

    def _with_options(self, options: dict[str, Any]) -> "FileSystem":
        arguments = self.storage_args
        if "store" in options or "socket" in options:
            arguments, options = (), {"store": None, "socket": None} | options
        other = type(self)(*arguments, **self.storage_options | options)
        if self._intrans:
            other._intrans, other._transaction = True, self.transaction
        return other

    def _is_file(self, path: str) -> bool:
        return (found := self._files.peek(path)) is not None and not found.entry.is_prefix

    def _name(self, path: Any) -> Any:
        stripped = self._strip_protocol(path)
        return self._files.resolve(stripped) if isinstance(stripped, str) else stripped

    def _collapsed(self, paths: Any) -> Any:
        """fsspec compares its arguments with the names that a listing gives."""
        if not isinstance(paths, (str, os.PathLike)):
            return [self._collapsed(each) for each in paths]
        return self._name(paths) if "//" in self._strip_protocol(paths) else paths

    def _list(self, prefix: str, delimiter: str | None) -> dict[str, dict[str, Any]]:
        """Returns the files and the directories that the listing itself has, by name."""
        entries = [each for each in self._files.entries(prefix, delimiter)
                   if not str(each.name).startswith(_INTENTS)]
        found = {str(each.name): _file_info(str(each.name), each) for each in entries
                 if not str(each.name).endswith("/")}
        for name in (str(each.name) for each in entries if str(each.name).endswith("/")):
            if delimiter and name == prefix + "/":  # names that were stored with a run of slashes
                found |= self._list(name, delimiter)
            elif name.strip("/"):
                found.setdefault(name.rstrip("/"), _directory_info(name.rstrip("/")))
        return dict(sorted(found.items()))

    def _type(self, path: str) -> str | None:
        try:
            return str(self.info(path)["type"])
        except FileNotFoundError:
            return None


for _call in _CALLS:
    setattr(FileSystem, _call, _with_own_options(getattr(FileSystem, _call)))


class _Reader(AbstractBufferedFile):
    """Reads one version of a file. An unpickled copy gets that version among its options."""

    loc: int

    def __init__(self, system: FileSystem, path: str, block_size: int, version: int | None = None,
                 **options: Any) -> None:
        self._files = system._files
        self._file = self._files.need(path)
        entry = self._file.entry
        if version not in (None, entry.version):
            raise stale(path)
        self.details = _file_info(path, entry)
        options["size"] = entry.size
        super().__init__(system, path, "rb", block_size, version=entry.version, **options)

    def read(self, length: int | None = -1) -> bytes:
        end = self.size if length is None or length < 0 else min(self.loc + length, self.size)
        if self.closed or end - self.loc < self.blocksize:
            return bytes(super().read(max(end - self.loc, 0)))
        data = self._fetch_range(self.loc, end)  # the cache would only copy it
        self.loc = end
        return data

    def readinto(self, buffer: Any) -> int:
        target = memoryview(buffer).cast("B")[:max(self.size - self.loc, 0)]
        _allocations.check([target])
        if self.closed or len(target) < self.blocksize:
            return int(super().readinto(target))
        self._files.read_into(self._file, self.loc, target)
        self.loc += len(target)
        return len(target)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self._files.read(self._file, start, end)


def _exceptions() -> Iterator[BaseException]:
    """Yields the failures that this thread is handling, the newest first."""
    error = sys.exc_info()[1]
    while error is not None:
        if not isinstance(error, SystemExit) or error.code not in (None, 0):
            yield error
        error = error.__context__


def _is_leaving_a_with_block() -> bool:
    """Whether a `with` statement of this thread is passing an exception to its __exit__()."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_code.co_code[frame.f_lasti] != _WITH_EXCEPT_START:
        frame = frame.f_back
    return frame is not None


class _Writer(AbstractBufferedFile):
    """Readers see the file when it is closed.

    It is discarded if it is dropped instead, or closed during an exception that arose after the
    open. Wrappers for text and compression close their file in the same way after an error as after
    success, so that exception is the only sign of a failure. Such a close raises, unless the
    exception is already on its way out of a `with` block.
    """

    closed: bool
    _upload: Upload | None = None

    def __init__(self, system: FileSystem, path: str, mode: str, autocommit: bool) -> None:
        self._earlier = list(_exceptions())
        self._is_dropped = False
        files = system._files
        old = files.find(path) if mode == "ab" else files.peek(path) if mode == "xb" else None
        if old is not None and (mode == "xb" or old.entry.is_prefix):
            raise os_error(errno.EISDIR if old.entry.is_prefix else errno.EEXIST, path)
        if old is not None and old.entry.state == "lost":
            old = files.need(path)
        version = None if mode == "wb" else 0 if old is None else old.entry.version
        self._upload = Upload(files, path, version)
        self._pid = os.getpid()
        super().__init__(system, path, mode, autocommit=autocommit)
        if old is not None:
            self._attempt(lambda upload, file: sum(map(upload.write, files.chunks(file))), old)
            self.loc = old.entry.size

    def write(self, data: Any) -> int:
        size: int = self._attempt(Upload.write, memoryview(data))
        self.loc += size
        return size

    def flush(self, force: bool = False) -> None:
        """Does nothing, since a part is stored as soon as it is full."""

    def close(self) -> None:
        if self.closed:
            return
        error = next(_exceptions(), None)
        earlier, self._earlier, self.closed = self._earlier, [], True
        if self._is_dropped:
            self._give_up("it was never closed")
        elif error is not None and all(error is not each for each in earlier):
            why = f"it was closed during a {type(error).__name__}"
            if self._give_up(why) and not _is_leaving_a_with_block():
                raise OSError(errno.ECANCELED, f"the file was not written, because {why}: close it "
                              "behind the `except` or `finally` block", self.path)
        elif self.autocommit:
            self.commit()

    def commit(self) -> None:
        upload, self._upload, self.closed = self._upload, None, True
        if upload is not None and self._pid == os.getpid():
            upload.commit()

    def discard(self) -> None:
        upload, self._upload, self.closed = self._upload, None, True
        if upload is not None and self._pid == os.getpid():
            upload.discard()

    def __exit__(self, kind: object, error: BaseException | None, *_: object) -> None:
        if error is not None and error is next(_exceptions(), None):
            self.discard()
        self.close()

    def __del__(self) -> None:
        if self._upload is not None:
            self._is_dropped = True
            self.close()

    def _dealloc_warn(self, _: object) -> None:
        """A text wrapper of the module io calls this before the close of its finalizer."""
        self._is_dropped = True

    def _give_up(self, why: str) -> bool:
        """Returns False if there was nothing to discard."""
        if is_open := self._upload is not None and self._pid == os.getpid():
            _log.warning("%r was not written, because %s", f"objd://{self.path}", why)
        self.discard()
        return is_open

    def _attempt(self, step: Callable[[Upload, Any], Any], argument: object) -> Any:
        if self.closed or self._upload is None:
            raise ValueError("the file is closed, or an earlier write to it has failed")
        try:
            return step(self._upload, argument)
        except BaseException:
            self.discard()
            raise


class _Compressed(io.BufferedIOBase):
    """A compressor that closes its file."""

    def __init__(self, codec: Callable[..., Any], file: _Writer) -> None:
        self._file = file
        self._compressor = codec(file, mode=file.mode[0])

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        self._compressor.write(data)
        return memoryview(data).nbytes

    def tell(self) -> int:
        return int(self._compressor.tell())

    def close(self) -> None:
        try:
            if not self._file.closed:
                self._compressor.close()
        finally:
            self._file.close()
            super().close()

    def __del__(self) -> None:
        self._dealloc_warn(self)
        super().__del__()

    def _dealloc_warn(self, source: object) -> None:
        self._file._dealloc_warn(source)


fsspec.register_implementation(FileSystem.protocol, FileSystem, clobber=True)
