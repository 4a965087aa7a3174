# SPDX-License-Identifier: Apache-2.0
"""A model's folder goes in on one node, which is then restarted, and comes out equal on another.

Usage: model_folder.py FOLDER TRANSPORT
"""
import filecmp
import json
import os
import pathlib
import subprocess
import sys
import tempfile

import objd

MODEL, TRANSPORT = pathlib.Path(sys.argv[1]), sys.argv[2]
NODE = {"memory": "512M", "listen": "127.0.0.1:0", "same_host": "off", "transport": TRANSPORT}


def objctl(store, *arguments):
    return subprocess.check_output([f"{sys.prefix}/bin/objctl", "--socket", store.socket,
                                    *arguments], timeout=300)


def cluster(store):
    return json.loads(objctl(store, "status", "--json"))["cluster"]


def files(folder):
    return sorted(path.relative_to(folder) for path in folder.rglob("*") if path.is_file())


assert os.getuid() != 0 and (MODEL / "model.safetensors").stat().st_size > 100e6
with objd.start(**NODE) as one, tempfile.TemporaryDirectory() as scratch:
    objctl(one, "put", MODEL, "--name", "models/smol")
    objctl(one, "restart")
    with objd.start(**NODE, directory=cluster(one)["directory"]) as two:
        copy = pathlib.Path(scratch, "copy")
        objctl(two, "--timeout", "120000", "get", "name:models/smol/", copy)
        traffic = cluster(two)["traffic"]
    assert files(copy) == files(MODEL)
    assert all(filecmp.cmp(MODEL / name, copy / name, shallow=False) for name in files(MODEL))
assert {name for name, each in traffic.items() if each["received_bytes"]} == {TRANSPORT}, traffic
