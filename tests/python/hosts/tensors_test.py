# SPDX-License-Identifier: Apache-2.0
"""Tensors as values and as buffers, with the real PyTorch."""
import asyncio
import contextlib
import os

import numpy as np
import pytest
import torch

import objd
import support
from stand_ins import OnlyDlpack
from released import values
from support import MIB, churn, private_mib, views

DTYPES = sorted({each for each in vars(torch).values()
                 if isinstance(each, torch.dtype) and not str(each).startswith("torch.q")}, key=str)
GRID = torch.arange(1 << 18, dtype=torch.float32).view(512, 512)


@pytest.fixture(scope="module")
def shared():
    with support.start("64M") as started:
        yield started


def round_trip(store, value):
    key = objd.Id.random()
    store.put(key, value, cache=True)
    return store.get(key), store.describe(key).size


@pytest.mark.filterwarnings("ignore:.*experimental")
@pytest.mark.parametrize("dtype", DTYPES, ids=str)
def test_every_dtype_comes_back(shared, dtype):
    raw = (torch.arange(4 * 64) % 2).to(torch.uint8).view(4, 64)
    (whole, rows), _ = round_trip(shared, [raw.view(dtype), raw.clone().view(dtype)[::2]])
    assert whole.dtype == rows.dtype == dtype
    assert torch.equal(whole.view(torch.uint8), raw)
    assert torch.equal(rows.view(torch.uint8), raw[::2])


@pytest.mark.parametrize("view, elements", [
    (GRID[3], 512), (GRID[:, 3], 512), (GRID[5:7].t(), 1024), (GRID[::64, 1::64], 64),
    (GRID[7, 7], 1), (GRID[3].expand(100, 512), 512), (GRID[:, 3:4].expand(512, 9), 512),
    (GRID[0].unfold(0, 8, 1), 512), (GRID[:2].view(1, 4, 16, 16).permute(0, 2, 3, 1), 1024),
    (torch.view_as_complex(GRID.view(-1, 2))[:8].conj(), 16)], ids=range(10))
def test_a_view_stores_only_its_own_elements(shared, view, elements):
    [got], size = round_trip(shared, [view])
    assert torch.equal(got, view) and size == 4 * elements


@pytest.mark.parametrize("view", [
    GRID[:6].t(), GRID[:, 3:4].expand(512, 9), GRID[0].unfold(0, 8, 1), GRID[::64, 1::64],
    torch.nn.Parameter(GRID[:2].view(1, 4, 16, 16).permute(0, 3, 1, 2))], ids=range(5))
def test_a_value_that_is_one_tensor_is_stored_row_major(shared, view):
    shared.put("one", view, replace=True)
    got = shared.get("one")
    assert type(got) is type(view) and got.is_contiguous() and torch.equal(got, view)
    assert shared.read("one") == view.detach().numpy().tobytes("C")


def test_tensors_that_share_memory_still_do(shared):
    base, other = GRID.clone(), GRID.clone()
    got, size = round_trip(shared, [base[1].view(torch.uint8)[1:], base[2:].detach(), base[2:].t(),
                                    base[2:, 5], base[1, 1:], other[:, 1], other[:, 1]])
    assert size < base.nbytes + 4096 and torch.equal(got[4], base[1, 1:])
    got[1][1, 5] = got[5][0] = -1
    got[4].zero_()
    assert got[2][5, 1] == got[3][1] == got[6][0] == -1 and not got[0][3:].any()


def test_a_model_keeps_its_ties_and_trains(shared):
    model = torch.nn.Sequential(torch.nn.Embedding(256, 128), torch.nn.Linear(128, 256))
    model[1].weight = model[0].weight
    state, size = round_trip(shared, model.state_dict())
    assert state["0.weight"].data_ptr() == state["1.weight"].data_ptr() and size < 140_000
    got, _ = round_trip(shared, model)
    assert got[1].weight is got[0].weight and type(got[0].weight) is torch.nn.Parameter
    got(torch.tensor([1])).sum().backward()
    torch.optim.SGD(got.parameters(), lr=1).step()
    assert not torch.equal(got[0].weight, model[0].weight)


