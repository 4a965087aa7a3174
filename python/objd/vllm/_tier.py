# SPDX-License-Identifier: Apache-2.0
"""objd as the tier behind the host memory of vLLM's offloading connector.

A page is one row of that memory. The scheduler's thread calls all methods, so only drain_jobs()
and shutdown() wait for objd.
"""
import concurrent.futures
import contextlib
import os
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from vllm.v1.kv_offload.base import LookupResult, OffloadPolicy
from vllm.v1.kv_offload.tiering.base import (JobResult, SecondaryTierManager,
                                             SecondaryTierRequestContext)

from objd.kv._prefix_cache import Hits, PrefixCache
from objd.vllm import _checks

# A read that is too slow ends before its deadline, so that the pages that have arrived count.
_READ_SHARE = 0.8


@dataclass(slots=True)
class _Lookups:
    """What one request has learnt of objd. Another request asks again."""

    answers: dict[bytes, LookupResult] = field(default_factory=dict)
    unsent: list[bytes] = field(default_factory=list)
    has_given_up: bool = False  # objd has let it wait for `timeout` once


@dataclass(slots=True)
class _Call:
    hits: Hits
    request_id: str
    keys: list[bytes]
    began: float = field(default_factory=time.monotonic)


class ObjdTier(SecondaryTierManager):
    """Only ObjdOffloadingConnector can make one, since vLLM's hashes do not name the weights."""

    def __init__(self, *, prefix_of: Callable[[str], str | None], forget: Callable[[str], None],
                 saves: bool, namespace: str = "vllm", socket: str | None = None,
                 timeout: float = 5.0, **of_vllm: Any) -> None:
        """`prefix_of` returns the start of a request's keys, or None if it shares no page."""
        super().__init__(**of_vllm)
        self._prefix_of, self._forget, self._saves = prefix_of, forget, saves
        self._timeout = timeout
        # Saves look up a request's whole prefix, but not the windows and states that it has reused.
        self._saves_touch_all = saves and all(group.sliding_window_size_in_chunks is None
                                              for group in self._offloading_spec.config.groups)
        self._requests: dict[str, _Lookups] = {}
        self._asking: dict[str, _Lookups] = {}  # those with unsent keys
        self._lookups: list[_Call] = []
        self._jobs: dict[Any, _Call] = {}
        self._results: list[Any] = []
        self._late: set[threading.Event] = set()  # of reads that have failed, but not ended
        files = self._take_files()
        self._rows = self._primary_kv_view.cast("B")
        self._cache = PrefixCache(namespace, socket=socket, timeout=_READ_SHARE * timeout,
                                  lookup_timeout=min(1.0, timeout / 2))
        for file, place in files:
            with file:
                self._cache.register(file, self._rows[place])

    def on_new_request(self, req_context: Any) -> Any:
        """With this policy, a save includes the pages that vLLM had cached.

        That keeps them from eviction in objd, and restores those that are lost.
        """
        self._requests[req_context.req_id] = _Lookups()
        return SecondaryTierRequestContext(policy=OffloadPolicy.REQUEST_LEVEL)

    def on_request_finished(self, req_context: Any) -> None:
        name = req_context.req_id
        if not self._saves_touch_all and self._prefix_of(name):
            keys = req_context.get_prefix_keys(req_context.num_prompt_tokens)
            self._cache.touch(self._names(name, keys))
        self._requests.pop(name, None)
        self._asking.pop(name, None)
        self._forget(name)

    def lookup(self, key: bytes, req_context: Any) -> Any:
        request = self._requests[req_context.req_id]
        if request.has_given_up or not self._prefix_of(req_context.req_id):
            return LookupResult.MISS
        if key not in request.answers:
            request.answers[key] = LookupResult.RETRY
            request.unsent.append(key)
            self._asking[req_context.req_id] = request
        return request.answers[key]

    def on_schedule_end(self, context: Any) -> None:
        while self._asking:
            name, request = self._asking.popitem()
            keys, request.unsent = request.unsent, []
            if self._prefix_of(name):
                self._lookups.append(_Call(self._cache.exists(self._names(name, keys)), name, keys))
        for name in context.preempted_req_ids:  # it has saved pages since its lookups
            if name in self._requests:
                self._requests[name] = _Lookups()

    def submit_store(self, job_metadata: Any) -> None:
        self._submit(self._cache.write, job_metadata, self._saves)

    def submit_load(self, job_metadata: Any) -> None:
        self._submit(self._cache.read, job_metadata, job_metadata.materialize())

    def get_finished_jobs(self) -> list[Any]:
        """vLLM calls this before the lookups of each step."""
        now = time.monotonic()
        self._lookups = [each for each in self._lookups if not self._ends_lookup(each, now)]
        for job, call in list(self._jobs.items()):
            if call.hits.done():
                self._finish(job, call, now)
            elif job.is_promotion and now > call.began + self._timeout:
                self._fail_late(job, call)
        results, self._results = self._results, []
        return results

    def drain_jobs(self) -> None:
        concurrent.futures.wait([call.hits for call in self._jobs.values()])
        for ended in self._late:
            ended.wait()

    def shutdown(self) -> None:
        self._cache.close()
        with contextlib.suppress(BufferError):  # vLLM then keeps the memory mapped
            self._rows.release()

    def _take_files(self) -> list[tuple[Any, slice]]:
        """Opens the host memory's files, and unlinks them, so that a killed server leaves none."""
        region = self._offloading_spec._scheduler_mmap
        if region._creator:  # the workers have made theirs elsewhere
            raise _checks.on_other_hosts()
        files = []
        for path, offset, size in region._segments:
            files.append((open(path, "r+b"), slice(offset, offset + size)))
            os.unlink(path)  # the scheduler is the last to map it
        return files

    def _names(self, request_id: str, keys: Iterable[bytes]) -> list[str]:
        prefix = self._prefix_of(request_id)
        return [f"{prefix}{key.hex()}" for key in keys]

    def _submit(self, move: Callable[..., Hits], job: Any, is_wanted: bool) -> None:
        name, size = job.req_context.req_id, self.block_size_bytes
        if is_wanted and self._prefix_of(name) and (keys := list(job.keys)):
            rows = [self._rows[row * size:(row + 1) * size] for row in job.chunk_ids.tolist()]
            self._jobs[job] = _Call(move(self._names(name, keys), rows), name, keys)
        else:
            # A load that has rows, and has not filled them, must not count as a success.
            has_failed = job.is_promotion and is_wanted and bool(job.keys)
            self._results.append(JobResult(job.job_id, not has_failed, transfer_bytes=0))

    def _ends_lookup(self, call: _Call, now: float) -> bool:
        if call.hits.done():
            self._learn(call)
        elif now > call.began + self._timeout:
            self._give_up(call)
        else:
            return False
        return True

    def _finish(self, job: Any, call: _Call, now: float) -> None:
        del self._jobs[job]
        hits, arrived = call.hits.result(), None
        if job.is_promotion:
            self._learn(call)
            if now > call.began + _READ_SHARE * self._timeout and not all(hits):
                self._give_up(call)
            arrived = [key for key, hit in zip(call.keys, hits) if hit]
        self._results.append(JobResult(job.job_id, all(hits), arrived or None,
                                       transfer_time=now - call.began,
                                       transfer_bytes=call.hits.size))

    def _fail_late(self, job: Any, call: _Call) -> None:
        """A frozen daemon may still write to the rows, so they stay objd's until the read ends."""
        del self._jobs[job]
        self._give_up(call)
        ended = threading.Event()
        call.hits.add_done_callback(lambda _: ended.set())
        self._late = {each for each in self._late if not each.is_set()} | {ended}
        self._results.append(JobResult(job.job_id, False, deferred_release=ended))

    def _learn(self, call: _Call) -> None:
        if request := self._requests.get(call.request_id):
            request.answers.update((key, LookupResult.HIT if hit else LookupResult.MISS)
                                   for key, hit in zip(call.keys, call.hits.result()))

    def _give_up(self, call: _Call) -> None:
        if request := self._requests.get(call.request_id):
            request.has_given_up = True
