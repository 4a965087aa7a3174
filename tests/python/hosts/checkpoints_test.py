# SPDX-License-Identifier: Apache-2.0
"""Checkpoints with the real PyTorch: their order, failures at each step, traffic and exports."""
import contextlib
import gc
import itertools
import logging
import os
import pathlib
import random
import signal
import subprocess
import sys
import time
import uuid

import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.checkpoint.state_dict_saver import AsyncCheckpointerType
from torch.distributed.tensor import Replicate, Shard
from torch.multiprocessing.reductions import StorageWeakRef

import objd
import support
from objd.torch import CheckpointReader, CheckpointWriter
from ranks import run_ranks, spread
from released import checkpoints as released
from saving import (
    assert_only_checkpoints_stay, loaded, pausing, save, save_in_thread, save_with_stager, state_of)
from support import DEADLINE, MIB, Background, private_nodes, stopped, wait_until

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


def test_the_last_checkpoints_stay_and_a_failed_save_leaves_nothing(node):
    assert not CheckpointReader(node, "run").exists()
    with pytest.raises(dcp.CheckpointException, match="'run': 0 checkpoints"):
        loaded(node)
    for step in range(4):
        save(node, step)
    with pytest.raises(dcp.CheckpointException, match="TooLarge"):
        save(node, 4, more={"large": torch.zeros(10 * MIB)})
    assert (loaded(node), loaded(node, back=1)) == (3, 2)
    assert_only_checkpoints_stay(node, 2)
    CheckpointWriter(node, "run").delete()
    assert node.list("run/") == [] and not CheckpointReader(node, "run").exists()


def test_a_load_checks_all_shards_once_and_contacts_only_the_nodes_that_it_reads():
    def sockets(store):
        folder = f"/proc/{support.status(store)['pid']}/fd"
        return sum(entry.is_symlink() and "socket:" in os.path.realpath(entry)
                   for entry in os.scandir(folder))

    with private_nodes(*[{"warm_connections": 0}] * 10) as stores:
        writers = [CheckpointWriter(store, "run", replicas=1) for store in stores]
        planners = [dcp.DefaultSavePlanner() for _ in stores]
        for rank, planner in enumerate(planners):
            planner.set_up_planner({f"w{rank}": torch.tensor([rank])}, is_coordinator=rank == 0)
        plans, metadata = planners[0].create_global_plan([p.create_local_plan() for p in planners])
        ranks = zip(writers, writers[0].prepare_global_plan(plans), planners)
        writers[0].finish(metadata, [each.write_data(*more).wait() for each, *more in ranks])

        before, state = sockets(stores[5]), {"w5": torch.tensor([0])}
        dcp.load(state, storage_reader=CheckpointReader(stores[5], "run"), no_dist=True)
        time.sleep(1)
        assert state["w5"] == 5 and sockets(stores[5]) - before <= 12

        stores[9].delete(next(entry.name for entry in stores[9].list("run/shards/", cluster=False)))
        CheckpointReader(stores[5], "run").read_metadata()
        with pytest.raises(dcp.CheckpointException, match="no older one is whole"):
            dcp.load(state, storage_reader=CheckpointReader(stores[5], "run"), no_dist=True)


PLANNER_OPTIONS = [{}, {"enable_plan_caching": True}, {"flatten_state_dict": False},
                   {"flatten_sharded_tensors": False},
                   {"dedup_save_to_lowest_rank": True, "enable_plan_caching": True}]


def save_and_load_series(store, options, save_call, ranks=1):
    """PyTorch caches plans by the name of the planner's class, which a process must import."""
    planner = dcp.DefaultSavePlanner
    if save_call is not save_in_process:
        planner = type(uuid.uuid4().hex, (planner,), {})
    for step, name in enumerate(["run"] * 4 + ["other"] * 2):
        whole = torch.arange(35.0).view(5, 7) + step
        state = state_of(step, rows=spread(whole, Shard(0)) if ranks > 1 else whole)
        if step > 2:
            state["later"] = torch.ones(3)
        save_call(state, storage_writer=CheckpointWriter(store, name, keep=1, step=step),
                  planner=planner(**options))
        target = {"rows": spread(0 * whole, Shard(1)) if ranks > 1 else 0 * whole}
        assert CheckpointReader(store, name).load_newer(target, step - 1) == step
        assert torch.equal(target["rows"].full_tensor() if ranks > 1 else target["rows"], whole)


