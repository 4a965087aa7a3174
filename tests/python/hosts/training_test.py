# SPDX-License-Identifier: Apache-2.0
"""Checkpoints and data sets with the real PyTorch, the example under torchrun, and the guide."""
import collections
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys

import numpy as np
import pytest
import torch
import torch.distributed.checkpoint as dcp

import support
from cluster_test import nodes  # noqa: F401
from objd.torch import CheckpointReader, CheckpointWriter, Dataset
from support import MIB, Background

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
SOURCE = pathlib.Path(__file__).resolve().parents[3]


def torchrun(*arguments):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = [sys.executable, "-m", "torch.distributed.run", "--nproc-per-node=2",
               "--master-addr=127.0.0.1", f"--master-port={port}", *arguments]
    return subprocess.check_output(command, text=True, timeout=240,
                                   env={**os.environ, "GLOO_SOCKET_IFNAME": "lo"})


def loaded(store, **options):
    state = {"w": torch.zeros(2, 3).t(), "step": -1, "none": torch.zeros(0, 2)}
    dcp.load(state, storage_reader=CheckpointReader(store, "run", **options))
    assert torch.equal(state["w"], torch.arange(6.0).view(3, 2) + state["step"])
    return state["step"]


def save(store, step, **more):
    state = {"w": torch.arange(6).view(3, 2).bfloat16() + step, "step": step,
             "none": torch.zeros(0, 2), **more}
    dcp.save(state, storage_writer=CheckpointWriter(store, "run"))


def test_the_last_checkpoints_stay_and_a_failed_save_leaves_nothing(store):
    assert not CheckpointReader(store, "run").exists()
    for step in range(4):
        save(store, step)
    names = [entry.name for entry in store.list()]
    with pytest.raises(dcp.CheckpointException, match="TooLarge"):
        save(store, 4, large=torch.zeros(10 * MIB))
    assert [entry.name for entry in store.list()] == names and len(names) == 8
    assert (loaded(store), loaded(store, back=1)) == (3, 2)


def test_saves_of_one_writer_may_overlap_and_delete_frees_them(store):
    writer = CheckpointWriter(store, "run", keep=3)

    class Interrupted(dcp.DefaultSavePlanner):
        def finish_plan(self, plan):
            dcp.save({"w": torch.zeros(2)}, storage_writer=writer)
            return super().finish_plan(plan)

    dcp.save({"w": torch.ones(2)}, storage_writer=writer, planner=Interrupted())
    assert sorted(collections.Counter(entry.scope for entry in store.list()).values()) == [2, 2]
    writer.delete()
    assert store.list() == [] and b"lasting" not in support.objctl(store, "scopes")


def test_rows_are_loaded_as_columns(store, tmp_path):
    (tmp_path / "ranks.py").write_text("""if True:
        import sys, objd, objd.torch, torch, torch.distributed.checkpoint as dcp
        from torch.distributed.tensor import Shard, distribute_tensor, init_device_mesh
        mesh, store = init_device_mesh("cpu", (2,)), objd.connect(sys.argv[1])
        whole = torch.arange(35.0).view(5, 7)
        dcp.save({"w": distribute_tensor(whole, mesh, [Shard(0)])},
                 storage_writer=objd.torch.CheckpointWriter(store, "run"))
        state = {"w": distribute_tensor(0 * whole, mesh, [Shard(1)])}
        dcp.load(state, storage_reader=objd.torch.CheckpointReader(store, "run"))
        assert torch.equal(state["w"].full_tensor(), whole)
        torch.distributed.destroy_process_group()
    """)
    torchrun(tmp_path / "ranks.py", store.socket)
    state = {"w": torch.zeros(5, 7)}
    dcp.load(state, storage_reader=CheckpointReader(store, "run"))
    assert torch.equal(state["w"], torch.arange(35.0).view(5, 7))


def test_a_part_with_gaps_is_loaded_from_another_node_without_leaving_a_shard(nodes):  # noqa: F811
    whole = torch.arange(60_000.0).view(300, 200)
    dcp.save({"w": whole}, storage_writer=CheckpointWriter(nodes[0], "gaps"))
    for node in nodes:
        state = {"w": torch.zeros(200, 300).t()}
        dcp.load(state, storage_reader=CheckpointReader(node, "gaps"))
        assert torch.equal(state["w"], whole)
    assert not nodes[1].list("gaps/shards/")


def test_the_example_resumes_after_the_loss_of_a_node():
    example = SOURCE / "examples/python/training.py"
    with socket.create_server(("127.0.0.1", 0)) as probe:
        directory = f"127.0.0.1:{probe.getsockname()[1]}"
    options = {"listen": "127.0.0.1:0", "transport": "ucx", "net_devices": "lo"}
    with contextlib.ExitStack() as stack:
        head = stack.enter_context(support.start(directory_listen=directory, **options))
        lost, other = (stack.enter_context(support.start(directory=directory, **options))
                       for _ in range(2))
        undisturbed = torchrun(example, "--name=undisturbed", head.socket)
        torchrun(example, "--steps=3", "--replicas=2", lost.socket, other.socket)
        os.kill(support.status(lost)["pid"], signal.SIGKILL)
        resumed = torchrun(example, "--replicas=2", head.socket, other.socket)
    # Some versions of Gloo print lines of their own, in any order.
    [resumed], [undisturbed] = (re.findall(r"began at step \d+; weights \w{16}", each)
                                for each in (resumed, undisturbed))
    assert resumed == undisturbed.replace("step 0", "step 3") != undisturbed


