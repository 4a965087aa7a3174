# SPDX-License-Identifier: Apache-2.0
"""Pages of an engine's KV cache as cache objects. Every failure counts as a miss."""
import asyncio
import concurrent.futures
import functools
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
from collections.abc import Generator, Iterable, Sequence
from typing import Any

from objd import _naming
from objd._calls import _awaiting, _batches
from objd._errors import ClosedError
from objd._reads import _allocations
from objd._reads._registered import File
from objd.kv._calls import Call, Calls, Step
from objd.kv._holds import Holds
from objd.kv._link import Pool, memory_file
from objd.kv._paged import Blocks, Layout
from objd.kv._touches import Touches
from objd.kv._transfers import Transfer, transfer_of

_LOG_SECONDS = 10.0  # an engine makes hundreds of calls a second while its daemon is away

_log = logging.getLogger("objd")


class Hits(concurrent.futures.Future[list[bool]]):
    """A future that a task may also await. A cancelled task first waits for a call with pages.

    It is a `concurrent.futures.Future` with a bool for each key. It cannot be cancelled, and the
    pages are in use until it is done. `size` is then the bytes of the pages that are True.
    """

    size = 0  # when it is done: the bytes of the pages that are True
    _pages: Transfer | None = None
    _failure: str | None = None

    def detach(self) -> None:
        """Returns when the call no longer uses its pages. Those that it has not copied are False.

        The engine may then reuse the pages. For the blocks of a layout, it does not wait for objd.
        """
        if (pages := self._pages) is not None and not pages.detach():
            self.result()

    def __await__(self) -> Generator[Any, None, list[bool]]:
        future = asyncio.wrap_future(self)
        has_pages = self._pages is not None and bool(self._pages.sizes)
        return (_awaiting.to_end(future) if has_pages else future).__await__()


class Held(Hits):
    """The result of hold(). The end of a with block releases it."""

    def __init__(self, holds: Holds, seconds: float | None) -> None:
        super().__init__()
        self.seconds = seconds
        self._holds = holds

    def release(self) -> None:
        """Unpins the pages, at any time, and also again. Reads that have begun still get theirs."""
        self._holds.release(self)

    def __enter__(self) -> "Held":
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


