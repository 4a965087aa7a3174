# SPDX-License-Identifier: Apache-2.0
"""The connector's half in each of vLLM's workers, which moves the pages of one rank."""
import concurrent.futures
import time
from collections.abc import Iterable
from typing import Any

import torch

from objd.kv._prefix_cache import PrefixCache, leading_hits
from objd.vllm import _engine, _keys, _weights
from objd.vllm._keys import FINGERPRINT_BITS
from objd.vllm._steps import DONE, Pages, Step, encode

# An engine whose requests all wait makes empty steps, which would take the GIL from the transfers.
_IDLE_SECONDS = 0.005


class WorkerHalf:
    def __init__(self, config: Any, worker: Any, layers: dict[str, Any], *,
                 namespace: str = "vllm", timeout: float = 5.0, **options: Any) -> None:
        self._worker = worker
        self._ranks: int = config.parallel_config.world_size
        self._rank: int = worker.rank % self._ranks
        self._timeout = timeout
        tensors, shapes = by_block(layers, worker.model_runner.kv_cache_config)
        modules = config.compilation_config.static_forward_context
        backends = [type(getattr(modules.get(name), "impl", None)) for name in sorted(layers)]
        self._settings = _keys.digest(_keys.settings(config), shapes, backends)
        self._cache = PrefixCache(f"{namespace}:{self._rank}", timeout=timeout, **options)
        try:
            self._layout = self._cache.register_layout(tensors)
        except ValueError as error:
            self._cache.close()
            raise _engine.refusal(f"the layout {shapes[0]}", str(error)) from None
        self._epoch = 0  # 0 between two epochs
        self._holds: dict[int, Any] = {}
        self._deadlines: dict[int, float] = {}  # of the holds without an answer
        self._loads: dict[int, tuple[Any, Pages]] = {}
        self._saves: list[tuple[Any, Pages]] = []
        self._unsent: dict[int, set[int]] = {}  # for each job that is not released
        self._outbox: set[str] = set()
        self._failed_blocks: set[int] = set()
        self._is_idle = False
        _engine.call_before(worker.get_model(), "load_weights", self._end_epoch)
        for method in ("load_model", "reload_weights", "update_weights", "finish_weight_update"):
            _engine.call_before(worker, method, self._end_epoch)
        _engine.call_before(worker, "sleep", self._leave_blocks)

    def prepare(self, step: Step) -> None:
        """Ends all use of the blocks that the step overwrites. A second call does nothing."""
        for job in step.released:
            self._release(job)
        running = []
        for write, pages in self._saves:
            if step.overwritten and not step.overwritten.isdisjoint(pages.blocks):
                write.detach()
            elif not write.done():
                running.append((write, pages))
        self._saves = running

    def start(self, step: Step) -> None:
        self._is_idle = step.is_idle
        if step.identify:
            self._start_epoch(*step.identify)
        for job, pages in step.holds.items():
            self._open(job, len(pages.keys))
            if pages.keys and pages.epoch == self._epoch:
                self._holds[job] = self._cache.hold(pages.keys, seconds=None)
                self._deadlines[job] = time.monotonic() + self._timeout
            else:
                self._answer(job, ())
        for job, pages in step.loads.items():
            self._open(job, 1)
            read = self._cache.read(pages.keys, self._layout.blocks(pages.blocks))
            self._loads[job] = read, pages

    def save(self, step: Step) -> None:
        for pages in step.saves:
            if pages.keys and pages.epoch == self._epoch:
                write = self._cache.write(pages.keys, self._layout.blocks(pages.blocks))
                self._saves.append((write, pages))

    def take_answers(self) -> set[str]:
        if self._is_idle and not self._outbox:
            running = [self._holds[job] for job in self._deadlines]
            running += [read for read, _ in self._loads.values()]
            concurrent.futures.wait(running, _IDLE_SECONDS, concurrent.futures.FIRST_COMPLETED)
        for job, deadline in list(self._deadlines.items()):
            hold = self._holds[job]
            if hold.done() or deadline < time.monotonic():
                del self._deadlines[job]
                self._answer(job, range(leading_hits(hold.result()) if hold.done() else 0))
        for job, (read, pages) in list(self._loads.items()):
            if read.done():
                del self._loads[job]
                is_good = all(read.result()) and pages.epoch == self._epoch
                self._answer(job, [0] if is_good else [])
                self._failed_blocks.update([] if is_good else pages.blocks)
        answers, self._outbox = self._outbox, set()
        return answers

    def take_failed_blocks(self) -> set[int]:
        blocks, self._failed_blocks = self._failed_blocks, set()
        return blocks

    def close(self) -> None:
        for job in list(self._unsent):
            self._release(job)
        self._cache.close()

    def _open(self, job: int, size: int) -> None:
        self._unsent[job] = {DONE, *range(size)}

    def _answer(self, job: int, members: Iterable[int]) -> None:
        sent = {DONE, *members}
        self._unsent[job] -= sent
        self._outbox |= encode(job, sent)

    def _release(self, job: int) -> None:
        if load := self._loads.pop(job, None):
            load[0].result()  # a copy from held pages, which does not wait for objd
        if hold := self._holds.pop(job, None):
            hold.release()
        if job == self._epoch:
            self._epoch = 0
        self._deadlines.pop(job, None)
        self._outbox |= encode(job, self._unsent.pop(job, ()))

    def _start_epoch(self, job: int, epoch: int) -> None:
        """A rank's pages depend on the weights of all ranks, so each clears bits of its own."""
        model = self._worker.model_runner.model_config
        fingerprint = int(_keys.digest(
            self._settings, _weights.source(model),
            _keys.weights(self._worker.get_model())), 16)
        zeros = {self._rank * FINGERPRINT_BITS + bit for bit in range(FINGERPRINT_BITS)
                 if not fingerprint >> bit & 1}
        self._open(job, self._ranks * FINGERPRINT_BITS)
        self._answer(job, self._unsent[job] - zeros)
        self._open(epoch, 0)
        self._epoch = epoch

    def _end_epoch(self) -> None:
        self._release(self._epoch)

    def _leave_blocks(self) -> None:
        """A worker that goes to sleep unmaps its blocks."""
        self._end_epoch()
        concurrent.futures.wait([read for read, _ in self._loads.values()])
        for write, _ in self._saves:
            write.detach()


def by_block(layers: dict[str, Any], config: Any) -> tuple[list[Any], list[object]]:
    """Returns views whose first dimension is the block, and what tells their layout from others."""
    if len(config.kv_cache_groups) != 1:
        raise _engine.refusal(f"a model with {len(config.kv_cache_groups)} KV cache groups")
    tensors: list[Any] = []
    shapes: list[object] = []
    # Layers may share a tensor.
    for name in {id(layers[name]): name for name in sorted(layers)}.values():
        if not isinstance(layer := layers[name], torch.Tensor):
            raise _engine.refusal(f"the layer {name}, whose state is not one tensor")
        for part in layer if len(layer) == 2 else [layer]:  # keys and values
            if len(part) % config.num_blocks:
                raise _engine.refusal(
                    f"the layer {name}, whose shape {tuple(layer.shape)} does not start with its "
                    f"{config.num_blocks} blocks", "choose another attention backend")
            part = part.unflatten(0, (config.num_blocks, -1))  # a kernel may have smaller blocks
            order = sorted(range(1, part.dim()), key=part.stride, reverse=True)
            tensors.append(part.permute(0, *order))
            shapes.append((name, part.dtype, tuple(part.shape[1:]), order))
    return tensors, shapes
