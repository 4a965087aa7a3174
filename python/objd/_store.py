# SPDX-License-Identifier: Apache-2.0
"""The store, and the two ways to get one. put(), get() and close() are in _base_store.py."""
import os
import time
from collections.abc import Callable, Iterable, Iterator
from types import EllipsisType
from typing import Any, TypeVar, cast

from objd import _core, _rebuild, _reports
from objd._async_store import AsyncStore
from objd._base_store import BaseStore, Key
from objd._calls import _batches, _updates, _writes
from objd._calls._batches import several as _several
from objd._core import Ticket, describe, make_ticket, make_ticket_ahead
from objd._daemon import PrivateDaemon
from objd._errors import ExistsError, NotFoundError, TooLargeError
from objd._reads import _listing, _lookup, _ranges, _registered
from objd._reads._listing import Entry
from objd._reads._lookup import Presence
from objd._reads._value_reads import ValueRead
from objd._ref import Ref, put_ref
from objd._scope import Scope
from objd._streams import StreamReader, StreamWriter
from objd._values import _encoding, _filling

_Key = TypeVar("_Key", bound=Key)


class Store(BaseStore):
    """A connection to the objd of this machine; connect() and start() return one.

    A key is a name or an Id. Timeouts are in seconds, and None means no limit. A store is a context
    manager, and threads may share it. A forked child and an unpickled copy connect again when they
    are first used.
    """

    @property
    def aio(self) -> AsyncStore:
        """The store's calls as coroutines: `await store.aio.get(key)`."""
        return AsyncStore(self)

    def put_ref(self, value: object, *, timeout: float | None = 30.0, keep: bool | None = None,
                cache: bool = False, scope: str | None = None, ttl: float | None = None,
                exclusive: bool = False, replicas: int = 1, durable: bool = False,
                visible: bool = False, miss_fast: bool = False,
                rebuild: Callable[[], object] | None = None) -> Ref:
        """Like put() under a random id. The object is freed when this process drops the result.

        Without a `scope` of yours it is also freed after the process is killed; see Ref.
        """
        return put_ref(self, scope, lambda key, chosen: self.put(
            key, value, timeout=timeout, keep=keep, cache=cache, scope=chosen, ttl=ttl,
            replicas=replicas, durable=durable, miss_fast=miss_fast, rebuild=rebuild))

    def scope(self, name: str, *, grace: float | None = None, lasting: bool | None = None,
              quota: int | None = None) -> Scope:
        """Joins the scope `name`, and starts it if there is none. None leaves a setting as it is.

        Its objects are freed when its last member has been gone for `grace` seconds, or, if it is
        `lasting`, only when it is ended. `quota` limits its bytes on each node; 0 is no limit.
        """
        return Scope(self, name, grace, lasting, quota)

    def get_versioned(self, key: Key | Ticket, timeout: _ranges.Timeout = ..., *,
                      if_exists: bool = False, default: object = ...,
                      writable: bool = False, copy: bool = False,
                      device: Any = None) -> tuple[Any, int]:
        """Like get(), but returns the value and the version of exactly that value.

        The version of `default` is 0, which as `if_version` asks that the key does not exist.
        """
        try:
            pin = self._pin(key, timeout, if_exists)
        except NotFoundError:
            if default is ...:
                raise
            return default, 0
        try:
            version = _core.version_of(self, pin, key)
            return _encoding.decode(pin, writable, copy, device), version
        finally:
            del pin  # a stored traceback must not hold pins

    def get_newer(self, key: Key, after: int = 0, timeout: float | None = None, *,
                  writable: bool = False, copy: bool = False,
                  device: Any = None) -> tuple[Any, int]:
        """Waits for a version above `after`, and returns the value and that version.

        It does not poll. It may skip versions, and never misses the last. With `after` 0 it waits
        for the first, and after a delete for the next put. Raises TimeoutError, or LostError if the
        last copy is gone. It unpickles as get() does.
        """
        pin, version = _core.pin_newer(self, key, after, timeout)
        try:
            return _encoding.decode(pin, writable, copy, device), version
        finally:
            del pin  # a stored traceback must not hold pins

    def stream_writer(self, name: str, *, rank: int = 0, ranks: int = 1, depth: int = 4,
                      readers: int = 1, timeout: float | None = 300.0,
                      restart_wait: float | None = 0) -> StreamWriter:
        """Opens one of the `ranks` that write a stream. Each of its `readers` gets all steps.

        A rank is at most `depth` steps ahead of the slowest reader. `timeout` is the default of
        each call. While the stream has a living writer, a rank that is taken raises ExistsError,
        and other values of `ranks`, `depth` or `readers` raise ValueError. A process that has ended
        this rank waits for the other ranks instead. A rank waits `restart_wait` seconds for a
        successor of a reader that is gone, before it drops that reader.
        """
        return StreamWriter(self, name, timeout, restart_wait, rank=rank, ranks=ranks, depth=depth,
                            readers=readers)

    def stream_reader(self, name: str, *, timeout: float | None = 300.0) -> StreamReader:
        """Joins a stream as one of its readers, before or after the writer has opened it.

        `timeout` is for each step. If the stream has all its readers, it takes the place of one
        that is gone, and begins with the step that this one had not passed. Otherwise it raises
        ExistsError.
        """
        return StreamReader(self, name, timeout)

    def update(self, key: Key, function: Callable[[Any], Any], default: object = ..., *,
               timeout: float | None = 60.0, **options: Any) -> Any:
        """Replaces the value by `function(value)` atomically, and returns the new value.

        If another writer comes first, `function` is called again with that writer's value. It waits
        for no put: a missing key has the value `default`, or raises KeyError. A lost one raises
        LostError. `timeout` covers all attempts, and then raises TimeoutError. `options` are those
        of put(). Any other error of the put is raised, and its `outcome_unknown` says whether the
        update may have taken effect.
        """
        attempts = _updates.Attempts(key, timeout)
        while True:
            value, version = self.get_versioned(key, attempts.seconds(), if_exists=True,
                                                default=default)
            value = function(value)
            try:
                self.put(key, value, timeout=attempts.seconds(), if_version=version, **options)
                return value
            except ExistsError as conflict:
                time.sleep(attempts.pause_after(conflict))

    def get_many(self, keys: Iterable[Key | Ticket], timeout: float | None | EllipsisType = ...,
                 *, if_exists: bool = False, default: object = ..., writable: bool = False,
                 copy: bool = False, return_exceptions: bool = False,
                 device: Any = None) -> list[Any]:
        """Returns the value of each key, under one timeout, or raises. Unpickles as get() does.

        The objects are fetched together, and objd admits up to 65,536 keys as one call. It raises
        for the first key that fails. `default` takes the place of each missing object. With
        `return_exceptions`, the exception of each other object that could not be fetched takes its
        place.

        All objects must fit into this node at once, except with `copy`: the call then fetches them
        in slices if they do not, and releases each slice when it has copied it.
        """
        kinds = _batches.tolerated(default, return_exceptions)
        keys = _several(keys)
        if copy and len(keys) > 1:
            return _batches.copies(self, keys, timeout, if_exists, kinds, default, device)
        slots = _batches.pin_some(self, keys, timeout, if_exists, kinds)
        return _batches.values_of(slots, default, writable, copy, device)

    def get_into(self, key: Key, target: Any, timeout: _ranges.Timeout = ..., *,
                 if_exists: bool = False) -> int:
        """Copies an object into `target`, and returns the size of its data in bytes.

        The target is a tensor, an array, or dicts and lists of them, such as a state dict. Each
        takes the stored value of its place, which must have its shape and dtype; other entries are
        replaced. That unpickles as get() does. Any other writable buffer takes the object's bytes.
        """
        if not _filling.takes_value(target):
            size: int = self.read_ranges_into([(key, 0, target)], timeout, if_exists=if_exists,
                                              clip=True)[0]
            _filling.check_fit(key, size, target)
            return size
        read, sizes = ValueRead(key, target, timeout), []
        if read.is_large_array():
            [found] = self.lookup([key], read.seconds(), miss_fast=True)
            sizes = _ranges.run(self, read.in_place(found))
        while not sizes:
            try:
                return _filling.fill(target, self._pin(key, read.timeout(), if_exists))
            except TooLargeError as error:
                [found] = self.lookup([key], read.seconds())
                streams = _filling.streams_of(target)
                sizes = _ranges.run(self, read.by_copy(self, found, error, streams))
        return int(sizes[0])

    def get_buffers(self, keys: Iterable[Key | Ticket], timeout: float | None | EllipsisType = ...,
                    *, if_exists: bool = False) -> list[memoryview]:
        """Like get_many(), but returns what get_buffer() does. Never unpickles."""
        return [pin.view() for pin in _batches.pin_all(self, _several(keys), timeout, if_exists)]

    def lookup(self, keys: Iterable[Key | Ticket], timeout: float | None = 10.0, *,
               miss_fast: bool = False) -> list[Presence]:
        """Returns for each key whether and where its object exists in the cluster, and its size.

        Each answer is a Presence, which also has the object's `version`. The call takes one round
        trip to the directory, moves no data and waits for no put. `timeout` is for the directory's
        answer. With `miss_fast`, an object is absent at once if the directory is away, if it is
        lost, or if it is a cache object whose holder is away.
        """
        return _lookup.lookup(self, _several(keys), timeout, miss_fast)

    def exists(self, key: Key) -> bool:
        """Returns whether any node has the object, as `store[key]` would find it.

        Raises LostError if it is lost, and TimeoutError if the directory does not say within 10 s.
        """
        return _lookup.truth_of(self.lookup([key])[0], key)

    def ticket(self, key: Key) -> Ticket:
        """Returns a ticket for an object of this node. Raises KeyError if there is none.

        A process on any node can pass it to get() as the key, which then needs no directory.
        """
        return make_ticket(self, key)

    def ticket_ahead(self, key: Key, beside: Ticket | None = None) -> Ticket:
        """Returns a ticket for an object that this node, or that of `beside`, is going to put.

        A get of it waits at that node, which sends the object as soon as it is put.
        """
        return make_ticket_ahead(self, key, beside)

    def read_range(self, key: Key, offset: int, size: int | None, timeout: _ranges.Timeout = ...,
                   *, if_exists: bool = False, clip: bool = False,
                   if_version: int | None = None) -> bytes:
        """Returns `size` bytes of an object's data from `offset` on, wherever the object is.

        Only these bytes travel, and no copy stays on this node. Raises RangeError if the object
        ends earlier. With `clip` the result is `data[offset:][:size]` instead, so the offset may be
        negative and the size None. `timeout` and `if_exists` are as for get(). Raises ExistsError
        if the object has another version than `if_version`. The key may be a ticket. libobj(3) has
        the details.
        """
        return cast(bytes, self.read_ranges([(key, offset, size)], timeout, if_exists=if_exists,
                                            clip=clip, if_version=if_version)[0])

    def read_ranges(self, ranges: Iterable[tuple[Key, int, int | None]],
                    timeout: _ranges.Timeout = ..., *, return_exceptions: bool = False,
                    if_exists: bool = False, clip: bool = False,
                    if_version: _ranges.Versions = None) -> list[Any]:
        """Like read_range() for each (key, offset, size), together and under one timeout.

        Raises for the first range that fails. With `return_exceptions`, each exception takes the
        place of its range in the result. `if_version` is one version, or has one or None for each
        range. All ranges of one key are from one put.
        """
        read = _ranges.Read(timeout, return_exceptions, if_exists, clip, if_version)
        return _ranges.run(self, read.as_bytes(ranges))

    def read_ranges_into(self, ranges: Iterable[tuple[Key, int, Any]],
                         timeout: _ranges.Timeout = ..., *, return_exceptions: bool = False,
                         if_exists: bool = False, clip: bool = False,
                         if_version: _ranges.Versions = None,
                         miss_fast: bool = False) -> list[Any]:
        """Like read_ranges(), but fills the writable buffer of each (key, offset, buffer).

        A buffer is contiguous, or a dense tensor. Returns the size of each range's object, which
        also tells where a clipped range has ended. `miss_fast` is as for lookup(), and implies
        `if_exists`.
        """
        read = _ranges.Read(timeout, return_exceptions, if_exists or miss_fast, clip, if_version,
                            miss_fast)
        return _ranges.run(self, read.into(ranges, self))

    def allocate(self, size: int) -> memoryview:
        """Returns `size` zeroed bytes into which this store reads remote ranges without a copy.

        The result is a writable memoryview. Its memory is freed when nothing refers to it.
        Registering is slow, so keep a few large buffers and slice them. Raises LimitError beyond
        the node's registered_memory_max. A forked child shares the memory, so a read into it raises
        ValueError there: each worker allocates its own.
        """
        return _registered.allocate(self, size)

    def register(self, file: int | _registered.File, size: int | None = None,
                 offset: int = 0) -> memoryview:
        """Like allocate(), but maps the caller's memfd, or file in /dev/shm or hugetlbfs.

        `file` is a descriptor or an open file. The default size is the rest of the file. Its
        content stays, and it may be closed.
        """
        return _registered.register(self, file, size, offset)

    def wait(self, keys: Iterable[_Key], count: int | None = None,
             timeout: float | None = None) -> tuple[list[_Key], list[_Key]]:
        """Waits until `count` of the objects (default: all) are on this node, or time is up.

        Returns the keys that are ready and those that are not. A timeout raises nothing, and
        nothing is pinned.
        """
        keys = _several(keys)
        return _batches.wait(self, keys, _batches.wanted_of(keys, count), timeout)

    def prefetch(self, keys: Iterable[Key], timeout: float | None = 60.0) -> None:
        """Starts to bring objects from other nodes and storage, in order, and returns at once.

        The objects need not exist yet. The daemon drops the request after `timeout`.
        """
        self._prefetch(_several(keys), timeout)

    def delete(self, key: Key) -> None:
        """Deletes the object on all nodes, if it exists. Values that were read stay valid."""
        _rebuild.forget(key)
        self._delete(key)

    def delete_many(self, keys: Iterable[Key], *,
                    return_exceptions: bool = False) -> _writes.Outcomes:
        """Deletes the objects as one batch. Failures are reported as by put_many()."""
        return self._write(_writes.deletes(_several(keys)), return_exceptions)

    def delete_prefix(self, prefix: str, *, force: bool = False, partial: bool = False) -> int:
        """Deletes the objects of all nodes whose name begins with `prefix`, and counts them.

        An empty prefix matches every named object, and needs force=True. If the directory may not
        know all such objects, the call deletes the others, and then raises UnavailableError. With
        `partial`, the logger `objd` warns instead.
        """
        return _listing.delete_prefix(self, prefix, force, partial)

    def describe(self, key: Key, *, cluster: bool = False) -> Entry:
        """Returns the Entry of an object of this node, or with `cluster` of any node.

        Raises KeyError if there is none, and with `cluster` LostError if it is lost.
        """
        return Entry(*describe(self, key, cluster))

    def drain(self, timeout: float | None = None, *, evict: bool = False) -> None:
        """Hands this node's objects to other nodes, and returns when it can be stopped.

        As with `objctl drain`, the node refuses puts from now on. Raises MemoryError if the other
        nodes lack room. An error, the timeout and Ctrl-C end the drain without loss, and the node
        takes puts again. `evict` changes nothing, since cache objects always give way.
        """
        self._start_drain(evict)
        try:
            self._await_drain(timeout)
        except BaseException:
            if not self.closed:
                self._cancel_drain()
            raise

    def cancel_drain(self) -> None:
        """Ends a drain, also a complete one, so that the node takes puts again."""
        self._cancel_drain()

    def __getitem__(self, key: Key | Ticket) -> Any:
        """`store[key]` is like get()."""
        return self.get(key)

    def __setitem__(self, key: Key, value: object) -> None:
        """`store[key] = value` is like put() with replace=True."""
        self.put(key, value, replace=True)

    def __delitem__(self, key: Key) -> None:
        """`del store[key]` is like delete(), but raises KeyError if no node had the object."""
        existed = self.lookup([key])[0].place != "nowhere"
        self.delete(key)
        if not existed:
            raise NotFoundError("no node has the object", key)

    __iter__ = None  # or else Python would try the keys 0, 1, 2; list() has the real ones

    def __contains__(self, key: Key) -> bool:
        """`key in store` is like exists(), but puts off no eviction."""
        if self._contains(key):
            return True
        [found] = _lookup.lookup(self, (key,), _lookup.ANSWER_SECONDS, is_use=False)
        return _lookup.truth_of(found, key)

    def __reduce__(self) -> tuple[Any, ...]:
        self._check_open()
        return Store, (self._socket, self._read_only)

    def __repr__(self) -> str:
        return f"<objd.Store at {self._socket or 'the default socket'}{', closed' * self.closed}>"

    def iter(self, prefix: str | None = None, *, cluster: bool = True, after: str | None = None,
             delimiter: str | None = None, partial: bool = False) -> Iterator[Entry]:
        """Yields the entries of list(), and holds 256 of them at a time.

        Objects may be put and deleted meanwhile. Unnamed objects come in no order, and one that is
        spilled meanwhile may come twice.
        """
        return _listing.Listing(self, prefix, cluster, after, delimiter, partial).entries()

    # This is last, because it hides the built-in type from the annotations that follow it.
    def list(self, prefix: str | None = None, *, cluster: bool = True, after: str | None = None,
             limit: int | None = None, delimiter: str | None = None,
             partial: bool = False) -> list[Entry]:
        """Returns an Entry for each object of the cluster, or with cluster=False of this node.

        The entries are sorted by the bytes of the name. Only names that begin with `prefix` and
        sort after `after` are listed. Without both, the unnamed objects follow the named ones.
        Names that have `delimiter` behind the prefix are listed as their common prefix, which ends
        with it: one entry with `is_prefix`.

        For the next `limit` entries of a long list, pass the last name as `after`. The cost depends
        on the entries returned, not on the other objects.

        A kept object without a copy has the state "lost", or "missing" while its node is silent. A
        list that may lack objects raises UnavailableError, or LostError after a crash that no
        directory has watched. With `partial`, the logger `objd` warns instead.
        """
        return _listing.Listing(self, prefix, cluster, after, delimiter, partial).take(limit)


