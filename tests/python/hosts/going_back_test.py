# SPDX-License-Identifier: Apache-2.0
"""Runs that go back or lose their trainer: which save is the newest, and what samplers load."""
import contextlib
import datetime
import threading
import time

import pytest
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.checkpoint.staging import DefaultStager, StagingOptions

import objd
from saving import (
    assert_only_checkpoints_stay, loaded, pausing, save, save_in_thread, save_with_stager,
    state_of)
from objd.torch import CheckpointReader, CheckpointWriter, Dataset
from ranks import run_ranks
from released import checkpoints as released
from support import DEADLINE, Background, kill, private_nodes, wait_until

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


def steps(store):
    return [each.step for each in CheckpointReader(store, "run").checkpoints()]


def follow(store, after, timeout=0, **options):
    """Returns the step and its content."""
    state = state_of(0)
    step = CheckpointReader(store, "run").load_newer(state, after, timeout=timeout, **options)
    return step, state["step"]


@pytest.mark.parametrize("call", [dcp.save, save_in_thread, save_with_stager])
@pytest.mark.parametrize("is_new_job", [False, True])
def test_the_save_that_has_returned_last_is_loaded(nodes, monkeypatch, call, is_new_job):
    history = []
    for number, step in enumerate([400, 600, 200, 300, 300, 0, None, 500]):
        if is_new_job:  # whose clock is earlier each time
            monkeypatch.setattr(objd.torch._saves, "_PROCESS", f"job{number}")
            monkeypatch.setattr(time, "time_ns", lambda: 100 - number)
        if step is None and call is save_with_stager:  # that is refused
            continue
        call(state_of(number), storage_writer=CheckpointWriter(nodes[number % 2], "run", step=step))
        history.insert(0, step)
        assert (loaded(nodes[0]), steps(nodes[1])) == (number, history[:2])
    assert_only_checkpoints_stay(nodes[0], 2)


@pytest.mark.parametrize("method", ["set_up_planner", "resolve_data"])
@pytest.mark.parametrize("slow", [5, 15, 30])
def test_steps_order_the_saves_that_overlap(node, monkeypatch, method, slow):
    save(node, 99, step=99)
    planner = pausing(dcp.DefaultSavePlanner, method)
    first = Background(lambda: save(node, slow, step=slow, keep=4, planner=planner))
    assert planner.has_come.wait(DEADLINE)
    monkeypatch.setattr(objd.torch._saves, "_PROCESS", "another")
    for step in 10, 20:
        save(node, step, step=step, keep=4)
    planner.go_on.set()
    assert first.result() is None
    assert steps(node) == [*sorted([slow, 10, 20], reverse=True), 99]


def test_a_save_with_a_slow_stager_overlaps_the_next(store):
    class Slow(DefaultStager):
        def _stage(self, *arguments, **options):
            assert go_on.wait(DEADLINE)
            return super()._stage(*arguments, **options)

    go_on = threading.Event()
    with contextlib.closing(Slow(StagingOptions(False, False, True, False))) as stager:
        first = dcp.async_save(state_of(1), async_stager=stager,
                               storage_writer=CheckpointWriter(store, "run", step=1))
        save(store, 2, step=2)
        go_on.set()
        first.upload_completion.result()
    assert steps(store) == [2, 1]


def test_a_run_goes_back_behind_a_killed_writer_and_behind_release_0_3(node, monkeypatch):
    released.load(node, released.PACKED)
    with monkeypatch.context() as patch:
        patch.setattr(objd.torch._saves, "_PROCESS", "killed")
        patch.setattr(objd.torch._saves.Saves, "_enter", lambda *_: None)
        save(node, 600, step=600)
    save(node, 0, step=0, keep=4)
    assert steps(node) == [0, 600, 2, 1]
    node.delete("run/saves")
    assert steps(node)[:2] == [0, 600]  # the commits alone have that order too


def test_samplers_follow_a_run_that_goes_back(nodes):
    trainer, sampler = nodes
    save(trainer, 1, step=600, keep=1)
    with pytest.raises(TimeoutError):
        follow(sampler, 700)
    for number, step in enumerate([100, 200, 300], 2):
        save(trainer, number, step=step, keep=1)
    assert follow(sampler, 600) == (300, 4)
    for after in 300, 700:
        with pytest.raises(TimeoutError):
            follow(sampler, after)
    waiting = Background(lambda: follow(sampler, 300, DEADLINE))
    save(trainer, 5, step=300, keep=1)
    assert waiting.result() == (300, 5)
    CheckpointWriter(trainer, "run").delete()
    save(trainer, 6, step=1)
    assert follow(sampler, 300) == (1, 6)


@pytest.mark.parametrize("is_loading", [False, True])
def test_a_sampler_outlives_the_node_of_its_trainer(is_loading, caplog):
    with private_nodes({"node_loss_timeout_s": 3}, {}) as (sampler, trainer):
        save(trainer, 2, step=2, replicas=1)
        planner = pausing(dcp.DefaultLoadPlanner, "set_up_planner")
        if not is_loading:
            kill(trainer)
            with pytest.raises(TimeoutError):
                follow(sampler, 1, timeout=1)
        waiting = Background(lambda: follow(sampler, 1, None, planner=planner))
        if is_loading:
            assert planner.has_come.wait(DEADLINE)
            kill(trainer)
        planner.go_on.set()
        with pytest.raises(objd.LostError):
            wait_until(lambda: not CheckpointReader(sampler, "run").exists())
        with pytest.raises(TimeoutError, match=r"\(step 2\) is lost"):
            follow(sampler, 1)
        save(sampler, 3, step=2)
        assert waiting.result() == (2, 3)
        assert ("is tried again" in caplog.text) == is_loading


def test_a_load_that_was_cut_short_is_no_timeout(store):
    class Deleting(dcp.DefaultLoadPlanner):
        def create_local_plan(self):
            store.delete_prefix("run/shards/")
            return super().create_local_plan()

    save(store, 2, step=2)
    with pytest.raises(dcp.CheckpointException, match="is lost"):
        follow(store, 1, planner=Deleting())


def test_a_wait_outlasts_the_timeout_of_its_group(nodes):
    def run(rank):
        group = torch.distributed.new_group([0, 1], datetime.timedelta(seconds=4))
        if rank == 2:
            time.sleep(6)
            dcp.save(state_of(7), no_dist=True,
                     storage_writer=CheckpointWriter(nodes[0], "run", step=7))
        else:
            assert follow(nodes[rank], 0, DEADLINE, process_group=group) == (7, 7)

    run_ranks(3, run)


def test_closing_the_store_ends_a_wait(store):
    with objd.connect(store.socket) as own:
        waiting = Background(lambda: follow(own, 0, None))
        waiting.wait_until_blocked()
    assert isinstance(waiting.result(), objd.ClosedError)


def test_more_replicas_than_nodes_are_warned_of_before_the_wait(caplog):
    with private_nodes({}) as (alone,):
        with pytest.raises(dcp.CheckpointException):
            save(alone, 1, replicas=2, timeout=0.1)
        with pytest.raises(objd.Error):
            Dataset(alone, "set", [1], replicas=2, timeout=0)
    assert caplog.text.count("replicas=2, and the cluster has 1") == 2
