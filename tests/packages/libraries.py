# SPDX-License-Identifier: Apache-2.0
"""The wheel takes only glibc and rdma-core from a host, and only the last from LD_LIBRARY_PATH."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

import objd

BIN = pathlib.Path(sys.prefix) / "bin"
PACKAGE = pathlib.Path(objd.__file__).resolve().parent
GLIBC = r"ld-|lib(c|dl|m|nss_\w+|pthread|resolv|rt|util)[.-]"
RDMA_CORE = r"libibverbs|librdmacm|libnl-|lib\w+-rdmav\d|libmlx|libefa|libmana"


def libraries(pid):
    maps = pathlib.Path(f"/proc/{pid}/maps").read_text()
    return {pathlib.Path(path) for path in re.findall(r"/.*\.so\b.*", maps)}


# A second libstdc++ in this process could clash with that of another module.
ours = {path.name for path in libraries("self") if path.is_relative_to(PACKAGE)}
assert ours == {"_core.abi3.so", "libobj.so.0"}, ours

with tempfile.TemporaryDirectory() as decoys, tempfile.NamedTemporaryFile("w") as secret:
    print(os.urandom(32).hex(), file=secret, flush=True)
    for name in ["libstdc++.so.6", "libucp.so.0", "libucs.so.0", "libssl.so.3"]:
        pathlib.Path(decoys, name).write_text("no library")
    sites_verbs = {pathlib.Path(shutil.copy(path, decoys))
                   for path in pathlib.Path("/usr/lib").glob("x86_64-linux-gnu/libibverbs.so.1")}
    os.environ["LD_LIBRARY_PATH"] = decoys
    with objd.start(memory="32M", listen="127.0.0.1:0", directory_listen="127.0.0.1:0",
                    secret_file=secret.name) as store:
        del os.environ["LD_LIBRARY_PATH"]
        status = subprocess.check_output([BIN / "objctl", "--socket", store.socket, "status",
                                          "--json"])
        loaded = libraries(json.loads(status)["pid"])

foreign = {path.name for path in loaded if not path.is_relative_to(PACKAGE)}
assert all(re.match(f"{GLIBC}|{RDMA_CORE}", name) for name in foreign), foreign
assert {path for path in loaded if path.name.startswith("libibverbs")} == sites_verbs, loaded

for name in ["objd", "objdir", "objctl", "objrun", "objbench"]:
    assert objd.__version__ in subprocess.check_output([BIN / name, "--version"], text=True)

# What Python ignores must not reach a program through objrun's script.
job = subprocess.check_output([BIN / "objrun", "--memory", "32M", "/bin/sh", "-c",
                               'while read -r line; do echo "$line"; done < /proc/$$/status'])
ignored = int(re.search(rb"SigIgn:\s*(\w+)", job)[1], 16)
assert not ignored & (1 << signal.SIGPIPE - 1 | 1 << signal.SIGXFSZ - 1)
