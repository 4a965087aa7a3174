# SPDX-License-Identifier: Apache-2.0
"""Pages of an engine's KV cache as cache objects. Every failure counts as a miss.

An event loop in a thread of its own runs the lookups. Other threads make the blocking reads, which
can go straight to a page's holder, and copy the pages of writes, so that neither delays a lookup.
While a slow holder keeps all reading threads, the loop makes further reads through the daemon.
"""
import asyncio
import concurrent.futures
import hashlib
import itertools
import logging
import math
import mmap
import os
import struct
import threading
import time
import urllib.parse
from collections.abc import Awaitable, Callable, Generator, Iterable, Sequence
from typing import Any

from objd import _batches, _buffers, _naming
from objd._errors import ClosedError, DisconnectedError, ExistsError, NotFoundError
from objd._kv_link import Link, Pool, Session, memory_file
from objd._lookup import Presence
from objd._registered import File

# Takes names and the parts of their pages, and returns a hit, a miss or an error for each.
_Outcomes = Sequence[bool | Exception]
_Step = Callable[[Session, list[str], list[Sequence[Any]]], Awaitable[_Outcomes]]

_LOG_SECONDS = 10.0  # an engine makes hundreds of calls a second while its daemon is away
_READERS = 8

_log = logging.getLogger("objd")


class Hits(concurrent.futures.Future[list[bool]]):
    """A future that a task may also await. Cancelling the task does not end the call."""

    size = 0  # when it is done: the bytes of the pages that are True

    def __await__(self) -> Generator[Any, None, list[bool]]:
        return asyncio.wrap_future(self).__await__()


def page_keys(tokens: Sequence[int], page_size: int) -> list[str]:
    """Returns a key for each whole page of tokens, which also depends on all pages before it."""
    if page_size < 1:
        raise ValueError(f"page_size is {page_size}: pass a positive number of tokens")
    prefix = hashlib.sha256()
    keys = []
    for end in range(page_size, len(tokens) + 1, page_size):
        prefix.update(struct.pack(f"<{page_size}q", *tokens[end - page_size:end]))
        keys.append(f"{page_size}-{prefix.hexdigest()}")
    return keys


def leading_hits(hits: Iterable[bool]) -> int:
    """Returns the number of hits before the first miss, which is the usable prefix."""
    return sum(itertools.takewhile(bool, hits))


