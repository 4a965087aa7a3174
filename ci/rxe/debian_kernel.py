# SPDX-License-Identifier: Apache-2.0
"""The distribution's kernel for the QEMU guest: unpacked into the cache, never installed.

apt downloads the package, so the machine's mirrors, proxies and signature checks apply. No step
needs root. The cache entry debian-HASH holds boot/vmlinuz-RELEASE and lib/modules/RELEASE; HASH
names the selection of files. An entry is used without the network until somebody removes it.
"""
import hashlib
import lzma
import os
import pathlib
import platform
import re
import shutil
import subprocess
import tarfile
import time
from typing import NamedTuple

from kernel_cache import Say, cache_folder, locked

# Debian's and Ubuntu's. Their cloud flavours have no rdma_rxe.
METAPACKAGES = "linux-image-amd64", "linux-image-generic"
# Ubuntu has the modules in packages of their own.
PART = re.compile(r"^\s*Depends: (linux-(?:image|binary|modules|modules-extra)-\d\S*)$", re.M)
# The image, and all modules but the drivers of hardware that the guest does not have.
KEPT = re.compile(r"""
    boot/vmlinuz-[^/]+
  | lib/modules/[^/]+/modules\.[^/]+
  | lib/modules/[^/]+/kernel/(?!drivers/|sound/).+
  | lib/modules/[^/]+/kernel/drivers/(block|dax|md|virtio|infiniband/(core|sw|ulp))/.+
  | lib/modules/[^/]+/kernel/drivers/net/((bonding|ipvlan|vxlan|wireguard)/)?[^/]+
""", re.VERBOSE)
NEEDED_BYTES = 300 << 20  # package lists, the package and the unpacked files
# The machine's hooks maintain the machine's own lists and caches, so a private update skips them.
NO_HOOKS = "".join(f"#clear APT::Update::{hook};\n"
                   for hook in ("Pre-Invoke", "Post-Invoke", "Post-Invoke-Success"))
TAIL_LINES = 8


class NoKernel(Exception):
    """The guest cannot have its kernel. The message names the cause and the fix."""


class Kernel(NamedTuple):
    root: pathlib.Path
    release: str

    @property
    def image(self) -> pathlib.Path:
        return self.root / "boot" / f"vmlinuz-{self.release}"

    @property
    def modules(self) -> pathlib.Path:
        """The guest's /lib/modules."""
        return self.root / "lib" / "modules"


def program(name: str) -> str:
    """Finds a program also in sbin, which is not in the PATH of an ordinary user."""
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin")
    if path is None:
        raise NoKernel(f"the QEMU guest needs {name}, which is not installed. "
                       "Run ci/setup --with guest")
    return path


def run(name: str, *arguments: str,
        cwd: pathlib.Path | None = None) -> subprocess.CompletedProcess[str]:
    """Runs a program in the C locale. Both of its outputs are in the result's stdout."""
    return subprocess.run([program(name), *arguments], cwd=cwd, env={**os.environ, "LC_ALL": "C"},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)


def tail(output: str) -> str:
    return "".join(f"\n    {line}" for line in output.splitlines()[-TAIL_LINES:])


def require_amd64() -> None:
    if platform.machine() != "x86_64":
        raise NoKernel("the QEMU guest is an x86_64 machine that runs this one's programs, which "
                       f"are for {platform.machine()}. Use a Debian container for amd64, which "
                       "needs no privileges")


def require_room(folder: pathlib.Path) -> None:
    free = shutil.disk_usage(folder).free
    if free < NEEDED_BYTES:
        raise NoKernel(f"the guest's kernel needs {NEEDED_BYTES >> 20} MiB and {folder} has "
                       f"{free >> 20}. Choose another folder with OBJ_RXE_CACHE")


def parts_of(package: str, options: list[str]) -> set[str]:
    """The packages with a kernel's files that this one needs, directly or through each other."""
    direct = set(PART.findall(run("apt-cache", *options, "depends", package).stdout))
    return direct.union(*(PART.findall(run("apt-cache", *options, "depends", each).stdout)
                          for each in direct))


def download_with(options: list[str], work: pathlib.Path) -> list[pathlib.Path]:
    """Downloads the kernel's packages, by the lists that `options` select."""
    packages = next(filter(None, (parts_of(each, options) for each in METAPACKAGES)), None)
    if packages is None:
        raise NoKernel(f"apt's package lists name no kernel for {' or '.join(METAPACKAGES)}")
    files = []
    for package in sorted(packages):
        done = run("apt-get", *options, "-q", "download", package, cwd=work)
        found = list(work.glob(f"{package}_*.deb"))
        if done.returncode != 0 or len(found) != 1:
            raise NoKernel(f"apt-get could not download {package}" + tail(done.stdout))
        files += found
    return files