def page_keys(tokens: Sequence[int], page_size: int) -> list[str]:
    """Returns a key for each whole page of tokens, which also depends on all pages before it.

    A key comes from the SHA-256 of all tokens up to the end of its page.
    """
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

    A page is a buffer or a list of them. exists(), hold(), read(), write() and delete() return at
    once, with Hits: a future of a bool for each key. An error is logged, and is False, but a lone
    str for `keys` raises TypeError. The cache is a context manager, and threads may share it.

    `hits` counts the pages that read() has filled, and `misses` those that exists(), hold() or
    read() did not find. `bytes_read` and `bytes_written` are the bytes of the pages that were
    filled and stored. `errors` counts the calls in which something has failed.
    """

    def __init__(self, namespace: str, store: _naming.StoreLike = None, *,
                 socket: _naming.StoreLike = None, timeout: float = 10.0,
                 lookup_timeout: float = 1.0, hold_bytes: int | None = None) -> None:
        """`store`, or `socket`, is a Store, the path of a socket, or None as for connect().

        The daemon need not be running; the logger "objd" then warns. The cache connects by itself,
        also after its daemon has restarted. All holds together have at most `hold_bytes`, by
        default a quarter of the node's memory.
        """
        if not isinstance(namespace, str) or not namespace:
            raise ValueError(f"the namespace is a str that is not empty, not {namespace!r}")
        if not (0 < timeout < math.inf and 0 < lookup_timeout < math.inf):
            raise ValueError(f"the timeouts are {timeout} and {lookup_timeout}: pass seconds above "
                             "0, since an engine must not wait for ever")
        if hold_bytes is not None and hold_bytes < 1:
            raise ValueError(f"hold_bytes is {hold_bytes}: pass a positive number, or None")
        self.errors = 0  # the number of calls in which something failed
        self.hits = 0  # the pages that were read
        self.misses = 0  # the pages that exists(), hold() or read() did not find
        self.bytes_read = 0
        self.bytes_written = 0  # without the pages that the cluster already had
        self._store = _naming.as_store(store, socket)  # a private daemon ends with its store
        self._prefix = f"kv/{urllib.parse.quote(namespace, safe=':@')}/"
        self._pid = os.getpid()
        self._quiet_until = 0.0
        self._lock = threading.Lock()
        self._closed = False
        self._running: set[concurrent.futures.Future[None]] = set()
        self._calls = Calls(self._store.socket, timeout, lookup_timeout, hold_bytes)
        self._touches = Touches(self._look_up_uncounted)
        self._loop = asyncio.SelectorEventLoop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="objd kv", daemon=True)
        self._thread.start()

    def allocate(self, size: int) -> memoryview:
        """Returns zeroed memory into which remote pages are read without a copy.

        It is registered with each daemon that the cache connects to, and is freed after close().
        """
        if size < 1:
            raise ValueError(f"the size is {size}: pass at least one byte")
        with open(memory_file(), "r+b") as file:
            file.truncate(size)
            memory = mmap.mmap(file.fileno(), size)
            self.register(file, memory)
        return _allocations.claim(memoryview(memory))

    def register(self, file: int | File, memory: Any) -> None:
        """Like allocate(), but for the caller's shared mapping of a memfd or a file in /dev/shm.

        The mapping begins at the file's start; other memory raises ValueError. Call it before the
        memory is in use, and unmap that only after close().
        """
        self._check_open()
        self._calls.link.add(Pool(file if isinstance(file, int) else file.fileno(), memory))

    def register_layout(self, tensors: Iterable[Any]) -> Layout:
        """Describes an engine's paged cache, so that reads and writes can pass block numbers.

        The first dimension of each tensor or array is the block. A page is that block of each in
        turn. The memory must not move. Returns a Layout, or raises ValueError for what the cache
        cannot serve.
        """
        return Layout(tensors)

    def exists(self, keys: Iterable[str]) -> Hits:
        """Tells which pages the cluster has. One can still be evicted before it is read."""
        return self._submit(self._calls.exists, keys)

    def touch(self, keys: Iterable[str]) -> None:
        """Counts as a use of the pages, and returns at once. A full node evicts later keys first.

        An engine calls it for the prefix that it serves from its own cache. objd would otherwise
        evict that prefix, and no other engine could use the pages after it.
        """
        if isinstance(keys, str):
            _batches.several(keys)
        if os.getpid() == self._pid and not self._closed:
            self._touches.add(keys)

    def check(self) -> str | None:
        """Returns why lookups fail, or None if they work. It waits like exists() for its result."""
        hits = self._look_up_uncounted([""])
        hits.result()
        return hits._failure

    def hold(self, keys: Iterable[str], seconds: float | None = 30.0) -> Held:
        """Fetches the leading pages that exist and fit into `hold_bytes`, and pins them.

        Further pages are False. This cache's read() then hits the pinned ones, even with a dead or
        frozen daemon, until the result's release(), the end of its with block, or for `seconds`.
        With None the caller must release it.
        """
        if seconds is not None and not 0 < seconds < math.inf:
            raise ValueError(f"seconds is {seconds}: pass a time above 0, or None")
        held = Held(self._calls.holds, seconds)
        self._submit(functools.partial(self._calls.hold, held), keys, hits=held)
        return held

    def read(self, keys: Iterable[str], pages: Blocks | Iterable[Any]) -> Hits:
        """Fills each page that is stored with its size and dtypes. A miss may leave any bytes.

        Plain bytes, as in a bytearray, agree with every dtype. No copy stays on this node.
        """
        return self._submit(self._calls.read, keys, pages)

    def write(self, keys: Iterable[str], pages: Blocks | Iterable[Any]) -> Hits:
        """Stores the pages that the cluster lacks, or has in another size or dtype.

        The rest is True. A page that would have to wait for a leader or a failed node is False. The
        pages of a generator are copied one by one, since it may reuse their memory.
        """
        return self._submit(self._calls.write, keys, pages)

    def delete(self, keys: Iterable[str]) -> Hits:
        """Deletes the pages on all nodes. A page that did not exist is True too."""
        return self._submit(self._calls.delete, keys)

    def clear(self) -> bool:
        """Deletes all pages of the namespace, and returns whether that has worked."""
        return self._submit(self._calls.clear, [""]).result()[0]

    def close(self) -> None:
        """Waits for the running calls. Later ones miss. The pages stay in the store."""
        if os.getpid() != self._pid:
            return
        with self._lock:
            was_closed, self._closed = self._closed, True
        if not was_closed:
            self._touches.drop_waiting()
            concurrent.futures.wait(self._running.copy())
            self._calls.close()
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

    def _look_up_uncounted(self, keys: list[str]) -> Hits:
        """_run() counts misses only for the step `exists` itself."""
        return self._submit(functools.partial(self._calls.exists), keys)

    def _submit(self, step: Step, keys: Iterable[str], pages: Blocks | Iterable[Any] | None = None,
                hits: Hits | None = None) -> Hits:
        if isinstance(keys, str):  # no answer could have a bool for each key
            _batches.several(keys)
        hits = hits or Hits()
        hits.set_running_or_notify_cancel()  # the pages are in use until it is done: no cancel
        names: list[str] = []
        try:
            names = [f"{self._prefix}{key}" for key in keys]
            if step == self._calls.read and pages is not None:
                pages = pages if isinstance(pages, Blocks) else list(pages)
                _allocations.check(pages.layout._tensors if isinstance(pages, Blocks) else pages)
            transfer, labels = transfer_of(() if pages is None else pages,
                                           step == self._calls.write)
            hits._pages = transfer
            if pages is not None and len(transfer.sizes) != len(names):
                raise ValueError(f"there are {len(names)} keys and {len(transfer.sizes)} pages")
            self._check_open()  # first, since a forked child may have inherited a held lock
            held = self._calls.holds.find(names) if step == self._calls.read else {}
            with self._lock:
                self._check_open()
                if isinstance(hits, Held):
                    self._calls.holds.open(hits)
                task = asyncio.run_coroutine_threadsafe(
                    self._run(hits, step, Call(names, transfer, labels, held)), self._loop)
                self._running.add(task)
            task.add_done_callback(self._running.discard)
        except Exception as error:
            self._report(error, hits)
            hits.set_result([False] * len(names))
        return hits

    async def _run(self, hits: Hits, step: Step, call: Call) -> None:
        if (error := await self._calls.run(step, call)) is not None:
            self._report(error, hits)
        results = [call.outcomes.get(index) is True for index in range(len(call.names))]
        hits.size = sum(size for size, is_hit in zip(call.pages.sizes, results) if is_hit)
        self.bytes_written += call.stored_bytes
        if step == self._calls.read:
            self.hits += results.count(True)
            self.bytes_read += hits.size
        if step in (self._calls.exists, self._calls.read) or isinstance(hits, Held):
            self.misses += results.count(False)
        if isinstance(hits, Held):
            if not any(results):
                hits.release()
            elif hits.seconds is not None:
                self._loop.call_later(hits.seconds, hits.release)
        hits._pages = None
        hits.set_result(results)

    def _report(self, error: Exception, hits: Hits) -> None:
        self.errors += 1
        hits._failure = f"{type(error).__name__}: {str(error) or 'objd does not answer'}"
        if (now := time.monotonic()) >= self._quiet_until:
            self._quiet_until = now + _LOG_SECONDS
            _log.warning("the prefix cache counts an error as a miss (%d so far): %s",
                         self.errors, hits._failure)
