# SPDX-License-Identifier: Apache-2.0
"""The mock cards for Python: mock_cards.h names their counters and conditions."""
import contextlib
import ctypes
import functools
import os
import pathlib
import subprocess
import sys
import tempfile

SOURCES = pathlib.Path(__file__).resolve().parent
NETWORK_BYTES = 128 << 20  # room for struct network
ALL = 0  # in place of a process id


def are_in_use():
    return "OBJ_CARDS_FOLDER" in os.environ


@functools.cache
def _library():
    library = ctypes.CDLL(os.environ["OBJ_CARDS_LIBRARY"])
    library.mock_cards_count.restype = library.mock_cards_bytes.restype = ctypes.c_int64
    return library


def count(name, pid=None):
    """Of this process by default."""
    return _library().mock_cards_count(os.getpid() if pid is None else pid, name.encode())


def bytes_of(card, pid=None):
    return _library().mock_cards_bytes(os.getpid() if pid is None else pid, card)


def set_conditions(pid=ALL, **conditions):
    for name, value in conditions.items():
        _library().mock_cards_set(pid, name.encode(), ctypes.c_int64(value))


def _make_card(folder, description):
    gbit, _, numa_node = description.partition("@")
    for part in "ports/1", "device", "present":
        (folder / part).mkdir(parents=True)
    (folder / "ports/1/rate").write_text(f"{int(gbit)} Gb/sec\n")
    (folder / "device/numa_node").write_text(f"{numa_node or -1}\n")


def _prepend(variable, value):
    os.environ[variable] = ":".join(filter(None, [value, os.environ.get(variable)]))


@contextlib.contextmanager
def installed(cards):
    """Gives cards to the programs that this process starts. Exits if one has misused them."""
    with tempfile.TemporaryDirectory(prefix="cards-", ignore_cleanup_errors=True) as name:
        folder = pathlib.Path(name)
        for index, description in enumerate(cards):
            _make_card(folder / f"mock{index}", description)
        with (folder / "network").open("wb") as network:
            network.truncate(NETWORK_BYTES)
        (folder / "misuses").touch()
        # LD_PRELOAD cannot name a path with a space, which that of a build may have.
        library = folder / "libmock_cards.so"
        if "OBJ_CARDS_LIBRARY" in os.environ:
            library.symlink_to(pathlib.Path(os.environ["OBJ_CARDS_LIBRARY"]).resolve(strict=True))
        else:
            subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-I", SOURCES.parents[1],
                            "-o", library, *SOURCES.glob("*.c")], check=True)
        os.environ.update(OBJ_CARDS_FOLDER=name, OBJ_CARDS_LIBRARY=str(library))
        _prepend("LD_PRELOAD", str(library))
        _prepend("PYTHONPATH", str(SOURCES))
        _prepend("ASAN_OPTIONS", "verify_asan_link_order=0")
        yield
        if misuses := (folder / "misuses").read_text():
            sys.exit(f"The mock cards were misused:\n{misuses}")