def test_the_example_ends_while_the_workers_of_gloo_lag(store):
    # On one CPU, a worker of the lowest priority still has its last tensor when the example ends.
    script = """if True:
        import os, runpy, sys, torch.distributed as dist
        os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})

        def with_idle_workers(backend, init=dist.init_process_group):
            before = set(os.listdir("/proc/self/task"))
            init(backend, store=dist.HashStore(), rank=0, world_size=1)
            for thread in set(os.listdir("/proc/self/task")) - before:
                os.sched_setscheduler(int(thread), os.SCHED_IDLE, os.sched_param(0))

        dist.init_process_group = with_idle_workers
        for steps in range(1, 11):
            sys.argv[2:] = [f"--steps={steps}"]
            runpy.run_path("training.py", run_name="__main__")
    """
    output = subprocess.check_output([sys.executable, "-c", script, store.socket], text=True,
                                     cwd=SOURCE / "examples/python", timeout=120,
                                     env={**os.environ, "GLOO_SOCKET_IFNAME": "lo"})
    assert "began at step 9" in output


class Counted(list):
    reads = 0
    fails_at = None

    def __getitem__(self, index):
        self.reads += 1
        if index == self.fails_at:
            raise OSError("the disk has failed")
        return super().__getitem__(index)


def test_a_data_set_is_loaded_once_also_after_a_failed_load(store):
    source = Counted(torch.full((4,), number) for number in range(600))
    source.fails_at = 300
    with pytest.raises(OSError, match="disk"):
        Dataset(store, "set", source)
    assert store.list("set/samples/") == []
    with pytest.raises(TimeoutError):
        Dataset(store, "set", timeout=0)
    source.reads, source.fails_at = 0, None
    makers = [Background(lambda: Dataset(store, "set", source)) for _ in range(3)]
    samples = [maker.result() for maker in makers]
    assert source.reads == 600 and [len(each) for each in samples] == [600] * 3
    assert samples[0][-1].add_(1)[0] == 600 and samples[1].__getitems__([599, 2])[0][0] == 599
    with pytest.raises(IndexError):
        samples[0][600]
    with pytest.raises(ValueError, match="600 samples, but the source has 3"):
        Dataset(store, "set", source[:3])


@pytest.mark.parametrize("make", [
    lambda number: np.full((2, 3), number, ">i2"),
    lambda number: np.arange(6).reshape(2, 3).T + number,
    lambda number: np.full(4, number, "u4" if number % 2 else "f4"),
    lambda number: np.array(number),
    lambda number: torch.full((2, 3), number).bfloat16(),
    lambda number: torch.arange(6).view(2, 3).t() + number,
    lambda number: torch.full((4,), float(number), requires_grad=True),
    lambda number: torch.full((number,), number)])
def test_a_batch_has_the_samples_that_were_put(store, make):
    samples = Dataset(store, "set", [make(number) for number in range(5)])
    assert samples.__getitems__([]) == []
    for _ in range(2):
        for number, got in zip([3, 4, 3, 0], samples.__getitems__([3, -1, np.int64(3), 0]),
                               strict=True):
            assert repr(got) == repr(make(number))
            (got.detach() if torch.is_tensor(got) else got)[...] = 99
    with pytest.raises(IndexError):
        samples.__getitems__([0, 5])


def test_a_load_that_finds_no_checkpoint_says_so(store, caplog):
    with pytest.raises(dcp.CheckpointException):
        loaded(store)
    assert "'run': 0 checkpoints" in caplog.text


def test_bad_arguments_are_refused_at_once(store):
    for kind in (CheckpointReader, CheckpointWriter, Dataset):
        with pytest.raises(TypeError, match="connect"):
            kind(store.socket, "name")
        for name in ("", None, b"name"):
            with pytest.raises(ValueError, match="name"):
                kind(store, name)
    with pytest.raises(ValueError, match="replicas"):
        CheckpointWriter(store, "run", replicas=0)
    with pytest.raises(TypeError, match="generator is no source"):
        Dataset(store, "set", (each for each in range(3)))


def test_the_code_of_the_guide_runs():
    guide = (SOURCE / "docs/guide/training.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)
    assert blocks
    subprocess.run([sys.executable, "-c", "\n".join(blocks)], check=True, timeout=240)


def test_the_checkpoint_of_the_readme_is_on_two_nodes(nodes, monkeypatch):  # noqa: F811
    _, code = re.findall(r"^```python\n(.*?)^```$", (SOURCE / "README.md").read_text(),
                         re.DOTALL | re.MULTILINE)
    monkeypatch.setenv("OBJD_SOCKET", nodes[0].socket)
    model, other = torch.nn.Linear(8, 8), torch.nn.Linear(8, 8)
    exec(code, {"model": model})
    assert len(code.splitlines()) == 5 and len(nodes[1].list("run-7/")) == 3
    dcp.load(other.state_dict(), storage_reader=CheckpointReader(nodes[1], "run-7"))
    assert torch.equal(other.weight, model.weight)
