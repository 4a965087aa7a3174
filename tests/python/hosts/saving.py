# SPDX-License-Identifier: Apache-2.0
"""A small state, and the ways in which the tests of checkpoints save and load it."""
import contextlib
import json
import threading

import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.checkpoint.staging import DefaultStager, StagingOptions

import support
from objd.torch import CheckpointReader, CheckpointWriter
from support import DEADLINE, wait_until


def state_of(step, **more):
    return {"w": torch.arange(6).view(3, 2).bfloat16() + step % 100, "step": step,
            "none": torch.zeros(0, 2), **more}


def save(store, number, name="run", planner=None, more=None, **options):
    dcp.save(state_of(number, **more or {}), planner=planner,
             storage_writer=CheckpointWriter(store, name, **options))


def loaded(store, name="run", planner=None, **options):
    state = {"w": torch.zeros(2, 3).t(), "step": -1, "none": torch.zeros(0, 2)}
    dcp.load(state, storage_reader=CheckpointReader(store, name, **options), planner=planner)
    assert torch.equal(state["w"], torch.arange(6.0).view(3, 2) + state["step"] % 100)
    return state["step"]


def scopes(store):
    return json.loads(support.objctl(store, "scopes", "--json"))["scopes"]


def assert_only_checkpoints_stay(store, count):
    wait_until(lambda: [(each["lasting"], each["members"]) for each in scopes(store)
                        if each["objects"] or each["members"] or each["lasting"]]
               == [(True, 0)] * count)
    assert len(CheckpointReader(store, "run").checkpoints()) == count


def pausing(base, method):
    """Returns a planner that waits in that method until its `go_on` is set."""
    def pause(self, *arguments, **options):
        self.has_come.set()
        assert self.go_on.wait(DEADLINE)
        return getattr(base, method)(self, *arguments, **options)

    pause.__wrapped__ = getattr(base, method)  # PyTorch looks at the signature
    return type("Pausing", (base,), {method: pause, "has_come": threading.Event(),
                                     "go_on": threading.Event()})()


def save_in_thread(state, **options):
    dcp.async_save(state, **options).result()


def save_with_stager(state, **options):
    in_background = StagingOptions(use_pinned_memory=False, use_non_blocking_copy=False)
    with contextlib.closing(DefaultStager(in_background)) as stager:
        dcp.async_save(state, async_stager=stager, **options).upload_completion.result()
