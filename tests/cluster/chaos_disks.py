# SPDX-License-Identifier: Apache-2.0
"""Real file systems on the drives of chaos_drive.py, and a site whose hosts each have one."""
import contextlib
import errno
import fcntl
import mmap
import os
import shutil
import signal
import subprocess
import time

import chaos_drive
from chaos_drive import Mode
from chaos_site import Site
from support import TRANSPORT, wait_until

DEBIANS_PYTHON = "/usr/bin/python3"  # which has fusepy
# XFS takes no small drive, and ext3 can only be filled by writing.
DRIVE_BYTES = {"ext4": 512 << 20, "ext3": 192 << 20, "xfs": 512 << 20}
# The options of mkfs and of mount. ext3 cannot preallocate, like NFS before 4.2.
EXT = (["-b", "4096", "-m", "0", "-N", "1024", "-J", "size=4",
        "-E", "lazy_itable_init=0,nodiscard"], "errors=remount-ro")
FILE_SYSTEMS = {"ext4": EXT, "ext3": EXT, "xfs": (["-K"], "defaults")}
BLKFLSBUF = 0x1261  # drops what the kernel has cached of a block device


def why_no_disks(kind):
    """Returns what this machine lacks, or an empty string."""
    if os.geteuid() != 0:
        return "needs root, to mount file systems"
    for device in "/dev/fuse", "/dev/loop-control":
        try:
            os.close(os.open(device, os.O_RDWR))
        except OSError as error:
            return f"needs {device}: {error.strerror}"
    has_fusepy = shutil.which(DEBIANS_PYTHON) and subprocess.run(
        [DEBIANS_PYTHON, "-c", "import fusepy"], check=False, capture_output=True).returncode == 0
    if not has_fusepy or not shutil.which(f"mkfs.{kind}"):
        return "needs fusepy and mkfs: `ci/setup --with chaos` installs them"
    return ""


def output_of(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


class Disk(contextlib.ExitStack):
    """A file system at `folder`. REQUIRES: the test has a mount namespace of its own.

    The kernel removes the drive, the loop device and the mounts also if the test is killed.
    """

    def __init__(self, folder, kind):
        super().__init__()
        self.folder, self.kind = folder, kind
        self.filler, self.losses = folder / "filler", folder.with_suffix(".losses")
        self.image = folder.with_suffix(".bay") / chaos_drive.NAME
        self.switch = self.drive = self.device = self.held = None

    def start_drive(self, seed):
        """The drive gets a mount namespace without disks. If it were the last user of one, its end
        would wait for an answer of its own. REQUIRES: no Disk is mounted."""
        switch = self.folder.with_suffix(".switch")
        switch.write_bytes(bytes([Mode.WORKS]))
        with open(switch, "r+b") as file:
            self.switch = mmap.mmap(file.fileno(), 1)
        self.image.parent.mkdir()
        with open(self.losses, "wb") as losses:
            self.drive = self.enter_context(subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", DEBIANS_PYTHON,
                 chaos_drive.__file__, self.image.parent, switch, str(DRIVE_BYTES[self.kind]),
                 seed], stdout=losses))
        self.callback(self.drive.kill)

    def format(self):
        pid = self.drive.pid
        wait_until(lambda: os.path.exists(f"/proc/{pid}/root{self.image}"), what="the drive")
        self.device = output_of("nsenter", "--mount", "--target", str(pid),
                                "losetup", "--find", "--show", self.image)
        self.held = os.open(self.device, os.O_RDONLY)
        self.callback(os.close, self.held)
        output_of("losetup", "--detach", self.device)  # takes effect when its last user is gone
        output_of(f"mkfs.{self.kind}", "-q", *FILE_SYSTEMS[self.kind][0], self.device)
        self.folder.mkdir()
        self.mount()
        self.callback(self.power_off)

    @property
    def mode(self):
        return Mode(self.switch[0])

    def become(self, mode):
        self.switch[0] = mode

    def mount(self):
        output_of("mount", "-o", FILE_SYSTEMS[self.kind][1], self.device, self.folder)

    def is_unused(self):
        """The kernel closes the files of a killed daemon's io_uring a moment after its end."""
        subprocess.run(["umount", self.folder], check=False, capture_output=True)
        try:
            os.close(os.open(self.device, os.O_RDONLY | os.O_EXCL))
        except OSError as error:
            assert error.errno == errno.EBUSY, error
            return False
        return True

    def power_off(self):
        """REQUIRES: the disk's users have been killed."""
        self.become(Mode.OFF)
        wait_until(self.is_unused, what=f"the end of the file system {self.folder}")
        fcntl.ioctl(self.held, BLKFLSBUF)
        with contextlib.suppress(OSError):
            os.pread(self.held, 1, 0)  # the drive sees its mode only at a request

    def power_on(self):
        self.become(Mode.WORKS)
        self.mount()

    def fill(self):
        """Another user takes all free space."""
        with contextlib.suppress(OSError), open(self.filler, "ab", buffering=0) as file:
            for size in 1 << 20, 4096:
                with contextlib.suppress(OSError):
                    while True:
                        self.grow(file, size)

    def grow(self, file, size):
        if self.kind == "ext3":
            file.write(bytes(size))
        else:
            os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)

    def mend(self):
        """Ends the fault. False: the file system has shut itself down, or the drive is off."""
        if self.mode == Mode.OFF:
            return False
        self.become(Mode.WORKS)
        try:
            with open(self.filler, "wb") as file:
                os.fsync(file.fileno())
        except OSError:
            return False
        return True

    def lost_sectors(self):
        return sum(map(int, self.losses.read_text().split()))


