# SPDX-License-Identifier: Apache-2.0
"""The connector's half in vLLM's scheduler, which decides what moves. It never calls objd.

A request waits until all ranks hold its pages, gets blocks, waits for the load, and then runs.
vLLM schedules other requests during both waits.
"""
import itertools
import math
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from vllm.v1.request import RequestStatus

from objd.vllm import _engine
from objd.vllm._keys import RequestKeys, digest
from objd.vllm._steps import DONE, Pages, Step, take_answers

_HOLDS_MAX = 64  # vLLM asks about its whole queue, whose end would use up the memory for holds
_HOLD_SECONDS = 30.0
_NULL_BLOCK = 0  # stands for the blocks that have left a sliding window


@dataclass
class _Lookup:
    job: int
    first: int
    end: int | None = None  # after the last page that all ranks hold, once they have answered
    expiry: float = math.inf


@dataclass(eq=False)
class _Request:
    request: Any
    salt: str | None  # the client's
    keys: RequestKeys
    epoch: int
    lookup: _Lookup | None = None
    load: int | None = None
    may_load: bool = True
    saved: int = 0  # the leading pages that need no save

    def turn(self) -> tuple[int, float]:
        return self.request.priority, self.request.arrival_time


class SchedulerHalf:
    def __init__(self, config: Any, scheduler: Any) -> None:
        self._config = config
        self._scheduler = scheduler
        self._page_size: int = config.cache_config.block_size
        self._step = Step()
        self._numbers = itertools.count(1)
        self._jobs: dict[int, tuple[set[int], Callable[[set[int]], None]]] = {}
        self._requests: dict[str, _Request] = {}
        self._holding: set[_Request] = set()  # with a hold, and without blocks
        self._parked: set[_Request] = set()  # with blocks for a load, and not yet running
        self._short: set[_Request] = set()  # preempted, or has found too few free blocks
        self._received: set[str] = set()
        self._epoch = 0  # 0 between two epochs
        self._fingerprint = ""  # empty until the workers have sent that of the epoch
        self._first_fingerprint = ""
        self._has_new_weights = False
        self._epoch_salt = ""  # hides the blocks of earlier epochs in vLLM's own prefix cache
        # vLLM demands this call from a program that has written to the parameters by itself.
        _engine.call_before(scheduler, "reset_prefix_cache", self.end_epoch)

    def end_epoch(self) -> None:
        if self._epoch:
            self._release(self._epoch)
            self._epoch, self._fingerprint, self._epoch_salt = 0, "", uuid.uuid4().hex
            for state in list(self._holding):
                self._drop_lookup(state)

    def match(self, request: Any, computed: int) -> int | None:
        """Returns how many further tokens all ranks hold, or None if the request must wait."""
        if request.skip_reading_external_kv:
            # vLLM runs it now, with the blocks that it has found under the salt that it had.
            if request.prefix_cache_hit_limit == 0:
                self._enter_epoch(request)
            return 0
        if (state := self._enter_epoch(request)) is None:
            return None
        self._parked.discard(state)
        if request.status == RequestStatus.PREEMPTED:
            state.saved = 0  # the reuse of its blocks may have cut a save short
            self._short.add(state)
        first, lookup = computed // self._page_size, state.lookup
        if lookup and first < lookup.first:
            # vLLM has evicted some of its own hits, and may evict more during the next lookup.
            self._drop_lookup(state)
            first, lookup = 0, None
        if lookup is None and request.num_tokens > self._page_size:
            self._look_up(state, first)
            return None
        end = lookup.end if lookup else 0
        # vLLM reorders the requests that it skips, so small ones could starve a large one.
        if end is None or any(each.turn() < state.turn() for each in self._short):
            return None
        self._short.add(state)  # until allocated()
        if not self._has_room(state):
            return None
        return 0 if computed % self._page_size else max(0, end - first) * self._page_size

    def allocated(self, request: Any, tokens: int) -> None:
        if (state := self._requests.get(request.request_id)) is None:
            return
        self._short.discard(state)
        if tokens:
            self._load(state, tokens // self._page_size)
        else:
            self._parked.discard(state)
            self._drop_lookup(state)
            state.may_load = False  # vLLM may lose the output of a preempted request that loads

    def finished(self, request: Any) -> None:
        if state := self._requests.pop(request.request_id, None):
            if state.load:
                self._step.released.append(state.load)  # its answer is still needed
            self._short.discard(state)
            self._parked.discard(state)
            self._drop_lookup(state)

    def take_step(self, output: Any) -> Step:
        for new in output.scheduled_new_reqs:
            self._step.overwritten.update(
                new.block_ids[0][new.num_computed_tokens // self._page_size:])
            self._save(new.req_id, new.num_computed_tokens, output)
        old = output.scheduled_cached_reqs
        for name, blocks, computed in zip(old.req_ids, old.new_block_ids, old.num_computed_tokens):
            self._step.overwritten.update(blocks[0] if blocks else ())
            self._save(name, computed, output)
        for state in list(self._holding):
            if state.lookup and state.lookup.expiry < time.monotonic():
                self._drop_lookup(state)
        step, self._step = self._step, Step()
        step.is_idle = not output.total_num_scheduled_tokens
        return step

    def receive(self, ids: set[str]) -> None:
        """Replaces the workers' answers in `ids` with the requests whose loads have ended."""
        for job, members in sorted(take_answers(ids).items()):
            if job in self._jobs:
                answer, on_answer = self._jobs[job]
                answer |= members
                if DONE in answer:
                    del self._jobs[job]
                    on_answer(answer - {DONE})
        ids |= self._received
        self._received.clear()

    def _start(self, on_answer: Callable[[set[int]], None]) -> int:
        job = next(self._numbers)
        self._jobs[job] = set(), on_answer
        return job

    def _release(self, job: int) -> None:
        self._jobs.pop(job, None)
        self._step.released.append(job)

    def _start_epoch(self) -> None:
        def on_answer(bits: set[int]) -> None:
            self._release(job)
            if self._epoch == epoch:
                self._fingerprint = digest(sorted(bits))
                self._first_fingerprint = self._first_fingerprint or self._fingerprint
                self._has_new_weights |= self._fingerprint != self._first_fingerprint

        job = self._start(on_answer)
        self._epoch = epoch = self._start(lambda _: self.end_epoch())
        self._step.identify = job, epoch

    def _enter_epoch(self, request: Any) -> _Request | None:
        """Returns None if vLLM must ask again, after a new search of its own cache."""
        if not self._epoch:
            self._start_epoch()
        if not self._fingerprint:
            return None
        old = self._requests.get(request.request_id)
        if old and old.epoch == self._epoch:
            return old
        self.finished(request)
        salt = old.salt if old else request.cache_salt
        # vLLM's cache of encoded images outlives the weights that have encoded them.
        keys = RequestKeys(request, self._page_size, digest(self._fingerprint, salt),
                           with_media=not self._has_new_weights)
        state = _Request(request, salt, keys, self._epoch, may_load=not old or old.may_load)
        self._requests[request.request_id] = state
        if not self._epoch_salt:
            return state
        _engine.set_salt(request, digest(self._epoch_salt, salt))
        return None

    def _look_up(self, state: _Request, first: int) -> None:
        """Asks even for no pages, since the end of the epoch would arrive before the answer."""
        def on_answer(held: set[int]) -> None:
            lookup.end = first + len(held) if held else 0
            lookup.expiry = time.monotonic() + _HOLD_SECONDS
            if not held:
                self._holding.discard(state)
                self._release(lookup.job)

        request, keys = state.request, []
        if (state.may_load and self._config.kv_transfer_config.is_kv_consumer
                and getattr(request.sampling_params, "prompt_logprobs", None) is None):
            if len(self._holding) >= _HOLDS_MAX and state not in self._short:
                return
            # vLLM must compute the last token, for its logits.
            keys = state.keys.between(first, (request.num_tokens - 1) // self._page_size)
        state.lookup = lookup = _Lookup(self._start(on_answer), first)
        self._holding.add(state)
        self._step.holds[lookup.job] = Pages(state.epoch, keys)

    def _drop_lookup(self, state: _Request) -> None:
        if state.lookup:
            self._release(state.lookup.job)
        state.lookup = None
        self._holding.discard(state)

    def _has_room(self, state: _Request) -> bool:
        """vLLM cannot preempt a parked request, and stops at the first one that does not fit.

        So a request that could never fit beside the parked ones would block the queue for ever.
        """
        blocks = sum(each.request.num_tokens // self._page_size + 2
                     for each in (state, *self._parked))
        return not self._parked or bool(blocks < self._config.cache_config.num_gpu_blocks)

    def _load(self, state: _Request, count: int) -> None:
        def on_answer(success: set[int]) -> None:
            self._release(job)
            self._drop_lookup(state)
            state.load = None
            state.may_load = bool(success) or state.epoch != self._epoch
            if success and count == end:
                state.saved = end
            if self._scheduler.requests.get(request.request_id) is request:  # vLLM still has it
                self._received.add(request.request_id)

        assert state.lookup and state.lookup.end
        request, end = state.request, state.lookup.end
        state.load = job = self._start(on_answer)
        self._step.loads[job] = self._pages(state, end - count, end)
        self._step.overwritten.update(self._blocks(state)[end - count:])
        self._holding.remove(state)
        self._parked.add(state)

    def _save(self, name: str, computed: int, output: Any) -> None:
        """Includes the hits of vLLM's own cache, which objd may have evicted since their save."""
        state = self._requests.get(name)
        if state and state.epoch == self._epoch and self._config.kv_transfer_config.is_kv_producer:
            # Speculated tokens are scheduled too, but are not yet the request's.
            tokens = min(computed + output.num_scheduled_tokens[name], state.request.num_tokens)
            if (end := tokens // self._page_size) > state.saved:
                self._step.saves.append(self._pages(state, state.saved, end))
                state.saved = end

    def _pages(self, state: _Request, first: int, end: int) -> Pages:
        pairs = zip(state.keys.between(first, end), self._blocks(state)[first:end])
        blocks = {key: block for key, block in pairs if block != _NULL_BLOCK}
        return Pages(state.epoch, list(blocks), list(blocks.values()))

    def _blocks(self, state: _Request) -> Any:
        return self._scheduler.kv_cache_manager.get_block_ids(state.request.request_id)[0]
