#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A drive with a volatile cache, which can fail. FUSE shows it as the file `drive` in a folder.

Usage: chaos_drive.py FOLDER SWITCH BYTES SEED. The first byte of the file SWITCH is the drive's
Mode. A write is safe once a flush has followed it. When the power returns, each sector of the other
writes is there or not, by chance, and the number of lost ones is printed. chaos_disks.py puts a
loop device and a file system on top.
"""
import enum
import errno
import mmap
import random
import stat
import sys
import time

SECTOR = 512
NAME = "drive"


class Mode(enum.IntEnum):
    WORKS = 0
    SLOW = enum.auto()
    HANGS = enum.auto()
    HOLDS_FLUSH = enum.auto()  # it hangs from the next flush on
    FLAKY = enum.auto()  # one request in twenty fails
    READS_ONLY = enum.auto()
    FAILS = enum.auto()
    LIES = enum.auto()  # it confirms flushes, and keeps nothing; for planted faults
    OFF = enum.auto()


class Drive:
    def __init__(self, switch, size, seed):
        self.switch, self.size, self.random = switch, size, random.Random(seed)
        self.shown, self.medium = mmap.mmap(-1, size), mmap.mmap(-1, size)
        self.cached = []  # (offset, bytes, whether they may reach the medium), oldest first

    def serve(self, request):
        """Returns the mode in which the read, write or flush succeeds."""
        hanging = {Mode.HANGS, Mode.HOLDS_FLUSH} if request == "flush" else {Mode.HANGS}
        while (mode := self.switch[0]) in hanging:
            time.sleep(0.01)
        if mode == Mode.SLOW:
            time.sleep(self.random.uniform(0, 0.2))
        if mode == Mode.OFF:
            self.lose_cache()
        if (mode in {Mode.FAILS, Mode.OFF} or (mode == Mode.READS_ONLY and request != "read")
                or (mode == Mode.FLAKY and self.random.random() < 0.05)):
            raise OSError(errno.EIO, "the drive fails")
        return mode

    def lose_cache(self):
        """The pieces that survive are sectors, blocks or whole writes."""
        share = self.random.choice((0, 0.3, 0.7, 0.95))
        lost = 0
        for offset, data, may_stay in self.cached:
            step = self.random.choice((SECTOR, 8 * SECTOR, len(data)))
            for at in range(0, len(data), step):
                piece = data[at:at + step]
                if may_stay and self.random.random() < share:
                    self.medium[offset + at:offset + at + len(piece)] = piece
                else:
                    lost += len(piece) // SECTOR
        for offset, data, _ in self.cached:
            self.shown[offset:offset + len(data)] = self.medium[offset:offset + len(data)]
        self.cached = []
        if lost:
            print(lost, flush=True)

    # ---- the calls of FUSE

    def getattr(self, path, _=None):
        if path == "/":
            return {"st_mode": stat.S_IFDIR | 0o700, "st_nlink": 2}
        if path != f"/{NAME}":
            raise OSError(errno.ENOENT, path)
        return {"st_mode": stat.S_IFREG | 0o600, "st_nlink": 1, "st_size": self.size}

    def read(self, _, size, offset, __):
        self.serve("read")
        return self.shown[offset:offset + size]

    def write(self, _, data, offset, __):
        self.cached.append((offset, data, self.serve("write") != Mode.LIES))
        self.shown[offset:offset + len(data)] = data
        return len(data)

    def fsync(self, *_):
        if self.serve("flush") != Mode.LIES:
            for offset, data, _ in self.cached:
                self.medium[offset:offset + len(data)] = data
            self.cached = []
        return 0


def main():
    import fusepy  # only the drive's own process needs it

    class Operations(Drive, fusepy.Operations):
        use_ns = True

    folder, switch, size, seed = sys.argv[1:]
    with open(switch, "r+b") as file:
        drive = Operations(mmap.mmap(file.fileno(), 1), int(size), seed)
    fusepy.FUSE(drive, folder, foreground=True, nothreads=True, direct_io=True, big_writes=True)


if __name__ == "__main__":
    main()
