# SPDX-License-Identifier: Apache-2.0
"""The installed Python package and objctl read directly over verbs. It runs on the mock cards."""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import objd

PREFIX = pathlib.Path(sys.prefix).resolve()
VALUE = os.urandom(1 << 20)
NODE = {"memory": "32M", "objects_max": 1000, "listen": "127.0.0.1:0", "transport": "verbs"}


def objctl(store, *arguments, **options):
    return subprocess.check_output([PREFIX / "bin/objctl", "--socket", store.socket, *arguments],
                                   **options)


def cluster(store):
    return json.loads(objctl(store, "status", "--json"))["cluster"]


def repeat_until_direct(store, read, expected):
    before, deadline = cluster(store)["direct"]["verbs_bytes"], time.monotonic() + 60
    while (direct := cluster(store)["direct"])["verbs_bytes"] == before:
        assert time.monotonic() < deadline, direct
        assert read() == expected


def mapped(name):
    return set(re.findall(rf"/.*/{name}.*", pathlib.Path("/proc/self/maps").read_text()))


with (objd.start(**NODE) as holder,
      objd.start(**NODE, directory=cluster(holder)["directory"]) as reader):
    holder.put("there", VALUE)
    assert not mapped("libobj-verbs") and not mapped("libibverbs")
    repeat_until_direct(reader, lambda: [reader.read("there", 60) for _ in range(20)], [VALUE] * 20)
    [plugin] = mapped("libobj-verbs")
    assert pathlib.Path(plugin).is_relative_to(PREFIX), plugin
    # Only the host's libibverbs has the drivers of its cards.
    [library] = mapped("libibverbs")
    assert "site-packages" not in library, library

    # objctl reads a long list in calls of 64 MiB, of which the first only set up the queue pair.
    with tempfile.TemporaryDirectory() as folder:
        lines = "".join(f"name:there 0:1M {name}\n" for name in range(320)).encode()
        repeat_until_direct(
            reader, lambda: objctl(reader, "read-ranges", "-", input=lines, cwd=folder), b"")
