# SPDX-License-Identifier: Apache-2.0
"""Where an export goes: a local path or a URL of fsspec. A file appears there when it is whole."""
import contextlib
import copy
import errno
import os
import posixpath
import re
import uuid
from collections.abc import Iterator
from typing import Any

import fsspec
from fsspec.archive import AbstractArchiveFileSystem
from fsspec.implementations.cached import CachingFileSystem
from fsspec.implementations.local import LocalFileSystem

from objd._files import PART_BYTES, os_error
from objd.fsspec import FileSystem

# These show an upload only at its commit. fsspec does not promise that, so others get a rename.
_COMMITTING = {FileSystem.protocol, "s3"}
_PARTS_MAX = 9000  # S3 allows 10,000 in a file


def _is_url(path: str) -> bool:
    if (start := re.match(r"([\w+.-]+)(://|::|:/)", path)) is None:
        return False
    is_known = start[1] in {*fsspec.available_protocols(), *fsspec.registry}
    if start[2] == ":/" and is_known and start[1] != "file":
        raise ValueError(f"a URL begins with {start[1]}://, which pathlib shortens: pass a str, "
                         "or begin a local path with ./")
    return is_known or "://" in path


def _resolve(url: str, options: dict[str, Any]) -> Any:
    """The messages name only the protocol, since a URL may hold a password."""
    for protocol in re.findall(r"(?:^|::)([\w+.-]+)(?=://|::)", url):
        try:
            kind = fsspec.get_filesystem_class(protocol)
        except ValueError:
            raise ValueError(f"fsspec knows no protocol {protocol!r}: correct the URL, or install "
                             "the package that adds it") from None
        except ImportError as error:
            raise ImportError(f"an export to {protocol}:// lacks a package: {error}") from error
        if issubclass(kind, AbstractArchiveFileSystem):
            raise ValueError(f"a failed write to {protocol}:// would damage the archive: export to "
                             "a folder, and pack that")
    return fsspec.core.url_to_fs(url, **options)


class Destination:
    """A file system, and the `path` in it that the caller has named."""

    def __init__(self, where: str | os.PathLike[str], options: dict[str, Any] | None) -> None:
        if not (path := os.fspath(where)):
            raise os_error(errno.ENOENT, path)
        self.is_url = _is_url(path)
        if self.is_url:
            self._system, path = _resolve(path, options or {})
        elif options:
            raise ValueError(f"{path!r} is a local path: pass a URL, or no storage_options")
        else:
            self._system = LocalFileSystem()
            path = path if os.path.isabs(path) else os.path.join(os.getcwd(), path)
        self.path = path
        # A cache would keep a copy of the export on this disk, and upload half a file at an error.
        self._caches = []
        while isinstance(self._system, CachingFileSystem):
            self._caches.append(self._system)
            self._system = self._system.fs
        if isinstance(self._system, FileSystem):  # an export is a checkpoint under any name
            self._system = copy.copy(self._system)  # a cache shares its own
            self._system._files = self._system._files.for_checkpoint()
        names = self._system.protocol
        self._protocol = names if isinstance(names, str) else names[0]

    def exists(self, path: str) -> bool:
        """fsspec's exists() takes any error for a missing file."""
        self._system.invalidate_cache(posixpath.dirname(path))
        with contextlib.suppress(FileNotFoundError):
            return bool(self._system.info(path))
        return False

    def make_folder(self, path: str) -> None:
        if self._protocol not in _COMMITTING:  # they need none, and s3fs would create a bucket
            self._system.makedirs(path, exist_ok=True)

    def clean_up(self, path: str) -> None:
        """Removes a file if it can. An error here would hide the cause of the failure."""
        with contextlib.suppress(Exception):
            self._system.rm_file(path)

    @contextlib.contextmanager
    def create(self, path: str, size_bytes: int = 0) -> Iterator[Any]:
        """Yields a file of about that size. It replaces `path` if the block raises nothing."""
        if path.endswith("/") or self._system.isdir(path):
            raise os_error(errno.EISDIR, path)
        try:
            with (self._committed(path, size_bytes) if self._protocol in _COMMITTING
                  else self._renamed(path)) as file:
                yield file
        except NotImplementedError as error:
            raise ValueError(f"{self._protocol}:// cannot write and rename files: export to "
                             "another file system") from error
        for cache in self._caches:
            with contextlib.suppress(FileNotFoundError):
                cache.pop_from_cache(path)  # simplecache ignores this call
                os.remove(os.path.join(cache.storage[-1], cache.hash_name(path)))

    @contextlib.contextmanager
    def _committed(self, path: str, size_bytes: int) -> Iterator[Any]:
        # open() would add the file to a transaction that all users of the file system share.
        file = self._system._open(path, "wb", autocommit=False,
                                  block_size=max(PART_BYTES, size_bytes // _PARTS_MAX))
        try:
            yield file
            file.close()
            file.commit()
        except BaseException:
            file.closed = True  # or its finalizer would upload the rest
            with contextlib.suppress(Exception):
                file.discard()
            raise

    @contextlib.contextmanager
    def _renamed(self, path: str) -> Iterator[Any]:
        system, unfinished = self._system, f"{path}.{uuid.uuid4().hex}.tmp"
        is_local = type(system) is LocalFileSystem
        try:
            with system.open(unfinished, "wb") as file:
                yield file
                if is_local:
                    file.flush()
                    os.fsync(file.fileno())
            if is_local:
                os.replace(unfinished, path)
            elif type(system).mv is fsspec.AbstractFileSystem.mv:
                system.cp_file(unfinished, path)  # that mv() copies too, but expands wildcards
            else:
                system.mv(unfinished, path)
        finally:
            self.clean_up(unfinished)
