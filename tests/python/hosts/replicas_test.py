# SPDX-License-Identifier: Apache-2.0
"""With no option, a checkpoint outlives any one node, and a node that is left alone still saves."""
import pytest
import torch
import torch.distributed.checkpoint as dcp

import objd
import support
from objd.torch import CheckpointReader, CheckpointWriter
from ranks import run_ranks
from saving import loaded, pausing, save, save_in_thread, save_with_stager, state_of
from support import DEADLINE, MIB, Background, kill, private_nodes, stopped, wait_until

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


def copies(store):
    return [each.copies for each in CheckpointReader(store, "run").checkpoints()]


def replicas(store, prefix="run/"):
    return {each.replicas for each in store.list(prefix)}


@pytest.mark.parametrize("call", [dcp.save, save_in_thread, save_with_stager])
def test_each_object_has_two_replicas_in_a_cluster(nodes, store, call):
    for each, count in (nodes[0], 2), (store, 1):
        call(state_of(1, large=torch.ones(MIB)),
             storage_writer=CheckpointWriter(each, "run", step=1))
        assert copies(each) == [count] and {max(n, 1) for n in replicas(each)} == {count}


@pytest.mark.parametrize("victim", [1, 2])
def test_the_checkpoints_of_all_ranks_outlive_a_node(victim):
    def run(rank):
        for step in 1, 2:
            save(nodes[rank + 1], step, more={f"own{rank}": torch.full([MIB], step + rank / 2)})

    with private_nodes({}, {}, {}) as nodes:
        run_ranks(2, run)
        kill(nodes[victim])
        for back, step in enumerate([2, 1]):
            state = {"own0": torch.zeros(MIB), "own1": torch.zeros(MIB)}
            dcp.load(state, storage_reader=CheckpointReader(nodes[0], "run", back=back))
            assert (state["own0"] == step).all() and (state["own1"] == step + 0.5).all()
        save(nodes[0], 3)
        assert loaded(nodes[3 - victim]) == 3 and copies(nodes[0])[0] == 2


def test_a_checkpoint_outlives_the_memory_and_state_of_the_directorys_node():
    with support.Cluster(transport=support.TRANSPORT, net_devices="lo") as cluster:
        cluster.reserve_directories()
        head, other = cluster.add(), cluster.add_private()
        other.put("joined", 1, replicas=2, timeout=DEADLINE)
        for step in 1, 2:
            save(str(head.socket), step)
        head.kill()
        head.start()
        assert (loaded(str(head.socket)), loaded(other), loaded(other, back=1)) == (2, 2, 1)
        save(other, 3)
        assert copies(other)[0] == 2


@pytest.mark.parametrize("moment", ["before", "shards", "commit"])
def test_the_last_node_saves_one_copy(moment, monkeypatch):
    with private_nodes({}, {}) as (survivor, victim):
        save(survivor, 1)
        planner = pausing(dcp.DefaultSavePlanner,
                          "set_up_planner" if moment == "before" else "resolve_data")
        if moment == "commit":
            def finish(*arguments, call=CheckpointWriter.finish, **options):
                kill(victim)
                call(*arguments, **options)
            monkeypatch.setattr(CheckpointWriter, "finish", finish)
        saving = Background(lambda: save(survivor, 2, planner=planner))
        assert planner.has_come.wait(DEADLINE)
        if moment != "commit":
            kill(victim)
        planner.go_on.set()
        wait_until(lambda: not saving.is_alive())
        assert saving.result() is None
        assert (loaded(survivor), loaded(survivor, back=1), copies(survivor)) == (2, 1, [1, 1])


def test_a_save_waits_for_a_node_that_has_only_paused(monkeypatch):
    def has_silent_nodes(store, call=objd._reports.has_silent_nodes):
        answers.append(call(store))
        return answers[-1]

    answers = []
    monkeypatch.setattr(objd._reports, "has_silent_nodes", has_silent_nodes)
    monkeypatch.setattr(objd._replicas, "_RETURN_SECONDS", DEADLINE)
    with private_nodes({}, {}) as (trainer, other):
        with stopped(other):
            wait_until(lambda: objd._reports.count_nodes(trainer) == 1)
            saving = Background(lambda: save(trainer, 1))
            wait_until(lambda: answers or not saving.is_alive())
        assert saving.result() is None and copies(trainer) == [2]


def test_a_durable_save_needs_only_one_node_with_storage(tmp_path):
    storage = {"spill_directory": tmp_path, "local_fs_capacity_threshold": 1}
    with private_nodes(storage, {}) as nodes:
        save(nodes[0], 1, durable=True, timeout=DEADLINE)
        assert (loaded(nodes[1]), copies(nodes[0])) == (1, [1])


def test_a_save_whose_second_copy_has_no_room_names_the_remedy():
    large = {"large": torch.ones(2 * MIB)}
    with private_nodes({}, {"memory": "4M"}) as (trainer, _):
        failure = Background(lambda: pytest.raises(dcp.CheckpointException, save, trainer, 1,
                                                   more=large, timeout=None))
        assert failure.result().match("replicas=1")
        save(trainer, 2, more=large, replicas=1)
        assert (loaded(trainer), copies(trainer)) == (2, [1])


def test_checkpoints_in_files_outlive_their_node(monkeypatch):
    with private_nodes({}, {}) as (survivor, victim):
        monkeypatch.setenv("OBJD_SOCKET", victim.socket)
        dcp.save(state_of(1, large=torch.ones(3 * MIB)), checkpoint_id="objd://plain")
        save(victim, 2)
        CheckpointReader(victim, "run").export("objd://export")
        CheckpointReader(victim, "run").export_safetensors("objd://weights/file")
        objd.fsspec.FileSystem().pipe_file("other/file", b"")
        assert replicas(victim, "weights/") == {2} and max(replicas(victim, "other/")) <= 1
        kill(victim)
        monkeypatch.setenv("OBJD_SOCKET", survivor.socket)
        dcp.load(state := state_of(0, large=torch.zeros(3 * MIB)), checkpoint_id="objd://plain")
        assert state["step"] == 1 and state["large"].all()
        dcp.load(state := state_of(0), checkpoint_id="objd://export")
        assert state["step"] == 2