class Tagged(torch.Tensor):
    pass


@pytest.mark.filterwarnings("ignore")
def test_other_kinds_of_tensors(shared):
    tagged = GRID[1].as_subclass(Tagged)
    tagged.tag = GRID[2]
    got, size = round_trip(shared, [
        tagged, torch.ones(2, requires_grad=True), torch.empty(0, 3), torch.eye(3).to_sparse(),
        torch.empty(5, device="meta"), torch.quantize_per_tensor(torch.ones(2), 1, 0, torch.qint8),
        np.arange(3)])
    assert type(got[0]) is Tagged and torch.equal(got[0].tag, GRID[2]) and size < 16384
    assert got[1].requires_grad and got[2].shape == (0, 3) and got[4].is_meta
    assert torch.equal(got[3].to_dense(), torch.eye(3)) and got[5].dequantize().sum() == 2
    assert got[6].sum() == 3 and not got[6].flags.writeable
    assert round_trip(shared, torch.empty(0))[0].shape == (0,)


def test_a_tensor_without_its_memory_is_refused(shared):
    freed = torch.ones(1000)
    freed.untyped_storage().resize_(0)
    for put in (shared.put_many, lambda items: shared.put_buffers({"freed": [items["freed"]]})):
        with pytest.raises(ValueError, match="freed"):
            put({"freed": freed})


def test_a_get_copies_nothing_and_writes_stay_private(store):
    store.put("a", {"w": torch.ones(8 * MIB, dtype=torch.bfloat16)}, cache=True)
    before = private_mib()
    first, second = store.get("a")["w"], store.get("a")["w"]
    assert first.max() == second.max() == 1 and private_mib() - before < 8
    first.mul_(3)
    assert first.min() == 3 and second.max() == store.get("a")["w"].max() == 1
    tail = second[-10:]
    del first, second
    churn(store)
    assert views(store, "a") == 1 and tail.sum() == 10
    del tail
    assert views(store, "a") == 0


def test_a_writable_array_takes_operations_in_place(store):
    store.put("a", np.full(MIB, 255, "f4"))
    assert torch.as_tensor(store.get("a", writable=True)).div_(255).max() == 1


@pytest.mark.parametrize("size", [100, MIB + 100])
@pytest.mark.parametrize("keeps_variable", [True, False])
def test_a_tensor_outlives_the_seal_of_its_draft(store, size, keeps_variable):
    with store.create("a", size) as data:
        tensor = torch.frombuffer(data, dtype=torch.uint8).fill_(1)
        if not keeps_variable:
            del data
    tensor[0] = 2
    assert store.get("a") == b"\1" * size
    store.delete("a")
    churn(store)
    assert tensor.sum() == size + 1


@pytest.mark.parametrize("size", [100, MIB + 100])
def test_a_tensor_that_outlives_an_abort_harms_nothing(store, size):
    with contextlib.suppress(ZeroDivisionError), store.create("a", size) as data:
        tensor = torch.frombuffer(data, dtype=torch.uint8)
        1 / 0
    del data
    store.put("a", bytes(size))
    assert tensor.fill_(2).sum() == 2 * size and store.get("a") == bytes(size)


@pytest.mark.filterwarnings("ignore:The given buffer is not writable")
@pytest.mark.parametrize("read", [lambda store: store.get_buffer("a"), lambda store: store.get("a"),
                                  lambda store: store.get("a", writable=True),
                                  lambda store: store.get_buffers(["a"])[0]])
def test_a_tensor_outlives_the_release_of_its_view(store, read):
    store.put("a", memoryview(b"\1" * MIB), cache=True)
    with read(store) as view:
        tensor = torch.frombuffer(view, dtype=torch.uint8)
    del view
    churn(store)
    assert views(store, "a") == 1 and tensor.sum() == MIB
    del tensor
    assert views(store, "a") == 0


def test_the_buffer_calls_take_tensors(store):
    half = torch.arange(12).view(3, 4).bfloat16()
    store.put_buffers({"a": [half, half.t(), torch.empty(0), OnlyDlpack(half[1])]})
    targets = [torch.zeros(3, 4, dtype=torch.bfloat16) for _ in range(3)]
    store.read_ranges_into([("a", 0, torch.nn.Parameter(targets[0])), ("a", 24, targets[1].t()),
                            ("a", 48, OnlyDlpack(targets[2][1]))])
    assert torch.equal(targets[0], half) and torch.equal(targets[1], half)
    assert torch.equal(targets[2][1], half[1])
    with pytest.raises(TypeError, match="dense"):
        store.put_buffers({"b": [torch.eye(2).to_sparse()]})
    frozen = np.zeros(4)
    frozen.flags.writeable = False
    is_old = np.lib.NumpyVersion(np.__version__) < "2.1.0"  # it refuses the export itself
    with pytest.raises(BufferError if is_old else TypeError, match="read-?only"):
        store.read_ranges_into([("a", 0, OnlyDlpack(frozen))])


def test_get_into_fills_a_model(store):
    saved, model = (torch.nn.Sequential(torch.nn.Linear(200, 200), torch.nn.BatchNorm1d(200))
                    for _ in range(2))
    store.put("a", saved.state_dict())
    asyncio.run(store.aio.get_into("a", model.state_dict(keep_vars=True)))
    assert torch.equal(model[0].weight, saved[0].weight) and views(store, "a") == 0
    with pytest.raises(ValueError, match="0.weight.*bfloat16"):
        store.get_into("a", model.bfloat16().state_dict())
    store.put("raw", b"\1\2\3\4")
    target = torch.zeros(2, 2, dtype=torch.uint8)
    store.get_into("raw", target.t())
    assert target.tolist() == [[1, 3], [2, 4]]


def test_get_into_fills_a_training_state_across_libraries(store):
    store.put("state", {"random": ("MT", np.arange(3), 7), "a": np.ones(2, "f4"),
                        "t": torch.ones(2, requires_grad=True)})
    keys = np.zeros(3, int)
    state = {"random": ("", keys, 0), "a": torch.zeros(2), "t": np.zeros(2, "f4")}
    with pytest.raises(TypeError, match="expanded"):
        store.get_into("state", {"random": state["random"], "a": torch.zeros(1).expand(2)})
    with pytest.raises(ValueError, match="bfloat16"):
        store.get_into("state", {"random": state["random"], "a": torch.zeros(2).bfloat16()})
    assert not keys.any()
    store.get_into("state", state)
    assert state["random"] == ("MT", keys, 7) and keys.tolist() == [0, 1, 2]
    assert state["a"].tolist() == state["t"].tolist() == [1, 1]


@pytest.mark.filterwarnings("ignore")
def test_a_quantized_view_stores_only_its_own_elements(store):
    row = torch.quantize_per_tensor(torch.rand(512, 512), 0.1, 0, torch.qint8)[3]
    store.put("row", row)
    assert store.describe("row").size < 2048 and torch.equal(store.get("row"), row)


def test_a_forked_child_reads_and_writes_an_inherited_tensor(store):
    store.put("a", torch.ones(MIB, dtype=torch.uint8))
    tensor = store.get("a")
    if (pid := os.fork()) == 0:
        tensor[0] = 2
        os._exit(int(tensor[:2].sum()))
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 3 and tensor[0] == 1


def test_values_of_the_first_release_are_readable(store):
    expected = values.of_hosts()
    for name in expected:
        values.load(store, name)
    torch.testing.assert_close(store.get("tensors"), expected["tensors"], rtol=0, atol=0)
    assert store.get("table").equals(expected["table"])


@pytest.mark.parametrize("layout", [torch.sparse_coo, torch.sparse_csr])
def test_a_dropped_sparse_tensor_pins_nothing(shared, layout):
    shared.put("graph", GRID.to_sparse(layout=layout), replace=True)
    graph = shared.get("graph")
    assert views(shared, "graph") == 1 and graph.layout == layout
    del graph
    assert views(shared, "graph") == 0
    shared.delete("graph")
