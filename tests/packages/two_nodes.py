# SPDX-License-Identifier: Apache-2.0
"""An installed objd moves an object between two nodes over TCP, and its programs run.

Like the other scripts of this folder, it is run by the Python that the package is installed for.
"""
import json
import os
import pathlib
import subprocess
import sys
import tempfile

import objd

BIN = pathlib.Path(sys.prefix) / "bin"


def objctl(store, *arguments):
    return subprocess.check_output([BIN / "objctl", "--socket", store.socket, *arguments])


def status_of(store):
    return json.loads(objctl(store, "status", "--json"))


value = os.urandom(8 << 20)
with tempfile.NamedTemporaryFile("w") as secret:
    print(os.urandom(32).hex(), file=secret, flush=True)
    node = {"memory": "64M", "listen": "127.0.0.1:0", "secret_file": secret.name,
            "same_host": "off"}
    with (objd.start(**node, directory_listen="127.0.0.1:0") as one,
          objd.start(**node, directory=status_of(one)["cluster"]["directory"]) as two):
        one.put("there", value)
        assert two.get("there", timeout=60) == value
        status = status_of(two)
        assert status["cluster"]["pulled_bytes"] >= len(value), status["cluster"]
        program = pathlib.Path(f"/proc/{status['pid']}/exe").resolve()
        assert program.is_relative_to(pathlib.Path(sys.prefix).resolve()), program

        two.put("back", value[::-1])
        assert objctl(one, "get", "name:back", "-") == value[::-1]

subprocess.run([BIN / "objrun", "--memory", "32M", sys.executable, "-c",
                "import objd; objd.connect().put('a', 1)"], check=True)
