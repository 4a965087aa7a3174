# SPDX-License-Identifier: Apache-2.0
"""The folder that keeps the kernels of both guests, and the lock on an entry of it."""
import contextlib
import fcntl
import os
import pathlib
from collections.abc import Callable, Iterator

Say = Callable[[str], None]


def cache_folder() -> pathlib.Path:
    if "OBJ_RXE_CACHE" in os.environ:
        return pathlib.Path(os.environ["OBJ_RXE_CACHE"])
    home = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    return home / "objd"


@contextlib.contextmanager
def locked(path: pathlib.Path, say: Say) -> Iterator[None]:
    """Admits one process at a time. The lock of a process that dies is released."""
    with path.open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say("waiting for another process that prepares the kernel")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield
