# SPDX-License-Identifier: Apache-2.0
"""Names a model by the content of its files, for engines whose own keys have only its path."""
import contextlib
import fnmatch
import glob
import hashlib
import itertools
import json
import os
import re
import zipfile
from collections.abc import Iterator
from typing import BinaryIO

# The weights, and the settings and code that say how to compute with them.
_PATTERNS = ("*.safetensors", "*.bin", "*.pt", "*.pth", "*.gguf", "*config.json", "params.json",
             "*.index.json", "*.py")
_SKIPPED_FOLDERS = ".", "checkpoint-"  # a download's notes, and a trainer's other steps
_FILES_OF_ALL_MODELS = "config.json", "adapter_config.json", "params.json"  # each has one
_PIECE_BYTES = 4096
# Each rank reads the files at its start, perhaps over a network. These keep that to seconds.
_WHOLE_BYTES_MAX = 256 << 20
_SPREAD_PIECES = 16384
_SMALL_FILE_BYTES = 1 << 20
_HEADER_BYTES_MAX = 100_000_000  # as the format safetensors says


class ModelFiles:
    """The files of a folder, a single file, or a model of Hugging Face's hub, as they are now.

    Two objects are equal if no file has changed between them. Raises OSError if one is unreadable.
    """

    def __init__(self, path: str, revision: str | None = None, cache: str | None = None) -> None:
        self._path = path
        self._commit = None if os.path.exists(path) else _commit_of(path, revision, cache)
        self._files = {name: os.stat(name) for name in sorted(_list(path))}

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ModelFiles) and self._stamp() == other._stamp()

    def changed_at(self) -> float:
        """Returns the time of the last change to a file, or to a link that leads to it."""
        links = (os.lstat(name) for name in (self._path, *self._files) if os.path.islink(name))
        return max((each.st_ctime for each in (*self._files.values(), *links)), default=0.0)

    def digest(self) -> str | None:
        """Is the same for equal content on any host, and None if this host has no such model.

        Of a large model it takes both ends of each tensor, and pieces that are spread over all.
        """
        if not self._files:
            return self._commit
        total = sum(each.st_size for each in self._files.values())
        digest = hashlib.sha256()
        for name, status in self._files.items():
            size = status.st_size
            digest.update(json.dumps([os.path.relpath(name, self._path), size]).encode())
            with open(name, "rb", buffering=0) as file:
                if total <= _WHOLE_BYTES_MAX or size <= _SMALL_FILE_BYTES:
                    pieces = iter(lambda: file.read(_SMALL_FILE_BYTES), b"")
                else:
                    pieces = _sample(file, size, total // _SPREAD_PIECES)
                for piece in pieces:
                    digest.update(piece)
        return digest.hexdigest()[:32]

    def _stamp(self) -> object:
        return self._commit, [(name, each.st_ino, each.st_size, each.st_mtime_ns)
                              for name, each in self._files.items()]


def _list(path: str) -> Iterator[str]:
    if os.path.isfile(path):  # it may be the first of several parts
        yield from glob.glob(re.sub(r"-\d+(-of-\d+\.\w+)\Z", r"-*\1", glob.escape(path)))
    seen = set()
    for folder, folders, names in os.walk(path, followlinks=True):
        seen.add(os.path.realpath(folder))
        folders[:] = [each for each in sorted(folders) if not each.startswith(_SKIPPED_FOLDERS)
                      and os.path.realpath(os.path.join(folder, each)) not in seen]
        for name in {each for pattern in _PATTERNS for each in fnmatch.filter(names, pattern)}:
            if os.path.isfile(file := os.path.join(folder, name)):
                yield file


def _commit_of(name: str, revision: str | None, cache: str | None) -> str | None:
    """Looks only at this host's cache, whose folders have the names of their commits."""
    with contextlib.suppress(ImportError, ValueError):  # the latter for a name that is a path
        from huggingface_hub import try_to_load_from_cache

        for folder, file in itertools.product((cache, None), _FILES_OF_ALL_MODELS):
            found = try_to_load_from_cache(name, file, cache_dir=folder, revision=revision)
            if isinstance(found, str):
                return os.path.basename(os.path.dirname(found))
    return None


def _sample(file: BinaryIO, size: int, stride: int) -> Iterator[bytes]:
    table, borders = _contents(file)
    yield table
    starts = set(range(0, size, stride))
    for border in {*borders, size}:
        starts.add(max(border - _PIECE_BYTES // 2, 0))
    for start in sorted(starts):
        yield os.pread(file.fileno(), _PIECE_BYTES, min(start, size))


def _contents(file: BinaryIO) -> tuple[bytes, list[int]]:
    """Returns the file's table of tensors and their offsets, if its format is a known one."""
    start = file.read(9)
    with contextlib.suppress(ValueError, TypeError, LookupError, zipfile.BadZipFile):
        if start.startswith(b"PK\3\4"):  # torch.save() also stores a checksum of each tensor
            members = zipfile.ZipFile(file).infolist()
            return (repr([each.CRC for each in members]).encode(),
                    [each.header_offset for each in members])
        length = int.from_bytes(start[:8], "little")
        if start[8:] == b"{" and length <= _HEADER_BYTES_MAX:
            header = os.pread(file.fileno(), length, 8)
            return header, [8 + length + int(each["data_offsets"][0])
                            for name, each in json.loads(header).items() if name != "__metadata__"]
    return b"", []
