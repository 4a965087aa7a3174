# SPDX-License-Identifier: Apache-2.0
"""A cluster whose objects lie on several holders, and the counts of reads from it."""
import asyncio
import collections
import contextlib
import ctypes
import os
import pathlib
import random
import re

import support
from objd._store import connect_alone
from support import DEADLINE, Cluster, wait_until

SCALE = int(os.environ.get("OBJ_SPREAD_SCALE", "1"))  # multiplies the numbers of keys
SIZE = 64
Counts = collections.namedtuple("Counts", "direct wake_ups messages")
# They close after each case, because a process has only 64 direct connections.
case_handles = contextlib.ExitStack()


def figures(store):
    return support.status(store)["cluster"]


def direct_reads(store):
    return figures(store)["direct"]["reads"]


def in_batches(names, size):
    return [names[at:at + size] for at in range(0, len(names), size)]


# Each way of reading returns the bytes or an exception for each key.

def blocking(store, keys):
    return store.read_ranges([(key, 0, SIZE) for key in keys], DEADLINE, if_exists=True,
                             return_exceptions=True)


def awaited(store, keys):
    return asyncio.run(store.aio.read_ranges([(key, 0, SIZE) for key in keys], DEADLINE,
                                             if_exists=True, return_exceptions=True))


def whole(store, keys):
    return [store.read(key, DEADLINE) for key in keys]


def gets(store, keys):
    return [store.get(key, DEADLINE, if_exists=True, default=KeyError()) for key in keys]


class Holders(Cluster):
    """The head runs the directory. Nodes stay to the end, since an absent one changes answers."""

    def open(self, holders):
        self.values = {}  # of all objects, by name
        self.dice = random.Random(1)
        self.head = self.node()
        self.holders = [self.node() for _ in range(holders)]
        self.greetings = {holder: self.put(f"greeting{number}", 8, [holder])
                          for number, holder in enumerate(self.holders)}
        return self

    def node(self, **settings):
        """Without polling and with few heartbeats, a daemon wakes only for work."""
        store = self.add_private(
            f"{16 * SCALE}M", objects_max=131072 * SCALE, net_devices="lo", same_host="off",
            transport=support.TRANSPORT, pool="off", poll_us=0, heartbeat_ms=2000, **settings)
        wait_until(lambda: figures(store)["has_leader"])
        return store

    def reader(self, **settings):
        """Returns the handle of a new node, with a direct connection to each holder."""
        store = case_handles.enter_context(connect_alone(self.node(**settings).socket))
        self.connect(store)
        return store

    def connect(self, store):
        self.check(store, sum(self.greetings.values(), []) * 3, 8)  # asks for all at once
        for names in self.greetings.values():
            self.read_until_direct(store, names)

    def read_until_direct(self, store, names):
        def is_direct():
            before = direct_reads(store)
            self.check(store, names * 4, len(names))
            return direct_reads(store) - before >= 4 * len(names)
        wait_until(is_direct)

    def write(self, holder, names, **options):
        for some in in_batches(names, 5000):
            values = {name: self.dice.randbytes(SIZE) for name in some}
            self.values.update(values)
            holder.put_many(values, timeout=DEADLINE, **options)

    def put(self, prefix, count, holders=None, **options):
        """Gives each holder an equal share. Returns the names in random order."""
        holders = holders or self.holders
        names = [f"{prefix}/{number}" for number in range(count)]
        for number, holder in enumerate(holders):
            self.write(holder, names[number::len(holders)], **options)
        return self.dice.sample(names, count)

    def delete(self, names):
        self.head.delete_many(names)
        for name in names:
            del self.values[name]

    def check(self, store, names, together=1, way=blocking):
        for some in in_batches(names, together):
            got = [None if isinstance(each, KeyError) else each for each in way(store, some)]
            assert got == [self.values.get(name) for name in some], (way.__name__, some, got)

    def messages(self):
        """Returns how many messages the directory has received. REQUIRES: nothing was deleted.

        Its figures arrive once a second. Those that count a new object are recent enough.
        """
        self.write(self.head, [f"marker/{len(self.values)}"])
        wait_until(lambda: (figures(self.head)["leader_figures"] or {}).get("objects")
                   == len(self.values))
        return figures(self.head)["leader_figures"]["requests"]


class Meter:
    def __init__(self, cluster, reader):
        self.cluster, self.reader = cluster, reader
        self.process = pathlib.Path(f"/proc/{support.status(reader)['pid']}/status")
        self.last = self.totals()

    def totals(self):
        sleeps = re.search(r"^voluntary_ctxt_switches:\s+(\d+)", self.process.read_text(), re.M)
        return Counts(direct_reads(self.reader), int(sleeps[1]), self.cluster.messages())

    def per(self, times):
        """Returns the counts since the last call, divided by `times`."""
        before, self.last = self.last, self.totals()
        counts = Counts(*((new - old) / times for old, new in zip(before, self.last)))
        print(counts)
        return counts


@contextlib.contextmanager
def core_stopped(store):
    """Stops only the daemon's main thread: the node hears no news, but serves direct reads."""
    seize, interrupt, detach = 0x4206, 0x4207, 17
    pid = support.status(store)["pid"]

    def ptrace(request):
        if ctypes.CDLL(None, use_errno=True).ptrace(request, pid, None, None) != 0:
            raise OSError(ctypes.get_errno(), "ptrace(2) of the test's daemon has failed")

    ptrace(seize)
    ptrace(interrupt)
    os.waitpid(pid, 0)
    try:
        yield
    finally:
        ptrace(detach)
