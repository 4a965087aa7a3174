# SPDX-License-Identifier: Apache-2.0
"""Writes files.tar.xz beside itself, with the programs and the package of 0232a193.

See README.md.
"""
import os
import pathlib
import subprocess
import tempfile
import time

import objd
from objd._files import Files, State

ARCHIVE = pathlib.Path(__file__).resolve().with_name("files.tar.xz")
SETTINGS = ("--config /dev/null --object-store-memory 16M --objects-max 1024 --huge-pages off "
            "--local-fs-capacity-threshold 1 --spill-capacity 32M").split()
FLAGS = {"1": "--node-id 1 --pool off --listen 127.0.0.1:7481",
         "2": "--node-id 2 --pool off --listen 127.0.0.1:0 --directory 127.0.0.1:7482",
         "alone": "", "crashed": ""}


def objctl(node, *words):
    subprocess.run(["objctl", "--socket", f"{node}/objd.sock", "--timeout", "30000", *words],
                   check=True)


def start(node):
    top = pathlib.Path(node).resolve()
    (top / "a").mkdir(parents=True, exist_ok=True)
    daemon = subprocess.Popen(["objd", *SETTINGS, *FLAGS[node].split(), "--socket",
                               top / "objd.sock", "--spill-directory", top / "a"])
    objctl(node, "status", "--wait")
    return daemon


def stop(daemon):
    daemon.terminate()
    daemon.wait()


def files_of(node):
    return Files(objd.connect(f"{node}/objd.sock"), durable=True, part_size=100)


def crash(node, daemon):
    """One file of the folder survives."""
    files = files_of(node)
    files.store.put("crashed/stored", b"stored")
    objctl(node, "spill", "name:crashed/stored")
    files.store.put("crashed/gone", b"gone")
    time.sleep(1)
    daemon.kill()
    daemon.wait()
    return start(node)


def fill(node):
    """A file in parts repeats its first name."""
    objctl(node, "put", "whole", "--durable")
    files = files_of(node)
    for name in "plain", "old", "leaving", "removed":
        files.write(f"parts/{name}", name.encode() * 100)
    files.move("parts/old", "parts/renamed")
    # A rename, a removal and a put of a folder that were killed.
    leaving = files.need("parts/leaving")
    files._mark(leaving, State.LEAVING)
    files.publish("parts/arrived", leaving.manifest(), leaving.scope)
    files._mark(files.need("parts/removed"), State.REMOVED)
    files.write("unfinished/a", b"a")
    hashes = sorted(bytes(objd.Id.from_name(f"unfinished/{path}"))[:8] for path in ("", "a", "b"))
    files.write("unfinished/.objd-put-0123456789abcdef/", b"".join(hashes))


def main():
    pathlib.Path("whole/empty").mkdir(parents=True)
    for name, mode in ("plain", 0o644), ("script", 0o755):
        pathlib.Path("whole", name).write_text(name)
        os.chmod(f"whole/{name}", mode)
    first = crash("1", start("1"))
    second, alone = start("2"), start("alone")
    fill("2")
    fill("alone")
    time.sleep(2)
    for daemon in second, first, alone, crash("crashed", start("crashed")):
        stop(daemon)
    subprocess.run(["tar", "--create", "--xz", "--sparse", "--owner=0", "--group=0",
                    "--numeric-owner", "--file", ARCHIVE, *FLAGS], check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        main()