def save_in_process(state, **options):
    dcp.async_save(state, async_checkpointer_type=AsyncCheckpointerType.PROCESS, **options).result()


def end_saving_process():
    torch.distributed.checkpoint._async_process_executor._CHECKPOINT_PROCESS = None


@pytest.mark.parametrize("ranks", [1, 2])
def test_each_planner_option_with_each_kind_of_save(nodes, ranks):
    calls = [dcp.save, save_in_thread, save_with_stager]
    if ranks > 1:  # it needs a process group
        calls.append(save_in_process)

    def run(rank):
        for options, call in itertools.product(PLANNER_OPTIONS, calls):
            save_and_load_series(nodes[rank], options, call, ranks)
            if rank == 0:
                CheckpointWriter(nodes[0], "other").delete()
                [kept] = CheckpointReader(nodes[0], "run").checkpoints()
                assert (kept.step, kept.copies) == (3, 2)
                CheckpointWriter(nodes[0], "run").delete()
        end_saving_process()

    if ranks == 1:
        run(0)
    else:
        run_ranks(ranks, run)
    assert_only_checkpoints_stay(nodes[0], 0)


def test_saves_in_a_process_keep_their_order_also_with_cached_plans(nodes):
    def run(rank):
        writer = CheckpointWriter(nodes[rank], "run", keep=9)
        for step in range(4):
            future = dcp.async_save(state_of(step), storage_writer=writer,
                                    planner=dcp.DefaultSavePlanner(enable_plan_caching=step < 3),
                                    async_checkpointer_type=AsyncCheckpointerType.PROCESS)
            if step == 0:  # this one ends while the process is still starting
                save(nodes[rank], 50, keep=9)
            future.result()
        end_saving_process()

    run_ranks(1, run)
    assert [loaded(nodes[1], back=back) for back in range(5)] == [3, 2, 1, 50, 0]


@pytest.mark.parametrize("method", ["set_up_planner", "create_global_plan", "resolve_data"])
@pytest.mark.parametrize("keep", [1, 2])
def test_a_save_that_ends_late_is_still_the_older_one(node, method, keep):
    writer = CheckpointWriter(node, "run", keep=keep)
    planner = pausing(dcp.DefaultSavePlanner, method)
    first = dcp.async_save(state_of(1), storage_writer=writer, planner=planner)
    assert planner.has_come.wait(DEADLINE)
    dcp.async_save(state_of(2), storage_writer=writer).result()
    planner.go_on.set()
    first.result()
    assert [loaded(node, back=back) for back in range(keep)] == [2, 1][:keep]
    assert_only_checkpoints_stay(node, keep)


def test_a_planner_may_make_a_save_of_its_own(store):
    class Nesting(dcp.DefaultSavePlanner):
        def finish_plan(self, plan):
            save(store, 2)
            return super().finish_plan(plan)

    save(store, 1, planner=Nesting())
    assert (loaded(store), loaded(store, back=1)) == (2, 1)


def test_a_later_job_with_an_earlier_clock_saves_the_newest(store, monkeypatch):
    save(store, 1)
    monkeypatch.setattr(objd.torch._saves, "_PROCESS", "another")
    monkeypatch.setattr(time, "time_ns", lambda: 5)
    save(store, 2)
    assert loaded(store) == 2


def test_steps_are_listed_and_chosen(nodes):
    for step in (5, 10, 20, 30):
        save(nodes[0], step, step=step, keep=3, replicas=1 + (step == 30))
    found = CheckpointReader(nodes[1], "run").checkpoints()
    assert [(each.step, each.copies) for each in found] == [(30, 2), (20, 1), (10, 1)]
    assert found[2].time < found[1].time < found[0].time
    assert 0 < time.time() - found[0].time.timestamp() < 600 and 12 < found[0].size < 2000
    assert [loaded(nodes[1], **each) for each in ({}, {"step": 20}, {"step": 20, "back": 1})] \
        == [30, 20, 10]
    with pytest.raises(dcp.CheckpointException, match=r"steps \[30, 20, 10\]"):
        loaded(nodes[1], step=5)