def download(work: pathlib.Path, say: Say) -> list[pathlib.Path]:
    """Tries the machine's package lists first, and then fresh ones of its own below `work`."""
    options = ["-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache="]
    try:
        return download_with(options, work)
    except NoKernel:
        say("apt's package lists do not lead to the kernel; fetching a private copy of the lists")
    private = work / "apt"
    (private / "lists" / "partial").mkdir(parents=True)
    (private / "apt.conf").write_text(NO_HOOKS)
    options += ["-c", str(private / "apt.conf"), "-o", f"Dir::State::Lists={private / 'lists'}",
                "-o", f"Dir::Cache={private}"]
    # An unrelated archive may be down, so only the download decides.
    update = run("apt-get", *options, "-q", "update")
    try:
        return download_with(options, private)
    except NoKernel as problem:
        raise NoKernel(f"{problem}\n  apt-get update said:{tail(update.stdout)}\n"
                       "  Check the network and apt's proxy settings, and that apt's sources "
                       "include the distribution's main archive") from problem


def extract(archive: tarfile.TarFile, root: pathlib.Path) -> None:
    for member in archive:
        name = os.path.normpath(member.name).removeprefix("usr/")
        content = archive.extractfile(member) if member.isfile() and KEPT.fullmatch(name) else None
        if content is not None:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            with (root / name).open("wb") as file:
                shutil.copyfileobj(content, file)


def unpack(package: pathlib.Path, root: pathlib.Path) -> None:
    """Extracts the files that KEPT matches. The package's scripts do not run."""
    problem = ""
    with subprocess.Popen([program("dpkg-deb"), "--fsys-tarfile", package],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as reader:
        try:
            with tarfile.open(fileobj=reader.stdout, mode="r|", bufsize=1 << 16) as archive:
                extract(archive, root)
        except tarfile.TarError as error:
            problem = str(error)
        complaint = reader.communicate()[1].decode(errors="replace")
    if problem or reader.returncode != 0:
        raise NoKernel(f"{package.name} could not be unpacked. Run the command again to download "
                       "it again" + tail(complaint or problem))


def kernel_in(root: pathlib.Path) -> Kernel | None:
    """The kernel below `root`, if its image and the soft-RoCE module are there."""
    for image in root.glob("boot/vmlinuz-*"):
        kernel = Kernel(root, image.name.removeprefix("vmlinuz-"))
        if any((kernel.modules / kernel.release).glob("kernel/drivers/*/sw/rxe/rdma_rxe.ko*")):
            return kernel
    return None


def fetch(entry: pathlib.Path, say: Say) -> Kernel:
    """Makes the cache entry, whole or not at all. The caller holds the lock."""
    require_amd64()
    for name in ("apt-cache", "apt-get", "dpkg-deb", "depmod"):
        program(name)
    work = entry.with_name(entry.name + ".unpacking")
    shutil.rmtree(work, ignore_errors=True)  # left by a process that was killed
    require_room(entry.parent)
    work.mkdir()
    say("downloading a kernel for the guest, once (about 100 MB); nothing is installed")
    started = time.monotonic()
    try:
        for package in download(work, say):
            unpack(package, work / "root")
        kernel = kernel_in(work / "root")
        if kernel is None:
            raise NoKernel(f"{package.name} lacks the kernel image or rdma_rxe.ko. Check that "
                           "`apt-cache policy` prefers the distribution's own archive")
        indexed = run("depmod", "--basedir", str(kernel.root), kernel.release)
        if indexed.returncode != 0:
            raise NoKernel(f"depmod could not index the modules of {package.name}"
                           + tail(indexed.stdout))
        shutil.rmtree(entry, ignore_errors=True)  # an entry that has lost files
        kernel.root.rename(entry)
    finally:
        shutil.rmtree(work, ignore_errors=True)
    say(f"unpacked Linux {kernel.release} into {entry} in {time.monotonic() - started:.0f} s")
    return Kernel(entry, kernel.release)


def find_or_fetch(say: Say) -> Kernel:
    """The cached kernel, which is downloaded first if necessary. Raises NoKernel."""
    key = hashlib.sha256(f"{METAPACKAGES}\0{KEPT.pattern}".encode()).hexdigest()[:16]
    entry = cache_folder().absolute() / f"debian-{key}"
    try:
        kernel = kernel_in(entry)
        if kernel is not None:
            return kernel
        entry.parent.mkdir(parents=True, exist_ok=True)
        with locked(entry.with_name(entry.name + ".lock"), say):
            return kernel_in(entry) or fetch(entry, say)
    except OSError as error:
        raise NoKernel(f"the guest's kernel cannot be kept in {entry.parent}: {error}. "
                       "Choose another folder with OBJ_RXE_CACHE") from error


def module_files(kernel: Kernel, module: str) -> list[pathlib.Path]:
    """The files of a module and its dependencies in load order; none for a built-in module."""
    # The machine's own modprobe.d may blacklist or replace modules, so it is not read.
    done = run("modprobe", "--config", os.devnull, "--dirname", str(kernel.root),
               "--set-version", kernel.release, "--show-depends", module)
    if done.returncode != 0:
        raise NoKernel(f"the guest's kernel has no module {module}. Remove {kernel.root} to "
                       "download the kernel again" + tail(done.stdout))
    return [pathlib.Path(path) for path in re.findall(r"(?m)^insmod (.+\.ko\S*)", done.stdout)]


def module_bytes(path: pathlib.Path) -> bytes:
    """The module without its compression, which the ramdisk's insmod may not know."""
    if path.suffix == ".zst":
        return subprocess.check_output([program("zstd"), "--decompress", "--stdout", path])
    return lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
