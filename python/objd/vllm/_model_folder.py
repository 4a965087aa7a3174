# SPDX-License-Identifier: Apache-2.0
"""Finds the tensors of a model's folder of safetensors files in the store."""
import json
import math
import re
from collections.abc import Callable, Iterable

from objd._files import File, Files, stale
from objd.torch import _safetensors
from objd.torch._tensor_reads import Shard, Span, Stored

_INDEX = "model.safetensors.index.json"
_LENGTH_BYTES = 8  # a file begins with the length of its header
_HEADER_BYTES_MAX = 100_000_000  # as the format says
_MALFORMED = ValueError, TypeError, KeyError, AttributeError


def describe(files: Files, folder: str) -> tuple[list[File], dict[str, Stored]]:
    """Returns the files that hold the weights, and their tensors in the order of their bytes."""
    def list_versions() -> dict[str, int]:
        return {str(entry.name): entry.version for entry in files.entries(folder + "/")}

    def need(name: str) -> File:
        """No listing has a file that was put by its id."""
        file = files.need(name)
        if listed.get(name, 0) != (file.entry.version if file.entry.name else 0):
            raise stale(name)
        return file

    listed = list_versions()
    while True:
        try:
            return _describe(files, folder, listed, need)
        except (OSError, ValueError):  # a put may have begun since the listing
            before, listed = listed, list_versions()
            if listed == before:
                raise


def _describe(files: Files, folder: str, listed: dict[str, int],
              need: Callable[[str], File]) -> tuple[list[File], dict[str, Stored]]:
    try:
        index = _read_index(files, need(f"{folder}/{_INDEX}"))
    except FileNotFoundError:
        if f"{folder}/{_INDEX}" in listed:
            raise
        index = {}
    versions: list[File] = []
    tensors: dict[str, Stored] = {}
    for file_name in sorted(set(index.values()) or _weights_among(listed, folder)):
        path = f"{folder}/{file_name}"
        try:
            versions.append(need(path))
        except FileNotFoundError:
            raise FileNotFoundError(f"the store has no file {path!r}: check the folder's name, "
                                    "or put it with `objctl put`") from None
        for name, stored in _read_header(files, versions[-1]).items():
            if index.get(name, file_name) != file_name:
                continue
            if tensors.setdefault(name, stored) is not stored:
                raise ValueError(f"{name!r} is in {path!r} and in another file: remove one of "
                                 f"them, or add {_INDEX}")
    if missing := min(index.keys() - tensors.keys(), default=None):
        path = f"{folder}/{index[missing]}"
        raise ValueError(f"{path!r} lacks {missing!r}, although {_INDEX} names it: "
                         "put the folder again")
    return versions, tensors


def _read_index(files: Files, file: File) -> dict[str, str]:
    name, text = file.name, files.read(file, None, None)
    try:
        return {tensor: str(file) for tensor, file in json.loads(text)["weight_map"].items()}
    except _MALFORMED as error:
        raise ValueError(f"{name!r} has no valid weight_map ({error!r}): put it again") from None


def _weights_among(listed: Iterable[str], folder: str) -> set[str]:
    """Includes the files that the numbers in the names of the others promise."""
    paths = (name.removeprefix(folder + "/") for name in listed)
    names = {path for path in paths if path.endswith(".safetensors") and "/" not in path}
    for name in list(names):
        if match := re.fullmatch(r"(.*)-(\d+)-of-(\d{1,6})\.safetensors", name):
            names.update(f"{match[1]}-{number:0{len(match[2])}}-of-{match[3]}.safetensors"
                         for number in range(1, int(match[3]) + 1))
    return names or {"model.safetensors"}


def _read_header(files: Files, file: File) -> dict[str, Stored]:
    start = _LENGTH_BYTES + int.from_bytes(files.read(file, 0, _LENGTH_BYTES), "little")
    text = files.read(file, _LENGTH_BYTES, start) if start <= _HEADER_BYTES_MAX else b""
    tensors = {}
    try:
        header = json.loads(text)
        header.pop("__metadata__", None)
        for name, each in sorted(header.items(), key=lambda item: int(item[1]["data_offsets"][0])):
            dtype, shape = _safetensors.from_header(name, each)
            begin, end = (start + int(offset) for offset in each["data_offsets"])
            if (min(shape, default=0) < 0 or not start <= begin <= end <= file.entry.size
                    or end - begin != math.prod(shape) * dtype.itemsize):
                raise ValueError(f"the bytes of {name!r} do not fit its shape or the file")
            shards = [Shard((), _spans(file, begin, end))] if begin < end else []
            tensors[name] = Stored(shape, dtype, shards)
    except (*_MALFORMED, IndexError) as error:
        raise ValueError(f"{file.name!r} is not a whole safetensors file ({error}): check its "
                         "source, and put it again") from None
    return tensors


def _spans(file: File, begin: int, end: int) -> list[Span]:
    if not (part_size := file.item.part_size):
        return [Span(file.name, begin, end - begin, file.entry.version)]
    spans = []
    while begin < end:
        number, offset = divmod(begin, part_size)
        size = min(end - begin, part_size - offset)
        spans.append(Span(file.item.part(number), offset, size))
        begin += size
    return spans
