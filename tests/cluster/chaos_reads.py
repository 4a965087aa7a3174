# SPDX-License-Identifier: Apache-2.0
"""The ways in which the clients of chaos_run.py read an object, also in another process."""
import asyncio
import functools

import objd

WAYS = ["get", "single", "batch", "asynchronous"]
VALUE_BYTES_MAX = 1_300_000
connected = functools.cache(objd.connect)


def read(store, way, key, timeout, others):
    """Returns the bytes of `key`. A batch also has a range of each of the `others`."""
    if way == "asynchronous":
        return asyncio.run(store.aio.read(key, timeout, if_exists=True))
    if way != "batch":
        call = store.get_buffer if way == "get" else store.read
        return bytes(call(key, timeout, if_exists=True))
    ranges = [*((other, 0, 1) for other in others), (key, 0, VALUE_BYTES_MAX)]
    got = store.read_ranges(ranges, timeout, if_exists=True, clip=True, return_exceptions=True)[-1]
    if isinstance(got, Exception):
        raise got
    return got


def read_at(socket, *arguments):
    """Like read(), with a handle that the process keeps until its daemon ends."""
    try:
        return read(connected(socket), *arguments)
    except objd.DisconnectedError:
        connected.cache_clear()
        raise
