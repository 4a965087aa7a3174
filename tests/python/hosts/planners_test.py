# SPDX-License-Identifier: Apache-2.0
"""Planners that convert tensors or reuse buffers, as PyTorch's own file storage lets them."""
import io

import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import DTensor, Shard, init_device_mesh
from torch.testing._internal.two_tensor import TwoTensor

from objd.torch import CheckpointReader, CheckpointWriter
from ranks import run_ranks, spread
from support import MIB

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")


def state_of(scale, dtype=torch.float32, count=6):
    return {name: (scale * (number + torch.arange(count))).to(dtype).view(2, -1)
            for number, name in enumerate("abc")}


def save(store, state, planner=None):
    """With one copy, a load on another node has to fetch."""
    dcp.save(state, storage_writer=CheckpointWriter(store, "run", keep=1, replicas=1),
             planner=planner)


def load(store, state, planner=None):
    dcp.load(state, storage_reader=CheckpointReader(store, "run"), planner=planner)
    return state


def assert_equal(state, right):
    torch.testing.assert_close(state, right, rtol=0, atol=0)


def converting(function):
    class Converting(dcp.DefaultSavePlanner):
        def transform_object(self, item, value):
            return function(value)

    return Converting()


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.int32, torch.float64])
def test_a_planner_may_write_another_dtype_than_it_planned(nodes, dtype):
    def run(rank):
        state = {name: spread(each, Shard(1)) for name, each in state_of(1).items()}
        state["one row"] = spread(torch.ones(1, 3), Shard(0))  # the second shard is empty
        save(nodes[rank], state, converting(lambda each: each.to(dtype) if each.numel() else each))

    run_ranks(2, run)
    assert_equal(load(nodes[1], state_of(0)), state_of(1))


def test_a_dtype_may_change_under_a_cached_plan(store, tmp_path):
    class Caching(dcp.DefaultSavePlanner):
        """PyTorch caches plans by the name of the planner's class."""

    for dtype in (torch.bfloat16, torch.float32, torch.float16, torch.bfloat16):
        save(store, state := state_of(1.001, dtype), Caching(enable_plan_caching=True))
        assert_equal(load(store, state_of(0, dtype)), state)
        CheckpointReader(store, "run").export_safetensors(tmp_path / "file")
        assert_equal(safetensors.torch.load_file(tmp_path / "file"), state)


@pytest.mark.parametrize("function, message", [
    (torch.t, r"a has the shape \(3, 2\), but its plan has \(2, 3\)"),
    (lambda each: each[0], r"a has the shape \(3,\)"),
    (lambda each: TwoTensor(each, each), "a is no dense tensor")])
def test_a_shard_that_would_not_load_is_refused(store, function, message):
    save(store, state_of(1), converting(torch.flatten))
    with pytest.raises(dcp.CheckpointException, match=message):
        save(store, state_of(2), converting(function))
    assert_equal(load(store, state_of(0)), state_of(1))


def test_shards_of_one_tensor_in_two_dtypes_are_refused(store):
    def run(rank):
        shard = torch.ones(1, 3, dtype=[torch.float16, torch.bfloat16][rank])
        state = {"a": DTensor.from_local(shard, init_device_mesh("cpu", (2,)), [Shard(0)])}
        with pytest.raises(dcp.CheckpointException, match="shards of a in .*bfloat16"):
            save(store, state)

    save(store, state_of(1))
    before = [each.name for each in store.list()]
    run_ranks(2, run)
    assert [each.name for each in store.list()] == before
    assert_equal(load(store, state_of(0)), state_of(1))


@pytest.mark.parametrize("count", [6, MIB], ids=["packed", "alone"])
@pytest.mark.parametrize("method", ["resolve_data", "lookup_object", "transform_object"])
def test_a_save_planner_may_reuse_its_buffers(store, method, count):
    scratch, file = torch.zeros(2, count // 2), io.BytesIO()

    def reuse(*arguments):
        value = getattr(dcp.DefaultSavePlanner, method)(*arguments)
        if isinstance(value, io.BytesIO):
            file.__init__(value.getvalue())
            return file
        return scratch.copy_(value) if torch.is_tensor(value) else value

    state = state_of(1, count=count) | {"step": 7, "epoch": 2}
    save(store, state, type("Reusing", (dcp.DefaultSavePlanner,), {method: reuse})())
    assert_equal(load(store, state_of(0, count=count) | {"step": 0, "epoch": 0}), state)


def test_a_tensor_that_makes_its_own_shards_may_reuse_a_buffer(store):
    class Offloaded(torch.Tensor):
        def __get_tensor_shard__(self, _):
            return scratch.copy_(self.as_subclass(torch.Tensor))

    scratch = torch.zeros(2, 3)
    save(store, {name: each.as_subclass(Offloaded) for name, each in state_of(1).items()})
    assert_equal(load(store, state_of(0)), state_of(1))


@pytest.mark.parametrize("reader, unread", [(0, 0), (1, 0), (1, MIB // 2)],
                         ids=["local", "fetched whole", "read in ranges"])
@pytest.mark.parametrize("dtype", [torch.float32, torch.float64])
def test_a_load_planner_commits_each_tensor_before_the_next(nodes, reader, unread, dtype):
    class Reusing(dcp.DefaultLoadPlanner):
        scratch = torch.zeros(2, 32, dtype=dtype)

        def resolve_tensor(self, item):
            self.target = super().resolve_tensor(item)
            return self.scratch

        def commit_tensor(self, item, tensor):
            self.target.copy_(tensor)

    save(nodes[0], state_of(1, count=64) | {"unread": torch.zeros(unread)})
    assert_equal(load(nodes[reader], state_of(0, count=64), Reusing()), state_of(1, count=64))


def test_a_load_fills_a_tensor_that_wraps_others(store):
    save(store, state_of(1))
    both = load(store, {"a": TwoTensor(torch.zeros(2, 3), torch.zeros(2, 3))})["a"]
    assert_equal([both.a, both.b], [state_of(1)["a"]] * 2)


def test_autograd_notices_a_load_between_forward_and_backward(store):
    save(store, state_of(1))
    weight = torch.nn.Parameter(torch.ones(2, 3))
    loss = weight.square().sum()
    load(store, {"a": weight.detach()})
    with pytest.raises(RuntimeError, match="modified by an inplace operation"):
        loss.backward()
    with torch.inference_mode():
        assert_equal(load(store, state_of(0)), state_of(1))