def socket_path(socket: str | bytes | os.PathLike[str] | None) -> str | None:
    """Returns the path that connect() uses. None leaves the search to libobj."""
    if socket is None:
        socket = os.environ.get("OBJD_SOCKET") or None
    # An absolute path stays right for children and copies, whatever their working directory.
    path = None if socket is None else os.path.abspath(os.fsdecode(socket))
    if path is not None and "\0" in path:
        raise ValueError(f"{path!r} cannot be a path: it contains a NUL character")
    return path


def connect(socket: str | os.PathLike[str] | None = None, *, read_only: bool = False) -> Store:
    """Connects to a running daemon. Raises ConnectionError if there is none.

    The default socket is $OBJD_SOCKET, which objrun sets; else this user's; else the machine's.

    The stores of a process share one session with their daemon, so a further call is cheap. Closing
    one store leaves the others open, and the session ends with its last store and value.
    """
    store = Store(socket_path(socket), read_only)
    store._lets_session_end = True
    store._reconnect()
    return store


def connect_alone(socket: str | None) -> Store:
    """Like connect(), but the store has a session of its own."""
    store = Store(socket_path(socket))
    store._connect()
    return store


def start(memory: str | int = "10%", **settings: object) -> Store:
    """Starts a private daemon and connects to it. Raises StartError if it does not start.

    `memory` is a number of bytes, a size such as "1G", or a share of the machine's memory. Other
    keywords are settings of objd.conf(5), such as spill_directory="/scratch/spill". The daemon ends
    when the store is closed or dropped, or when this process ends in any way, even by SIGKILL.

    No configuration file is read unless `config` names one. Children and pickled copies of the
    store cannot stop the daemon. The call runs the `objd` that was installed with the package, or
    else the one in PATH.

    If a node of a cluster reads over TCP although its host has an RDMA device, the logger "objd"
    warns once, with the cause and the fix. It does so in this call, or from a thread when a port or
    a path fails later. transport="ucx" chooses TCP without a warning.
    """
    given = {name: value for name, value in settings.items() if value is not None}
    daemon = PrivateDaemon({"object_store_memory": memory, **given})
    try:
        store = connect_alone(daemon.socket)
        if "listen" in given or "config" in given:  # otherwise it has no cluster
            daemon.tcp_warning.listen(_reports.Node(store).uses_rdma)
    except BaseException:
        daemon.stop()
        raise
    store._daemon = daemon
    return store
