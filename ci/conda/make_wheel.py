#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes the wheel from a conda environment that has the package objd.

Usage: make_wheel.py ENVIRONMENT FOLDER

It needs patchelf, strip and pyproject-metadata. The Python package gets the folders bin and lib of
a small installation. It has no rdma-core: only the host's own can load the drivers of its cards.
"""
import base64
import hashlib
import json
import platform
import shutil
import subprocess
import sys
import tempfile
import tomllib
import zipfile
from pathlib import Path
from typing import Any

import pyproject_metadata

HERE = Path(__file__).resolve().parent
MACHINE = platform.machine()
TAG = f"cp311-abi3-manylinux_2_28_{MACHINE}"  # as in recipe.yaml and variants.yaml
GLIBC = ("ld-linux", "libc.", "libdl.", "libm.", "libpthread.", "libresolv.", "librt.", "libutil.")

Record = dict[str, Any]  # what conda knows of an installed package


def patchelf(*arguments: str | Path) -> str:
    return subprocess.check_output(["patchelf", *arguments], text=True)


def search_in(binary: Path, folder: str) -> None:
    # An RPATH, unlike a RUNPATH, goes before LD_LIBRARY_PATH, which on clusters often names an
    # older libstdc++ or another UCX.
    patchelf("--force-rpath", "--set-rpath", folder, binary)


class Wheel:
    """The files of the wheel, below `root`."""

    def __init__(self, environment: Path, root: Path) -> None:
        self.environment = environment
        self.root = root
        self.package = root / "objd"
        records = [json.loads(path.read_text()) for path in environment.glob("conda-meta/*.json")]
        self.owners: dict[Path, Record] = {environment / file: record
                                           for record in records for file in record["files"]}
        self.objd: Record = self.owners[environment / "bin/objd"]
        self.name = f"objd-{self.objd['version']}"
        self.info = root / f"{self.name}.dist-info"
        self.packages = next(environment.glob("lib/python3.*/site-packages"))

    def add_python_package(self) -> None:
        shutil.copytree(self.packages / "objd", self.package,
                        ignore=shutil.ignore_patterns("__pycache__"))
        module = self.package / "_core.abi3.so"
        search_in(module, "$ORIGIN/lib")
        self.add_libraries_of(module)

    def add_plugin(self) -> None:
        file = "lib/libobj-verbs.so"
        plugin = self.copy(self.environment / file, self.package / file)
        search_in(plugin, "$ORIGIN")
        self.add_libraries_of(plugin)

    def add_programs(self) -> None:
        launcher = "#!python\n" + (HERE / "launcher.py").read_text()
        for file in self.objd["files"]:
            if not file.startswith("bin/"):
                continue
            program = self.copy(self.environment / file, self.package / file)
            search_in(program, "$ORIGIN/../lib")
            self.add_libraries_of(program)
            script = self.root / f"{self.name}.data/scripts" / program.name
            self.write(script, launcher)
            script.chmod(0o755)

    def add_libraries_of(self, binary: Path) -> None:
        for name in patchelf("--print-needed", binary).split():
            library = self.package / "lib" / name
            if name.startswith((*GLIBC, "libibverbs.")) or library.exists():
                continue
            source = (self.environment / "lib" / name).resolve()
            if source not in self.owners:
                sys.exit(f"{binary.name} needs {name}, which no package of the recipe brings")
            self.copy(source, library)
            search_in(library, "$ORIGIN")
            self.add_licence(self.owners[source])
            self.add_libraries_of(library)

    def add_licence(self, record: Record) -> None:
        folder = self.info / "licenses" / record["name"]
        self.write(folder / "ORIGIN", "{name} {version} {build}: {license}\n".format_map(record))
        texts = Path(record["extracted_package_dir"]) / "info/licenses"
        if texts.is_dir():
            shutil.copytree(texts, folder, dirs_exist_ok=True)

    def add_metadata(self) -> None:
        source = HERE.parent.parent
        project = tomllib.loads((source / "pyproject.toml").read_text())["project"]
        project |= {"version": self.objd["version"], "dynamic": [], "requires-python": ">= 3.11"}
        metadata = pyproject_metadata.StandardMetadata.from_pyproject({"project": project}, source)
        self.write(self.info / "METADATA", str(metadata.as_rfc822()))
        self.write(self.info / "WHEEL",
                   f"Wheel-Version: 1.0\nGenerator: objd\nRoot-Is-Purelib: false\nTag: {TAG}\n")
        self.copy(self.packages / self.info.name / "entry_points.txt",
                  self.info / "entry_points.txt")

    def pack(self, folder: Path) -> Path:
        wheel = folder / f"{self.name}-{TAG}.whl"
        record = self.info.relative_to(self.root) / "RECORD"
        lines = [f"{record},,"]
        with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
            for path in sorted(each for each in self.root.rglob("*") if each.is_file()):
                name, content = path.relative_to(self.root), path.read_bytes()
                digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=")
                lines.append(f"{name},sha256={digest.decode()},{len(content)}")
                archive.write(path, name)
            archive.writestr(str(record), "\n".join(lines) + "\n")
        return wheel

    def copy(self, source: Path, target: Path) -> Path:
        content = source.read_bytes()
        if bytes(self.environment) in content:
            sys.exit(f"{source} names its environment: create that with --relocate-prefix")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
        if content.startswith(b"\x7fELF"):  # the symbols stay, for stack traces and profiles
            subprocess.run(["strip", "--strip-debug", target], check=True)
        return target

    @staticmethod
    def write(target: Path, text: str) -> None:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(text)


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as root:
        wheel = Wheel(Path(sys.argv[1]).resolve(), Path(root))
        wheel.add_python_package()
        wheel.add_plugin()
        wheel.add_programs()
        wheel.add_metadata()
        print(wheel.pack(Path(sys.argv[2])))


if __name__ == "__main__":
    main()
