# SPDX-License-Identifier: Apache-2.0
"""Data sets with the real PyTorch, the examples under torchrun, and the guide."""
import contextlib
import os
import pathlib
import re
import socket
import subprocess
import sys
import time

import numpy as np
import pytest
import torch
import torch.distributed.checkpoint as dcp

import objd
import support
from support.fixtures import nodes  # noqa: F401
from objd.torch import CheckpointReader, CheckpointWriter, Dataset
from stand_ins import Counted
from support import MIB, Background, private_nodes

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
SOURCE = pathlib.Path(__file__).resolve().parents[3]


def torchrun(*arguments, ranks=2):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = [sys.executable, "-m", "torch.distributed.run", f"--nproc-per-node={ranks}",
               "--master-addr=127.0.0.1", f"--master-port={port}", *arguments]
    return subprocess.check_output(command, text=True, timeout=240,
                                   env={**os.environ, "GLOO_SOCKET_IFNAME": "lo"})


def test_the_example_resumes_after_the_loss_of_a_node():
    example = SOURCE / "examples/python/training.py"
    directory = support.free_address()
    options = {"listen": "127.0.0.1:0", "transport": support.TRANSPORT, "net_devices": "lo"}
    with contextlib.ExitStack() as stack:
        head = stack.enter_context(support.start(directory_listen=directory, **options))
        lost, other = (stack.enter_context(support.start(directory=directory, **options))
                       for _ in range(2))
        undisturbed = torchrun(example, "--name=undisturbed", head.socket)
        torchrun(example, "--steps=3", lost.socket, other.socket)
        support.kill(lost)
        resumed = torchrun(example, head.socket, other.socket)
    # Some versions of Gloo print lines of their own, in any order.
    [resumed], [undisturbed] = (re.findall(r"began at step \d+; weights \w{16}", each)
                                for each in (resumed, undisturbed))
    assert resumed == undisturbed.replace("step 0", "step 3") != undisturbed


def test_the_samplers_of_the_example_follow_the_trainers_on_another_node(nodes):  # noqa: F811
    sockets = [node.socket for node in nodes]
    output = torchrun(SOURCE / "examples/python/policy.py", *sockets, ranks=4)
    [(count, last)] = re.findall(r"(\d+) steps, each of them whole; the last was (\d+)", output)
    assert 1 <= int(count) <= int(last) == 8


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
    assert source.reads == 600 + 2 * 3 and [len(each) for each in samples] == [600] * 3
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
    lambda number: torch.full((number,), number),
    lambda number: (torch.full((5,), float(number)), number % 2, "name"),
    lambda number: (np.full(3, number, "S3"), torch.tensor(number), np.int64(number)),
    lambda number: [*torch.arange(6 * number, 6 * number + 6).split(3)][::-1],
    lambda number: {"label": number, "image": torch.full((3,), number).bfloat16()},
    lambda number: (torch.ones(2), [number]),
    lambda number: (torch.ones(2), str(number) * 5000),
    lambda number: (np.ones(2) if number else torch.ones(2).double(), 1)])
def test_a_batch_has_the_samples_that_were_put(store, make):
    samples = Dataset(store, "set", [make(number) for number in range(5)])
    assert samples.__getitems__([]) == []
    for _ in range(2):
        for number, got in zip([3, 4, 3, 0], samples.__getitems__([3, -1, np.int64(3), 0]),
                               strict=True):
            assert repr(got) == repr(make(number))
            for each in ([got] if hasattr(got, "dtype") else
                         got.values() if isinstance(got, dict) else got):
                if torch.is_tensor(each) or isinstance(each, np.ndarray):
                    (each.detach() if torch.is_tensor(each) else each)[...] = 99
                elif isinstance(each, list):
                    each.clear()
    with pytest.raises(IndexError):
        samples.__getitems__([0, 5])


def test_labelled_samples_are_not_unpickled_one_by_one(store, monkeypatch):
    samples = Dataset(store, "set", [(torch.full((4,), each), each % 3) for each in range(99)])
    decoded, decode = [], objd._values._encoding.decode
    monkeypatch.setattr(objd._values._encoding, "decode",
                        lambda *both: decoded.append(1) or decode(*both))
    assert samples.__getitems__(range(99))[98][0][0] == 98 and len(decoded) == 3


class Doubled(Dataset):
    def __getitem__(self, index):
        return 2 * super().__getitem__(index)


class DoubledInBatches(Doubled):
    def __getitems__(self, indices):
        return [2 * each for each in Dataset.__getitems__(self, indices)]


class Doubling:
    def __getitem__(self, index):
        return self.transform(super().__getitem__(index))

    transform = staticmethod(lambda sample: 2 * sample)