class DiskSite(Site):
    """Each host keeps its storage and its journal on a Disk. The nodes are small, so they spill."""

    def __init__(self, nodes, directories, has_etcd, kind, seed):
        super().__init__(nodes, directories, has_etcd, has_storage=True)
        self.disks = [Disk(self.folder / f"disk{host}", kind) for host in self.hosts]
        self.seed = seed
        self.cuts = []  # (time, node)

    def disconnects(self):
        """A node works on for a moment after its power cut has begun, and logs nothing of it."""
        return [*super().disconnects(), *self.cuts]

    def open(self):
        # Each daemon has a copy of the test's mounts, to which an unmount must spread.
        output_of("mount", "--bind", "--make-shared", self.folder, self.folder)
        self.callback(output_of, "umount", "--lazy", self.folder)
        for host, disk in enumerate(self.disks):
            self.enter_context(disk).start_drive(f"{self.seed} {host}")
        for disk in self.disks:
            disk.format()
        super().open()

    def node_options(self, node):
        return ["--object-store-memory", "8M", "--transport", TRANSPORT]

    def may_restart(self, node):
        return super().may_restart(node) and self.disks[node].mode == Mode.WORKS

    def kill(self, *hosts):
        """A process cannot end while its disk hangs."""
        for host in hosts:
            self.processes[host].kill()
            if self.disks[host].mode == Mode.HANGS:
                self.disks[host].become(Mode.WORKS)
        super().kill(*hosts)

    def cut_power(self, *hosts):
        """The cut comes at the worst moment, when the drives have writes whose flush has begun."""
        hosts = [host for host in hosts if self.disks[host].mode != Mode.OFF]
        running = [host for host in hosts if host in self.processes]
        for host in hosts:
            if self.disks[host].mode != Mode.LIES:
                self.disks[host].become(Mode.HOLDS_FLUSH)
        time.sleep(0.2 if running else 0)  # so that a premature answer would reach its client
        for host in running:
            self.processes[host].send_signal(signal.SIGKILL)
        for host in hosts:
            self.disks[host].become(Mode.OFF)
        self.kill(*running)
        self.cuts += [(time.time(), host) for host in running if host in self.nodes]
        for host in hosts:
            self.disks[host].power_off()

    def mend_disks(self):
        """Returns the hosts that have lost power, or needed a reboot for their file system."""
        down = [host for host, disk in enumerate(self.disks) if not disk.mend()]
        self.cut_power(*down)
        for host in down:
            self.disks[host].power_on()
            assert self.disks[host].mend(), f"the file system of host {host} stays broken"
        return down
