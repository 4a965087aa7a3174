# SPDX-License-Identifier: Apache-2.0
"""An installed wheel uses its own libobj, its daemon has mimalloc, and its metadata is whole."""
import importlib.metadata
import json
import pathlib
import re
import subprocess
import sys

import numpy

import objd

array = numpy.arange(1_000_000.0)
with objd.start(memory="1G") as store:
    store.put("weights", array)
    same = store.get("weights")

    objctl = [f"{sys.prefix}/bin/objctl", "--socket", store.socket]
    pid = json.loads(subprocess.check_output([*objctl, "status", "--json"]))["pid"]
    daemon = pathlib.Path(f"/proc/{pid}/exe").resolve()
    assert daemon.is_relative_to(pathlib.Path(sys.prefix).resolve())
    assert subprocess.check_output([*objctl, "get", "name:weights", "-"]) == array.tobytes()
assert (same == array).all() and not same.flags.writeable
assert b"mi_new" in subprocess.check_output(["objdump", "-T", daemon])
assert not re.search(rb"\0/[\w/.-]+\.cc\0", daemon.read_bytes()), "it names the build's folder"

package = pathlib.Path(objd.__file__).resolve().parent
[library] = set(re.findall(r"/.*/libobj\.so.*", pathlib.Path("/proc/self/maps").read_text()))
assert pathlib.Path(library).is_relative_to(package), library
assert (package / "py.typed").exists() and (package / "_core.pyi").exists()

protocols = importlib.metadata.entry_points(group="fsspec.specs")
assert protocols["objd"].value == "objd.fsspec:FileSystem"
metadata = importlib.metadata.metadata("objd")
assert "Apache" in metadata["License"]
assert {"torch", "ray", "fsspec", "zarr", "vllm"} <= set(metadata.get_all("Provides-Extra"))
assert not re.search(r"\]\((?!https:)", metadata["Description"]), "an index breaks relative links"
exec(re.search(r"(?s)```python\n(.*?)```", metadata["Description"])[1])