class PrefixCache:
    """The pages of `namespace`, which must name all that their bytes depend on but the tokens.

    A page is a buffer or a list of them. exists(), read(), write() and delete() return at once,
    with a future of a bool for each key. An error is logged, and is False. The cache connects by
    itself, also after its daemon has restarted. `store`, or `socket`, names that daemon. Threads
    may share the cache.
    """

    def __init__(self, namespace: str, store: _naming.StoreLike = None, *,
                 socket: _naming.StoreLike = None, timeout: float = 10.0,
                 lookup_timeout: float = 1.0) -> None:
        if not isinstance(namespace, str) or not namespace:
            raise ValueError(f"the namespace is a str that is not empty, not {namespace!r}")
        if not (0 < timeout < math.inf and 0 < lookup_timeout < math.inf):
            raise ValueError(f"the timeouts are {timeout} and {lookup_timeout}: pass seconds above "
                             "0, since an engine must not wait for ever")
        self.errors = 0  # the number of calls in which something failed
        self.hits = 0  # the pages that were read
        self.misses = 0  # the pages that exists() or read() did not find
        self.bytes_read = 0
        self.bytes_written = 0  # without the pages that the cluster already had
        self._store = _naming.as_store(store, socket)  # a private daemon ends with its store
        self._prefix = f"kv/{urllib.parse.quote(namespace, safe=':@')}/"
        self._timeout = timeout
        self._lookup_timeout = lookup_timeout
        self._pid = os.getpid()
        self._quiet_until = 0.0
        self._lock = threading.Lock()
        self._closed = False
        self._running: set[concurrent.futures.Future[None]] = set()
        self._link = Link(self._store.socket)
        self._readers = concurrent.futures.ThreadPoolExecutor(_READERS, "objd kv reads")
        self._idle_readers = _READERS  # only the loop uses it
        self._writer = concurrent.futures.ThreadPoolExecutor(1, "objd kv writes")
        # Its calls wait for the leader, which must not hold up plain writes.
        self._replacer = concurrent.futures.ThreadPoolExecutor(1, "objd kv replaces")
        self._loop = asyncio.SelectorEventLoop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="objd kv", daemon=True)
        self._thread.start()

    def allocate(self, size: int) -> memoryview:
        """Returns zeroed memory into which remote pages are read without a copy."""
        if size < 1:
            raise ValueError(f"the size is {size}: pass at least one byte")
        with open(memory_file(), "r+b") as file:
            file.truncate(size)
            memory = mmap.mmap(file.fileno(), size)
            self.register(file, memory)
        return memoryview(memory)

    def register(self, file: int | File, memory: Any) -> None:
        """Like allocate(), but for the caller's shared mapping of a memfd or a file in /dev/shm.

        Call it before the memory is in use, and unmap that only after close().
        """
        self._check_open()
        self._link.add(Pool(file if isinstance(file, int) else file.fileno(), memory))

    def exists(self, keys: Iterable[str]) -> Hits:
        """Tells which pages the cluster has. One can still be evicted before it is read."""
        return self._submit(self._exists, keys, None, self._lookup_timeout)

    def read(self, keys: Iterable[str], pages: Iterable[Any]) -> Hits:
        """Fills each page that is stored with exactly its size. A miss may leave any bytes."""
        return self._submit(self._read, keys, pages, self._timeout)

    def write(self, keys: Iterable[str], pages: Iterable[Any]) -> Hits:
        """Stores the pages that the cluster lacks, or has in another size. The rest is True."""
        return self._submit(self._write, keys, pages, self._timeout)

    def delete(self, keys: Iterable[str]) -> Hits:
        """Deletes the pages on all nodes. A page that did not exist is True too."""
        return self._submit(self._delete, keys, None, self._timeout)

    def clear(self) -> bool:
        """Deletes all pages of the namespace, and returns whether that has worked."""
        return self._submit(self._clear, [""], None, self._timeout).result()[0]

    def close(self) -> None:
        """Waits for the running calls. Later ones miss. The pages stay in the store."""
        if os.getpid() != self._pid:
            return
        with self._lock:
            was_closed, self._closed = self._closed, True
        if not was_closed:
            concurrent.futures.wait(self._running.copy())
            self._readers.shutdown()
            self._writer.shutdown()
            self._replacer.shutdown()
            self._link.close()
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join()
            self._loop.close()

    def __enter__(self) -> "PrefixCache":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _check_open(self) -> None:
        if os.getpid() != self._pid:
            raise ClosedError("a forked child has no threads of its parent: make a new PrefixCache")
        if self._closed:
            raise ClosedError("the prefix cache is closed")

    def _submit(self, step: _Step, keys: Iterable[str], pages: Iterable[Any] | None,
                timeout: float) -> Hits:
        if isinstance(keys, str):  # no answer could have a bool for each key
            _batches.several(keys)
        hits = Hits()
        hits.set_running_or_notify_cancel()  # the pages are in use until it is done: no cancel
        names: list[str] = []
        try:
            names = [f"{self._prefix}{key}" for key in keys]
            parts: list[Sequence[Any]] = [page if isinstance(page, (list, tuple)) else [page]
                                          for page in (() if pages is None else pages)]
            if pages is not None and len(parts) != len(names):
                raise ValueError(f"there are {len(names)} keys and {len(parts)} pages")
            self._check_open()  # first, since a forked child may have inherited a held lock
            with self._lock:
                self._check_open()
                task = asyncio.run_coroutine_threadsafe(
                    self._run(hits, step, names, parts, timeout), self._loop)
                self._running.add(task)
            task.add_done_callback(self._running.discard)
        except Exception as error:
            self._report(error)
            hits.set_result([False] * len(names))
        return hits

    async def _run(self, hits: Hits, step: _Step, names: list[str], pages: list[Sequence[Any]],
                   timeout: float) -> None:
        session, sizes = None, []
        try:
            sizes = [_page_bytes(page) for page in pages]
            session = await self._link.session(timeout)
            outcomes = await step(session, names, pages)
        except Exception as error:
            outcomes = [error.with_traceback(None)] * len(names)
        errors = [each for each in outcomes if isinstance(each, Exception)]
        if session is not None and any(isinstance(each, DisconnectedError) for each in errors):
            self._link.drop(session)
        if errors:
            self._report(errors[0])
        results = [each is True for each in outcomes]
        hits.size = sum(size for size, is_hit in zip(sizes, results) if is_hit)
        if step == self._read:
            self.hits += results.count(True)
            self.bytes_read += hits.size
        if step in (self._exists, self._read):
            self.misses += results.count(False)
        hits.set_result(results)

    def _report(self, error: Exception) -> None:
        self.errors += 1
        if (now := time.monotonic()) >= self._quiet_until:
            self._quiet_until = now + _LOG_SECONDS
            _log.warning("the prefix cache counts an error as a miss (%d so far): %s: %s",
                         self.errors, type(error).__name__, str(error) or "objd does not answer")

    async def _exists(self, session: Session, names: list[str], _: object) -> _Outcomes:
        found = await self._look_up(session, names)
        return [TimeoutError("the directory does not answer") if each.exists is None
                else each.exists for each in found]

    async def _look_up(self, session: Session, names: list[str]) -> list[Presence]:
        """Has its own timeout, because libobj would wait 10 s longer for a stopped daemon."""
        lookup = session.store.aio.lookup(names, self._lookup_timeout, miss_fast=True)
        return await asyncio.wait_for(lookup, 2 * self._lookup_timeout)

    async def _read(self, session: Session, names: list[str],
                    pages: list[Sequence[Any]]) -> _Outcomes:
        targets = _buffers.Targets()
        if self._idle_readers == 0:
            ranges = _ranges_of(session, names, pages, targets)
            results = await session.store.aio.read_ranges_into(
                ranges, self._timeout, miss_fast=True, return_exceptions=True)
            return _judge_reads(pages, ranges, results, targets)

        def fill() -> _Outcomes:
            ranges = _ranges_of(session, names, pages, targets)
            results = session.store.read_ranges_into(
                ranges, self._timeout, miss_fast=True, return_exceptions=True)
            return _judge_reads(pages, ranges, results, targets)

        self._idle_readers -= 1
        try:
            return await asyncio.wrap_future(self._readers.submit(fill))
        finally:
            self._idle_readers += 1

    async def _write(self, session: Session, names: list[str],
                     pages: list[Sequence[Any]]) -> _Outcomes:
        page_of = dict(zip(reversed(names), reversed(pages)))  # of a repeated key, the first
        sizes = {name: _page_bytes(page_of[name]) for name in names}
        found = dict(zip(sizes, await self._look_up(session, list(sizes))))
        lacking = {name: page_of[name] for name, each in found.items() if not each.exists}
        errors = await self._put(session, lacking, replace=False)
        if taken := [name for name, error in errors.items() if isinstance(error, ExistsError)]:
            found.update(zip(taken, await self._look_up(session, taken)))
        misfits = {name: page_of[name] for name, each in found.items()
                   if each.exists and each.size != sizes[name]}
        errors = {name: error for name, error in errors.items() if name not in taken}
        errors |= await self._put(session, misfits, replace=True)
        self.bytes_written += sum(sizes[name] for name, error in errors.items() if error is None)
        return [errors.get(name) or True for name in names]

    async def _put(self, session: Session, pages: dict[str, Sequence[Any]],
                   replace: bool) -> dict[str, Exception | None]:
        if not pages:
            return {}
        thread = self._replacer if replace else self._writer
        # With a scope from $OBJD_SCOPE, the pages would end with the job.
        return dict(zip(pages, await asyncio.wrap_future(thread.submit(
            session.store.put_buffers, pages, cache=True, scope="", replace=replace,
            timeout=self._timeout, return_exceptions=True))))

    async def _delete(self, session: Session, names: list[str], _: object) -> _Outcomes:
        errors = await session.store.aio.delete_many(names, return_exceptions=True)
        return [error or True for error in errors]

    async def _clear(self, session: Session, names: list[str], _: object) -> _Outcomes:
        await asyncio.wrap_future(self._replacer.submit(session.store.delete_prefix, names[0]))
        return [True]