@pytest.mark.parametrize("call", [dcp.save, save_in_thread])
def test_a_checkpoint_id_must_be_the_name(store, call, caplog):
    writer, reader = CheckpointWriter(store, "run"), CheckpointReader(store, "run")
    with pytest.raises(ValueError, match="'step-1'.*'run'.*step="):
        call(state_of(1), storage_writer=writer, checkpoint_id="step-1")
    assert store.list() == [] and ("objd", logging.ERROR) in [
        each[:2] for each in caplog.record_tuples]
    call(state_of(2), storage_writer=writer, checkpoint_id=pathlib.Path("run"))
    save(store, 3, "other")
    with pytest.raises(ValueError, match="'other'.*'run'"):
        dcp.load(state_of(0), storage_reader=reader, checkpoint_id="other")
    dcp.load(state := state_of(0), storage_reader=reader, checkpoint_id="run")
    assert state["step"] == 2


@pytest.mark.parametrize("kind", AsyncCheckpointerType)
def test_a_save_with_a_stager_needs_a_step(store, kind):
    def run(_):
        options = {"async_checkpointer_type": kind}
        with pytest.raises(dcp.CheckpointException, match="async_stager.*step="):
            save_with_stager(state_of(1), storage_writer=stepless, **options)
        assert store.list() == []
        save_with_stager(state_of(2), storage_writer=CheckpointWriter(store, "run", step=2),
                         **options)
        dcp.save(state_of(3), storage_writer=stepless)
        end_saving_process()

    stepless = CheckpointWriter(store, "run")  # of another process than the rank's
    run_ranks(1, run)
    assert (loaded(store), loaded(store, back=1)) == (3, 2)


def before_each_change(patch, action):
    """Calls `action` with a count before each call that changes the store."""
    calls = itertools.count(1)
    for name in ("put", "put_buffers", "_open_scope", "_end_scope", "_close"):
        def wrapped(*arguments, call=getattr(objd.Store, name), **options):
            action(next(calls))
            return call(*arguments, **options)
        patch.setattr(objd.Store, name, wrapped)


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_save_that_is_cut_short_at_any_call_harms_nothing(node, is_killed):
    def interrupt(count):
        if count == step:
            signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it
            signal.raise_signal(signal.SIGKILL if is_killed else signal.SIGINT)

    def attempt():
        with pytest.MonkeyPatch.context() as patch:
            before_each_change(patch, interrupt)
            save(node, 2 * step + 1, keep=1, grace=1)

    for step in itertools.count(1):
        save(node, 2 * step, keep=1)
        if not is_killed:
            is_cut = True
            with contextlib.suppress(dcp.CheckpointException):
                attempt()
                is_cut = False
            gc.collect()
            assert_only_checkpoints_stay(node, 1)
        elif (child := os.fork()) == 0:
            try:
                attempt()
            finally:
                os._exit(0)
        else:
            is_cut = os.waitpid(child, 0)[1] != 0
        assert loaded(node) in (2 * step, 2 * step + 1)
        if not is_cut:
            break
    assert step > 8 and loaded(node) == 2 * step + 1
    assert_only_checkpoints_stay(node, 1)


def test_ctrl_c_at_any_moment_leaves_nothing_in_a_living_process(node):
    def interrupt(*_):
        raise KeyboardInterrupt

    began = time.monotonic()
    save(node, 0)
    seconds, cut = time.monotonic() - began, 0
    before = signal.signal(signal.SIGALRM, interrupt)
    logging.disable()  # an interrupt in pytest's handler can leave its lock held for later tests
    try:
        for step in range(1, 100):
            try:
                signal.setitimer(signal.ITIMER_REAL, random.Random(step).uniform(1e-4, seconds))
                save(node, step, grace=1)
                signal.setitimer(signal.ITIMER_REAL, 0)
            except (KeyboardInterrupt, dcp.CheckpointException):
                cut += 1
            assert 0 <= loaded(node) <= step
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)
        logging.disable(logging.NOTSET)
    gc.collect()
    assert cut > 0
    assert_only_checkpoints_stay(node, 1 + CheckpointReader(node, "run", back=1).exists())