@pytest.mark.parametrize("kind, factor", [
    (Dataset, 1), (Doubled, 2), (DoubledInBatches, 2), (type("Mixed", (Doubling, Dataset), {}), 2),
    (type("Again", (Doubling, DoubledInBatches), {}), 4)])
def test_a_loader_gets_what_an_index_gets(store, kind, factor):
    samples = kind(store, "set", [torch.ones(2)] * 6, transform=torch.Tensor.neg_)
    assert samples[0].tolist() == [-factor] * 2
    for source in (samples, torch.utils.data.Subset(samples, [4, 1])):
        assert all((batch == -factor).all() for batch in torch.utils.data.DataLoader(source, 4))
    samples.delete()
    assert store.list() == [] and len(kind(store, "set", [torch.ones(2)])) == 1


@pytest.mark.parametrize("make", [
    lambda number: (torch.full((8000,), float(number)), number % 3),
    lambda number: np.full((100, 80 + number), number, "u4" if number % 2 else "f4").T,
    lambda number: f"{number:4}" * 8000])
def test_a_node_keeps_no_copies_of_a_data_set_that_exceeds_it(make):
    with private_nodes({}, {"memory": "4M"}, {}) as (holder, small, large):
        Dataset(holder, "set", [make(number) for number in range(200)])
        samples, expected = Dataset(small, "set"), repr([make(7), make(199), make(7)])
        samples.prefetch(range(200))
        assert repr(samples.__getitems__([7, -1, np.int64(7)])) == expected
        assert repr([samples[7], samples[-1], samples[7]]) == expected
        assert small.list("set/samples/", cluster=False) == []
        assert repr(Dataset(large, "set")[7]) == repr(make(7)) and "set/samples/7" in large
        holder["set/samples/7"] = make(8)
        assert repr(samples[7]) == repr(make(8))
        holder.delete("set/samples/catalog")
        assert repr(Dataset(small, "set")[9]) == repr(make(9))


def test_a_data_set_waits_for_room_only_for_its_timeout(store):
    began = time.monotonic()
    with pytest.raises(MemoryError):
        Dataset(store, "set", [bytes(10 * MIB)] * 4, timeout=1)
    assert time.monotonic() - began < support.DEADLINE and store.list("set/samples/") == []


def test_the_daemon_is_named_in_any_way(store, monkeypatch):
    monkeypatch.setenv("OBJD_SOCKET", store.socket)
    name = pathlib.Path("runs/7")
    for number, arguments in enumerate([(store, name), (pathlib.Path(store.socket), "runs/7"),
                                        (None, name), (name,)]):
        dcp.save({"w": number}, storage_writer=CheckpointWriter(*arguments, keep=9))
        assert len(CheckpointReader(*arguments).checkpoints()) == number + 1
        assert Dataset(*arguments, source=[5])[0] == 5
    assert CheckpointReader(name=name).exists()


def test_bad_arguments_are_refused_at_once(store):
    for kind in (CheckpointReader, CheckpointWriter, Dataset):
        with pytest.raises(TypeError, match="path of a socket"):
            kind(7, "name")
        with pytest.raises(ConnectionError):
            kind(store.socket + ".wrong", "name")
        for name in ("", None, b"name"):
            with pytest.raises(ValueError, match="name"):
                kind(store, name)
    with pytest.raises(ValueError, match="replicas"):
        CheckpointWriter(store, "run", replicas=0)
    with pytest.raises(TypeError, match="generator is no source"):
        Dataset(store, "set", (each for each in range(3)))


def test_the_code_of_the_guide_runs(store, tmp_path):
    guide = (SOURCE / "docs/guide/training.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)
    assert "DataLoader" in blocks[-1]
    for code in "\n".join(blocks[:-1]), blocks[-1]:
        support.run_recipe(code, tmp_path, OBJD_SOCKET=store.socket)


def test_the_checkpoint_of_the_readme_is_on_two_nodes(nodes, monkeypatch, tmp_path):  # noqa: F811
    _, code = re.findall(r"^```python\n(.*?)^```$", (SOURCE / "README.md").read_text(),
                         re.DOTALL | re.MULTILINE)
    monkeypatch.chdir(tmp_path)
    os.symlink(nodes[0].socket, "one.sock")
    names, other = {}, torch.nn.Linear(8, 8)
    exec(code, names)
    assert len(code.splitlines()) == 5 and len(nodes[1].list("run-7/", cluster=False)) == 3
    dcp.load(other.state_dict(), storage_reader=CheckpointReader(nodes[1], "run-7"))
    assert torch.equal(other.weight, names["state"]["weight"])