def _page_bytes(page: Sequence[Any]) -> int:
    """Returns the size of a page's parts, without copying a tensor."""
    return sum((part if _buffers.is_tensor(part) else _buffers.source(part)).nbytes
               for part in page)


def _ranges_of(session: Session, names: list[str], pages: list[Sequence[Any]],
               targets: _buffers.Targets) -> list[tuple[str, int, memoryview]]:
    ranges = []
    for name, page in zip(names, pages):
        offset = 0
        for part in map(targets.add, page or [bytearray()]):
            ranges.append((name, offset, session.destination(part)))
            offset += part.nbytes
    return ranges


def _judge_reads(pages: list[Sequence[Any]], ranges: list[tuple[str, int, memoryview]],
                 results: list[int | Exception], targets: _buffers.Targets) -> _Outcomes:
    targets.finish()
    outcomes = []
    ends = [0, *itertools.accumulate(len(page) or 1 for page in pages)]
    for begin, end in itertools.pairwise(ends):
        name, offset, last = ranges[end - 1]
        outcomes.append(_judge_read(name, offset + last.nbytes, results[begin:end]))
    return outcomes


def _judge_read(name: str, size: int, results: list[int | Exception]) -> bool | Exception:
    """Compares the sizes too, because a read into too short a buffer reports no error."""
    for result in results:
        if isinstance(result, Exception):
            return False if isinstance(result, NotFoundError) else result
        if result != size:
            return ValueError(f"{name!r} has {result} bytes, and its page {size}: give each model "
                              "and layout a namespace of its own")
    return True