def test_a_checkpoint_that_is_out_of_reach_or_lost_raises_with_the_way_back():
    with private_nodes({"node_loss_timeout_s": 5}, {}) as (survivor, victim):
        save(survivor, 1, step=1, replicas=1)
        run_ranks(2, lambda rank: save([victim, survivor][rank], 2, step=2, replicas=1,
                                       more={f"own{rank}": torch.ones(MIB // 4)}))
        save(victim, 7, "alone", replicas=1)
        if support.TRANSPORT != "verbs":  # the card of a stopped node goes on answering
            with stopped(victim), pytest.raises(dcp.CheckpointException, match="reach.*back=1"):
                loaded(survivor, timeout=0.5)
        assert loaded(survivor) == 2
        support.kill(victim)
        with pytest.raises(dcp.CheckpointException, match=r"\(step 2\) is lost.*back=1"):
            loaded(survivor)
        for name in ("run", "alone"):
            with pytest.raises(objd.LostError):
                CheckpointReader(survivor, name).exists()
        assert [each.copies for each in CheckpointReader(survivor, "run").checkpoints()] == [0, 1]
        assert loaded(survivor, back=1) == 1

        CheckpointWriter(survivor, "alone").delete()
        assert not CheckpointReader(survivor, "alone").exists()
        save(survivor, 3, step=1)  # the lost one gives way, although its step is higher
        assert (loaded(survivor), loaded(survivor, back=1)) == (3, 1)
        save(survivor, 4)  # objd itself frees no scope while it hears only half of the nodes
        assert_only_checkpoints_stay(survivor, 2)


def test_a_lost_record_raises_too():
    with private_nodes({"node_loss_timeout_s": 2}, {}) as (survivor, victim):
        save(survivor, 1)
        victim.put("run/saves", victim.get("run/saves"), replace=True, replicas=1)
        support.kill(victim)
        with pytest.raises(objd.LostError, match="back=1"):
            wait_until(lambda: not CheckpointReader(survivor, "run").exists())
        assert loaded(survivor, back=1) == 1
        save(survivor, 2)
        assert (loaded(survivor), loaded(survivor, back=1)) == (2, 1)
        assert_only_checkpoints_stay(survivor, 2)


def test_a_node_with_storage_remembers_what_its_crash_has_lost(tmp_path):
    settings = {"spill_directory": tmp_path, "socket": tmp_path / "objd.sock"}
    with support.start(**settings) as store:
        save(store, 1, durable=True)
        save(store, 2)
        support.kill(store)
    with support.start(**settings) as store:
        with pytest.raises(objd.LostError, match="back=1"):
            CheckpointReader(store, "run").exists()
        assert loaded(store, back=1) == 1


def test_a_trainer_goes_on_through_restarts_of_its_daemon(store):
    restarts = Background(lambda: [support.objctl(store, "restart") for _ in range(2)])
    step = 0
    while restarts.is_alive():
        save(store, step := step + 1)
        assert loaded(store) == step
    assert isinstance(restarts.result(), list)
    assert_only_checkpoints_stay(store, min(step, 2))


def assert_is_released(store, step, **options):
    state = released.state(0)
    dcp.load(state, storage_reader=CheckpointReader(store, "run", **options))
    assert repr(state) == repr(released.state(step))


def test_the_checkpoints_of_release_0_2_load_and_give_way(nodes, tmp_path):
    released.load(nodes[0])
    for back, store in itertools.product((0, 1), nodes):
        assert_is_released(store, 2 - back, back=back)
    reader = CheckpointReader(nodes[1], "run")
    assert [(each.step, each.size > 146, each.copies) for each in reader.checkpoints()] \
        == [(None, True, 1)] * 2
    reader.export(tmp_path)
    dcp.load(state := released.state(0), checkpoint_id=tmp_path)
    assert repr(state) == repr(released.state(2))
    save(nodes[1], 3)
    assert loaded(nodes[0]) == 3
    assert_is_released(nodes[0], 2, back=1)
    assert_only_checkpoints_stay(nodes[0], 2)


def test_the_checkpoints_of_release_0_3_load_in_their_stored_order(nodes):
    released.load(nodes[0], released.PACKED)
    for back, store in itertools.product((0, 1), nodes):
        assert_is_released(store, 2 - back, back=back)
    save(nodes[1], 3, keep=3)
    assert [each.step for each in CheckpointReader(nodes[0], "run").checkpoints()] == [None, 2, 1]


@pytest.mark.parametrize("file", [released.OF_0_4, released.OF_0_5], ids=["0.4", "0.5"])
def test_the_checkpoints_of_later_releases_load(nodes, file):
    released.load(nodes[0], file)
    for back, store in itertools.product((0, 1), nodes):
        assert_is_released(store, 1 + back, back=back)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_shards_of_release_0_2_without_their_commit_are_a_lost_checkpoint(node, is_deleted):
    released.load(node)
    node.delete(node.list("run/commits/", cluster=False)[-1].name)
    with pytest.raises(objd.LostError, match="back=1"):
        CheckpointReader(node, "run").exists()
    assert_is_released(node, 1, back=1)
    if is_deleted:
        CheckpointWriter(node, "run").delete()
    else:
        save(node, 3)
    assert_only_checkpoints_stay(node, 0 if is_deleted else 2)


@pytest.mark.parametrize("replicas", [1, 2])
def test_a_store_that_is_too_small_for_keep_says_so_at_once(replicas):
    def run(rank):
        def save_large(step, keep):
            save(nodes[rank], step, keep=keep, replicas=replicas,
                 more={f"own{rank}": torch.ones(3 * MIB // replicas)})

        for step in range(2):
            save_large(step, 2)
        began = time.monotonic()
        with pytest.raises(dcp.CheckpointException, match="keep=2"):
            save_large(2, 2)
        assert time.monotonic() - began < DEADLINE and loaded(nodes[rank]) == 1

    with private_nodes({}, {}) as nodes:
        run_ranks(2, run)


@pytest.mark.parametrize("method", ["set_up_planner", "resolve_tensor"])
def test_a_slow_reader_finishes_its_step_and_a_save_waits_for_that_room(store, method):
    large = {"large": torch.ones(3 * MIB)}
    save(store, 1, keep=1, more=large)
    planner = pausing(dcp.DefaultLoadPlanner, method)
    slow = Background(lambda: loaded(store, planner=planner))
    assert planner.has_come.wait(DEADLINE) and loaded(store) == 1
    save(store, 2, keep=1, more=large)
    third = Background(lambda: save(store, 3, keep=1, more=large))
    wait_until(lambda: support.status(store)["counters"]["out_of_memory"] > 0)
    assert loaded(store) == 2
    planner.go_on.set()
    assert (slow.result(), third.result(), loaded(store)) == (1, None, 3)
    assert_only_checkpoints_stay(store, 1)


def test_a_load_that_fails_in_its_planner_holds_nothing(store):
    save(store, 1)
    reader = CheckpointReader(store, "run")
    with pytest.raises(dcp.CheckpointException, match="Missing key"):
        dcp.load({"other": 0}, storage_reader=reader)
    gc.collect()
    assert_only_checkpoints_stay(store, 1)
    with objd.connect(store.socket, read_only=True) as read_only:
        assert loaded(read_only) == 1


def test_samplers_load_whole_steps_beside_a_faster_trainer(nodes):
    def run(rank):
        group = [torch.distributed.new_group(each) for each in ([0], [1, 2])][rank > 0]
        if rank == 0:
            for step in range(40):
                dcp.save({name: torch.full((4, 6), step) for name in "ab"}, process_group=group,
                         storage_writer=CheckpointWriter(nodes[0], "run", keep=1, step=step))
            return
        state, step = {name: torch.zeros(4, 6).long() for name in "ab"}, None
        reader = CheckpointReader(nodes[rank - 1], "run")
        while step != 39:
            time.sleep(0.02 * rank)
            before = step
            step = reader.load_newer(state, step, timeout=DEADLINE, process_group=group)
            both = [None, None]
            torch.distributed.all_gather_object(both, step, group)
            assert both == [step] * 2 and (before is None or step > before)
            assert all((each == step).all() for each in state.values())
        with pytest.raises(TimeoutError):
            reader.load_newer(state, step, timeout=0, process_group=group)

    run_ranks(3, run)
    assert_only_checkpoints_stay(nodes[0], 1)
    save(nodes[0], 1)
    with pytest.raises(ValueError, match="step="):
        CheckpointReader(nodes[0], "run").load_newer({})


def test_load_newer_waits_in_the_daemon(nodes):
    save(nodes[0], 1, step=1)
    loading = Background(lambda: CheckpointReader(nodes[1], "run").load_newer(state_of(0), 1))
    wait_until(lambda: all(support.status(nodes[1])["waiting"]["gets"] == 1 for _ in range(20)))
    save(nodes[0], 2, step=2)
    assert loading.result() == 2


def test_a_rank_makes_few_objects_of_many_small_shards(store):
    state = {f"w{number}": torch.arange(number + 1, dtype=torch.int16 if number % 2 else None)
             for number in range(300)}
    dcp.save(state, storage_writer=CheckpointWriter(store, "run"))
    assert len(store.list()) <= 4
    target = {name: torch.zeros(2 * len(each))[::2] for name, each in state.items()}
    dcp.load(target, storage_reader=CheckpointReader(store, "run"))
    assert all((target[name] == each).all() for name, each in state.items())


def received(store, sender):
    return sum(each["received_from_bytes"].get(str(support.status(sender)["cluster"]["node"]), 0)
               for each in support.status(store)["cluster"]["traffic"].values())


@pytest.mark.parametrize("count, placements, shape, moved_max", [
    (1, [Shard(0)], None, 1.1), (1, [Shard(1)], None, 1.1),
    (1, [Replicate(), Shard(0)], (2, 2), 1.1), (4, [Replicate()], None, 1.5)],
    ids=["rows", "columns", "hybrid", "16 ranks"])
def test_the_holder_sends_a_tensor_about_once(count, placements, shape, moved_max):
    whole = torch.rand(2048, 2048)

    def run(rank):
        state = {"w": spread(torch.zeros_like(whole), *placements, shape=shape)}
        dcp.load(state, storage_reader=CheckpointReader(readers[rank // 4], "run"))
        right = spread(whole, *placements, shape=shape)
        assert torch.equal(state["w"].to_local(), right.to_local())

    with private_nodes(*[{"same_host": "off"}] * (1 + count)) as (holder, *readers):
        dcp.save({"w": whole}, storage_writer=CheckpointWriter(holder, "run", replicas=1))
        run_ranks(4 * count, run)
        moved = sum(received(each, holder) for each in readers) / whole.nbytes
        assert 1 <= moved <= moved_max


def test_a_small_part_and_a_full_node_need_no_copy():
    state = {"w": torch.rand(1500, 1000), "small": torch.rand(9, 9), "other": torch.rand(900, 900)}
    with private_nodes({"pool": "off"}, {}) as (holder, reader):
        dcp.save(state, storage_writer=CheckpointWriter(holder, "run", replicas=1))
        for names in (["small"], ["w", "other"]):
            target = {name: torch.zeros(state[name].shape[::-1]).t() for name in names}
            dcp.load(target, storage_reader=CheckpointReader(reader, "run"))
            assert all(torch.equal(target[name], state[name]) for name in names)
            assert not reader.list("run/shards/", cluster=False)
            if names == ["small"]:
                reader.put("filling", bytes(30 * MIB))


def test_a_dtensor_takes_its_part_of_a_whole_value(store):
    whole = torch.arange(35.0).view(5, 7)
    store.put("whole", {"w": whole})

    def run(rank):
        state = {"w": spread(0 * whole, Shard(1))}
        store.get_into("whole", state)
        assert torch.equal(state["w"].full_tensor(), whole)
        with pytest.raises(TypeError, match="only a part"):
            store.put(f"shard{rank}", state)

    run_ranks(2, run)


def test_exports_open_in_pytorch_and_safetensors(nodes, tmp_path, monkeypatch):
    def make(scale):
        model = {"flag": torch.tensor([True, scale > 0]), "scalar": torch.tensor(2.5 * scale),
                 "cube": scale * torch.arange(210).view(3, 10, 7), "none": torch.zeros(0, 2),
                 "half": (scale * torch.arange(70.0)).bfloat16()}
        return {"model": model, "optimizer": {"rate": 0.5 * scale, "moment": scale * torch.ones(4)}}

    def run(rank):
        state = make(1)
        state["model"]["cube"] = spread(state["model"]["cube"], Shard(2))
        dcp.save(state, storage_writer=CheckpointWriter(nodes[rank], "run"))

    run_ranks(2, run)
    monkeypatch.setattr(objd.torch._export, "_BLOCK_BYTES", 128)
    reader = CheckpointReader(nodes[0], "run")
    reader.export(tmp_path / "folder")
    dcp.load(state := make(0), storage_reader=dcp.FileSystemReader(tmp_path / "folder"))
    assert repr(state) == repr(make(1))
    with pytest.raises(FileExistsError):
        reader.export(tmp_path / "folder")
    reader.export_safetensors(tmp_path / "model", "model.")
    assert repr(sorted(safetensors.torch.load_file(tmp_path / "model").items())) \
        == repr(sorted(make(1)["model"].items()))
    nodes[0].delete(nodes[1].list("run/shards/", cluster=False)[0].name)
    with pytest.raises(objd.LostError):
        reader.export_safetensors(tmp_path / "lost")
    assert sorted(os.listdir(tmp_path)) == ["folder", "model"]


def test_exports_need_little_memory(tmp_path):
    source = """if True:
        import sys, objd.torch._export, objd.torch
        def private():
            return int(open("/proc/self/status").read().split("RssAnon:")[1].split()[0]) >> 10
        def block(*arguments, read=objd.torch._export.Source.block):
            sizes.append(private())
            return read(*arguments)
        sizes, objd.torch._export.Source.block = [private()], block
        reader = objd.torch.CheckpointReader(sys.argv[1], "run")
        reader.export("folder")
        reader.export_safetensors("file")
        print(len(sizes), max(sizes) - sizes[0])
    """
    with support.start("256M") as store:
        dcp.save({"w": torch.ones(48 * MIB)}, storage_writer=CheckpointWriter(store, "run"))
        output = subprocess.check_output([sys.executable, "-c", source, store.socket], cwd=tmp_path)
    blocks, mebibytes = map(int, output.split())
    assert blocks > 16 and mebibytes < 80 and os.path.getsize(tmp_path / "file") > 192 * MIB


def test_a_commit_has_the_metadata_and_no_pickle_of_it(node):
    for more in {}, {"nested": [{str(number): torch.ones(2, 3).t()} for number in range(100)]}:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(dcp.metadata.TensorProperties, "__getstate__", None)
            saved = dcp.save({"w": torch.ones(3), **more}, no_dist=True,
                             storage_writer=CheckpointWriter(node, "run", keep=1))
        assert CheckpointReader(node, "run").read_metadata() == saved


class OwnMetadata(dcp.Metadata):
    pass


def test_a_planner_gets_its_own_class_of_metadata_back(node):
    class Planner(dcp.DefaultSavePlanner):
        def create_global_plan(self, plans):
            plans, metadata = super().create_global_plan(plans)
            return plans, OwnMetadata(**vars(metadata))

    save(node, 1, planner=Planner())
    assert type(CheckpointReader(node, "run").read_metadata()) is OwnMetadata and loaded(node) == 1


def test_a_staged_copy_is_freed_without_the_garbage_collector(node):
    gc.disable()
    try:
        weights = torch.ones(8)
        staged = CheckpointWriter(node, "run").stage({"w": weights})
        copy = StorageWeakRef(staged["w"].untyped_storage())
        assert not copy.expired()
        del staged
        assert copy.expired()
    finally:
        gc.enable()


def test_the_ranks_of_a_group_learn_why_a_load_has_failed(node):
    def load(_):
        with pytest.raises(dcp.CheckpointException, match="0 checkpoints have this name"):
            loaded(node)

    run_ranks(2, load)
