# SPDX-License-Identifier: Apache-2.0
"""Tensors on a device: their values, the bytes that cross the bus, the order, and host memory.

Run this file in a process of its own, since PyTorch takes a simulated device for its accelerator.
"""
import asyncio
import collections
import concurrent.futures
import contextlib
import functools
import gc
import os
import pathlib
import re
import signal
import threading
import types

import numpy
import pytest
import torch
import torch.distributed.checkpoint as dcp

import devices
import objd
import objd.kv
import objd.torch
import support
from devices import DEVICE, backend, peek
from support import private_nodes

MIB = 1 << 20
LARGE = 3001, 3003  # of float32: more than both staging buffers, which end within a row
holds_kernels = pytest.mark.skipif(devices.IS_REAL, reason="a real kernel cannot be held up")
pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
torch.set_num_threads(1)  # its idle threads would spin beside the daemons


@pytest.fixture(scope="module")
def nodes():
    with private_nodes({"memory": "256M"}, {"memory": "256M"}, {}) as stores:
        yield stores


@pytest.fixture
def store(nodes):
    yield nodes[0]
    nodes[0].delete_prefix("", force=True)
    devices.reset()


@pytest.fixture(params=["blocking", "aio"])
def call(request):
    if request.param == "blocking":
        return lambda store, name, *a, **k: getattr(store, name)(*a, **k)
    return lambda store, name, *a, **k: asyncio.run(getattr(store.aio, name)(*a, **k))


@contextlib.contextmanager
def watching(watcher):
    devices.watchers.append(watcher)
    try:
        yield
    finally:
        devices.watchers.remove(watcher)


@contextlib.contextmanager
def bus(up=0, down=0):
    """Exactly these bytes cross the bus, from and to page-locked memory, and have arrived."""
    copies = []
    with watching(copies.append):
        yield copies
    assert devices.is_idle()
    assert [sum(each.size for each in copies if each.direction == direction)
            for direction in ("up", "down")] == [up, down]
    assert all(each.is_locked for each in copies)


def at_copy(number, action):
    counts = iter(range(1, 1 << 30))
    return watching(lambda _: next(counts) == number and action())


def zeros(*shape, dtype=torch.float32):
    return torch.zeros(shape, dtype=dtype).to(DEVICE)


def raw(tensor):
    return tensor.contiguous().numpy().tobytes()


def state_on(device, shape):
    torch.manual_seed(0)
    base, other = torch.rand(shape).to(device), torch.rand(shape[0], 2, shape[1]).to(device)
    return {"base": base, "tied": base.detach(), "gaps": other[:, 1].t(), "host": torch.rand(5),
            "scalar": torch.tensor(3).to(device), "empty": torch.ones(0, 2).to(device),
            "odd": (torch.rand(7) > 0.5).to(device)}


def assert_same(state, expected):
    assert [name for name in expected if not torch.equal(peek(state[name]), expected[name])] == []


@pytest.mark.parametrize("shape", [(5, 7), LARGE])
def test_a_value_crosses_the_bus_once_and_is_stored_as_from_the_host(store, nodes, call, shape):
    expected, state = state_on("cpu", shape), state_on(DEVICE, shape)
    size = 2 * expected["base"].nbytes + 8 + 7
    with bus(down=size):
        call(store, "put", "state", state, replicas=2)
    store.put("host", expected)
    assert store.read("state") == store.read("host")
    with bus(up=size):
        got = call(nodes[1], "get", "state", copy=True)
    assert_same(got, expected)
    assert got["tied"].data_ptr() == got["base"].data_ptr() and got["host"].is_cpu
    for each in state.values():
        each.copy_(torch.zeros(each.shape, dtype=each.dtype))
    with bus(up=size):
        call(nodes[1], "get_into", "state", state)
    assert_same(state, expected)
    with bus():
        call(store, "get_into", "state", target := {"base": torch.zeros(shape), "odd": None})
    assert_same(expected, target)


@pytest.mark.parametrize("name, shape", [("put_many", (5, 7)), ("put_buffers", (0, 7)),
                                         ("put_buffers", LARGE)])
def test_an_iterator_may_refill_its_tensor(store, call, name, shape):
    values, tensor = [torch.rand(shape) for _ in range(2)], zeros(*shape)
    sources = [each.to(DEVICE) for each in values]

    def items():
        for key, source in zip("ab", sources):
            devices.copy_late(tensor, source)
            yield key, tensor if name == "put_many" else [tensor]

    with bus(down=2 * tensor.nbytes):
        call(store, name, items())
    assert (store.read("a") == raw(values[0]), store.read("b") == raw(values[1])) == (True, True)


@pytest.mark.parametrize("view", [torch.t, lambda grid: grid[:, :1].expand(5, 4)])
def test_a_value_that_is_one_tensor_is_stored_row_major(store, view):
    values = torch.rand(5, 7)
    store.put("one", view(values.to(DEVICE)))
    assert store.read("one") == raw(view(values))
    assert torch.equal(peek(store.get("one")), view(values))


def test_each_get_takes_a_device(store, call):
    values = torch.rand(9)
    store.put_many({"cpu": values.to(DEVICE), DEVICE.type: values})
    for kind in "cpu", DEVICE.type:
        value = store.get(kind)
        with store.stream_writer(kind) as writer, store.stream_reader(kind) as reader:
            with bus(up=0 if kind == "cpu" else 6 * 36, down=2 * 36 if kind == "cpu" else 0):
                writer.put(value)
                got = [call(store, "get", kind, device=kind),
                       call(store, "get_many", [kind], device=kind)[0],
                       call(store, "get_versioned", kind, device=kind)[0],
                       call(store, "get_newer", kind, device=kind)[0],
                       store.put_ref(value).get(device=kind), reader.next().get(device=kind)]
            writer.abort()
        assert all(each.device.type == kind and torch.equal(peek(each), values) for each in got)
    for missing in "cuda:99", "nonsense":
        with pytest.raises(ValueError, match='pass device="cpu"'):
            call(store, "get", "cpu", device=missing)


def test_a_batch_reports_each_object(store, call):
    values = {f"k{n}": torch.rand(mib * MIB // 4) for n, mib in enumerate([9, 9, 17, 1, 17, 9, 9])}
    items = {key: [b"abc", each.to(DEVICE), b"z"] for key, each in values.items()}
    with pytest.raises(ValueError):
        call(store, "put_buffers", {**items, "x" * 5000: [b""]})
    store.put_many({"k1": b"old", "k4": b"old"})
    outcomes = call(store, "put_buffers", items, return_exceptions=True)
    for (key, each), outcome in zip(values.items(), outcomes, strict=True):
        if key in ("k1", "k4"):
            assert isinstance(outcome, objd.ExistsError) and store.get(key) == b"old"
        else:
            assert outcome is None and store.read(key) == b"abc" + raw(each) + b"z"


@pytest.mark.parametrize("shape", [(5, 7), LARGE])
def test_ranges_upload_only_what_was_read(store, nodes, call, shape):
    data = raw(torch.rand(shape))
    store.put("data", data)
    whole, tail, missing, host = zeros(*shape), zeros(*shape).t(), zeros(4), bytearray(3)
    with bus(up=2 * len(data) - 13):
        results = call(nodes[1], "read_ranges_into", [
            ("data", 0, whole), ("none", 0, missing), ("data", 1, host),
            ("data", 13 - len(data), tail)], clip=True, if_exists=True, return_exceptions=True)
    assert isinstance(results.pop(1), KeyError) and results == [len(data)] * 3
    assert [raw(peek(whole)), host, raw(peek(tail))] == [data, data[1:4], data[13:] + bytes(13)]
    with bus(), pytest.raises(objd.RangeError):
        call(nodes[1], "read_ranges_into", [("data", 1, whole)])
    with pytest.raises(TypeError, match="expanded"):
        call(store, "read_ranges_into", [("data", 0, missing.expand(2, 4))])
    with bus(up=len(data)):
        call(store, "get_into", "data", tail)
    assert raw(peek(tail)) == data


@contextlib.contextmanager
def no_copy_of(tensor):
    """Staging buffers are shared memory, so they do not count."""
    gc.collect()
    before, seen = private_bytes(), []
    with watching(lambda _: seen.append(private_bytes())):
        yield
    assert max(seen) - before < tensor.nbytes / 2


@pytest.mark.parametrize("replaces, reader", [(1, 0), (4, 0), (4, 1), (4, 2)])
def test_a_large_range_is_from_one_put(store, nodes, replaces, reader):
    target, tail = zeros(33 * MIB, dtype=torch.uint8), bytearray(3)
    data, numbers = numpy.ones(target.nbytes, "u1"), list(range(1, replaces + 2))

    def replace(_=None):
        if numbers:
            data.fill(numbers.pop())
            store.put("data", memoryview(data), replace=True)

    replace()
    has_room = reader < 2
    with watching(replace), no_copy_of(target) if has_room else contextlib.nullcontext():
        sizes = nodes[reader].read_ranges_into([("data", 0, target), ("data", -2, tail)], clip=True)
    assert sizes == [target.nbytes] * 2
    assert tail[2] == 0 < peek(target).min() == peek(target).max() == tail[0] == tail[1]


class Doubled:
    """Its unpickling reads and writes a tensor."""

    def __init__(self, values):
        self.values = values

    def __setstate__(self, state):
        self.total = state["values"].mul_(2).sum().item()


def mixed_value(large, note=""):
    """Returns a value, a target for it, and a check of that target."""
    small = torch.arange(6.0).view(2, 3)
    value = {"odd": torch.ones(3).bool(), "w": torch.nn.Parameter(large), "note": note,
             "list": [small.t(), torch.ones(2)], "kept": {"row": small[1], "own": torch.ones(MIB)},
             "code": Doubled(torch.ones(MIB)), "array": numpy.arange(3), "ignored": torch.ones(9)}
    with torch.inference_mode():
        weights = zeros(*large.shape)
    target = {"odd": zeros(3, dtype=torch.bool), "w": weights, "note": None, "kept": None,
              "list": [zeros(3, 2), torch.zeros(2)], "code": None, "array": None}

    def check():
        assert torch.equal(peek(weights), peek(large)) and peek(target["odd"]).all()
        assert [peek(each).tolist() for each in target["list"]] == [small.t().tolist(), [1, 1]]
        assert target["kept"]["row"].add_(1).tolist() == [4, 5, 6] and target["note"] == note
        assert target["kept"]["own"].add_(1).sum() == target["code"].total == 2 * MIB
        assert target["array"].tolist() == [0, 1, 2]

    return value, target, check


@pytest.mark.parametrize("note_bytes", [0, 5000])  # a long pickle is in the data
def test_a_value_larger_than_the_node_is_not_copied_to_the_host(store, nodes, call, note_bytes):
    value, target, check = mixed_value(large := torch.rand(LARGE).t(), "n" * note_bytes)
    store.put_many({"value": value, "bytes": raw(large)})
    with no_copy_of(large), bus(up=large.nbytes + 3 + 24):
        call(nodes[2], "get_into", "value", target)
    check()
    tensor = zeros(*large.shape)
    with no_copy_of(large), bus(up=large.nbytes):
        call(nodes[2], "get_into", "bytes", tensor)
    assert torch.equal(peek(tensor), large)


def test_a_value_larger_than_the_node_arrives_whole_or_not_at_all(store, nodes, monkeypatch):
    def put(number):
        store.put("value", [torch.full(LARGE, float(number)), number], replace=True)

    def has(number):
        return peek(target[0]).min() == peek(target[0]).max() == target[1] == number

    def is_full(*_, **__):
        raise torch.OutOfMemoryError()

    target = [zeros(*LARGE), 0]
    put(1)
    with at_copy(1, lambda: store.delete("value")), pytest.raises(KeyError):
        nodes[2].get_into("value", target)
    put(1)
    with pytest.raises(ValueError, match=r"target\[1\]"):
        nodes[2].get_into("value", [target[0], zeros(1)])
    assert has(0)
    with at_copy(1, lambda: put(2)):
        nodes[2].get_into("value", target)
    assert has(2)
    put(3)
    with monkeypatch.context() as patch:
        patch.setattr(torch, "empty", is_full)
        nodes[2].get_into("value", target)
    assert has(3)


def test_reads_end_if_the_daemon_freezes_during_them(store, nodes):
    """They run side by side, since each waits 10 s for the daemon."""
    values, node, keys = torch.rand(3, 9 * MIB // 4), nodes[1], list("abc")
    store.put_buffers({f"kv/m/{key}": [row] for key, row in zip(keys, values)})
    targets, host, pid = zeros(3, *values.shape), bytearray(4), support.status(node)["pid"]
    ranges = [[*((f"kv/m/{key}", 0, row) for key, row in zip(keys, each)), ("kv/m/c", 0, host)]
              for each in targets]
    barrier = threading.Barrier(3, lambda: support.stop(pid), support.DEADLINE)
    buffers = collections.Counter()

    def freeze(copy):
        """Each read has both its buffers at its second upload."""
        buffers[copy.thread] += 1
        if buffers[copy.thread] == 2:
            barrier.wait()

    async def awaited():
        asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(1))
        return await node.aio.read_ranges_into(ranges[1], 5, return_exceptions=True)

    with (objd.kv.PrefixCache("m", node, timeout=5, lookup_timeout=60) as cache,
          concurrent.futures.ThreadPoolExecutor() as threads):
        try:
            with watching(freeze):
                reads = [threads.submit(node.read_ranges_into, ranges[0], 5,
                                        return_exceptions=True),
                         threads.submit(asyncio.run, awaited()), cache.read(keys, list(targets[2]))]
                *outcomes, hits = [each.result(support.DEADLINE) for each in reads]
        finally:
            os.kill(pid, signal.SIGCONT)
    assert hits == [True, True, False]
    for each in outcomes:
        assert list(map(type, each)) == [int, int, objd.TimedOutError, objd.TimedOutError]
    node.read_ranges_into(ranges[0][:3])
    assert torch.equal(peek(targets[0]), values)
    assert not peek(targets[1:, 2]).any() and not any(host)


def test_copies_follow_the_stream_of_the_caller(store, call):
    values = torch.rand(64)
    with torch.inference_mode():
        source, blank, tensor = values.to(DEVICE), zeros(64), zeros(64)
        with backend.stream(backend.Stream()):
            devices.copy_late(tensor, source)
            call(store, "put", "value", tensor)
            for read in ("get_into", "value", tensor), ("read_ranges_into", [("value", 0, tensor)]):
                devices.copy_late(tensor, blank)
                call(store, *read)
                backend.synchronize()
                assert torch.equal(peek(tensor), values)


@pytest.mark.parametrize("name", ["put", "get_into", "read_ranges_into"])
@pytest.mark.parametrize("end", [ZeroDivisionError, asyncio.CancelledError])
def test_an_interrupted_call_leaves_no_copy_running_and_no_object(store, name, end):
    store.put("old", tensor := zeros(*LARGE))
    arguments = {"put": ["new", tensor], "get_into": ["old", tensor]}.get(
        name, [[("old", 0, tensor)]])

    async def cancel():
        task = asyncio.create_task(getattr(store.aio, name)(*arguments))
        with at_copy(2, lambda: task.get_loop().call_soon_threadsafe(task.cancel)):
            await asyncio.wait([task])
        assert task.cancelled() and devices.is_idle()

    if end is asyncio.CancelledError:
        asyncio.run(cancel())
    else:
        with at_copy(2, lambda: 1 / 0), pytest.raises(end):
            getattr(store, name)(*arguments)
    assert devices.is_idle()
    store.put("new", b"the key is free")


def test_a_batch_that_other_nodes_have_failed_starts_nothing_after_its_timeout(store, nodes, call):
    tensor = zeros(3 * MIB)  # each takes a round of its own
    with support.stopped(nodes[1]), support.stopped(nodes[2]), watching((copies := []).append):
        outcomes = call(store, "put_many", {str(objd.Id.random()): tensor for _ in range(8)},
                        replicas=2, timeout=0.2, return_exceptions=True)
    assert all(outcomes) and sum(each.size for each in copies) <= 2 * tensor.nbytes


def test_a_large_put_that_waits_for_room_can_time_out_or_be_cancelled():
    tensor = zeros(5 * MIB)
    with support.start() as store:
        store.put("first", tensor)
        with bus(), pytest.raises(MemoryError):
            store.put("second", tensor, timeout=0.05)
        with bus(), pytest.raises(TimeoutError):
            asyncio.run(asyncio.wait_for(store.aio.put("second", tensor, timeout=None), 0.1))
        store.delete("first")
        store.put("second", tensor)


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float8_e4m3fn, torch.complex128])
def test_other_dtypes_keep_their_values(store, dtype):
    values = torch.rand(3, 5, dtype=dtype if dtype.is_complex else None).to(dtype)
    store.put_buffers({"raw": [b"x", values.to(DEVICE).t().conj()]})
    store.read_ranges_into([("raw", 1, target := zeros(5, 3, dtype=dtype))])
    store.put("value", target)
    store.get_into("value", target.conj())
    assert peek(target).tolist() == values.t().tolist()


FLAGGED = {"conjugated": torch.conj, "negated": torch._neg_view,
           "both": lambda each: torch._neg_view(each.conj()),
           "transposed": lambda each: each.mH, "imaginary": lambda each: each.conj().imag,
           "element": lambda each: each[1, 2].conj()}


def flagged_pair(kind, shape=(5, 7)):
    """Returns a view with a flag on the device, and its values on the host."""
    values = torch.rand(shape, dtype=torch.complex64)
    return FLAGGED[kind](values.to(DEVICE)), FLAGGED[kind](values).clone()


def values_of(flagged):
    return flagged.clone().cpu()


@pytest.mark.parametrize("kind, shape", [*((kind, (5, 7)) for kind in FLAGGED),
                                         ("conjugated", (2, 2_200_001))])  # a row exceeds a buffer
def test_a_view_with_a_flag_is_stored_and_filled_by_its_values(store, call, kind, shape):
    source, expected = flagged_pair(kind, shape)
    with bus(down=2 * expected.nbytes):
        call(store, "put_buffers", {"raw": [source]})
        call(store, "put", "value", source)
    assert store.read("raw") == raw(expected)
    assert torch.equal(store.get("value", device="cpu"), expected)
    for read in (lambda into: call(store, "read_ranges_into", [("raw", 0, into)]),
                 lambda into: call(store, "get_into", "raw", into),
                 lambda into: call(store, "get_into", "value", into)):
        target, _ = flagged_pair(kind, shape)
        with bus(up=expected.nbytes):
            read(target)
        assert torch.equal(values_of(target), expected)


@pytest.mark.parametrize("kind", FLAGGED)
def test_a_short_read_may_end_within_an_element_of_a_view_with_a_flag(store, kind):
    (target, before), (_, values) = flagged_pair(kind), flagged_pair(kind)
    size = values.nbytes // 2 | 1
    store.put("short", raw(values)[:size])
    with bus(up=size):
        store.read_ranges_into([("short", 0, target)], clip=True)
    assert raw(values_of(target)) == raw(values)[:size] + raw(before)[size:]


@pytest.mark.parametrize("kind", FLAGGED)
def test_a_checkpoint_has_the_values_of_a_view_with_a_flag(store, nodes, kind):
    source, expected = flagged_pair(kind)
    writer = objd.torch.CheckpointWriter(store, "model")
    dcp.save({"same": source, "real": torch.ones(source.shape)}, storage_writer=writer)
    for node in store, nodes[1]:
        target = {name: flagged_pair(kind)[0] for name in ("same", "real")}
        dcp.load(target, storage_reader=objd.torch.CheckpointReader(node, "model"))
        assert torch.equal(values_of(target["same"]), expected)
        assert (values_of(target["real"]) == 1).all()
    dcp.load(host := {"same": torch.zeros_like(expected)},
             storage_reader=objd.torch.CheckpointReader(store, "model"))
    assert torch.equal(host["same"], expected)
    writer.delete()


def test_many_tasks_share_few_buffers_and_leave_the_loop_free(store):
    sources, targets = torch.rand(40, 8).to(DEVICE), zeros(40, 8)
    before, counts = len(devices.locked), []

    async def exchange():
        await asyncio.gather(
            *(store.aio.read_ranges_into([(f"k{n}", 0, targets[n])], support.DEADLINE)
              for n in range(40)), *(store.aio.put(f"k{n}", sources[n]) for n in range(40)))

    with bus(1280, 1280) as copies, watching(lambda _: counts.append(len(devices.locked))):
        asyncio.run(exchange())
    assert torch.equal(peek(targets), peek(sources)) and max(counts) <= before + 4
    assert threading.get_ident() not in {each.thread for each in copies}


def test_a_read_needs_neither_registered_nor_locked_memory(monkeypatch, caplog):
    runtime = types.SimpleNamespace(cudaHostRegister=lambda *_: 2)
    monkeypatch.setattr(backend, "cudart", lambda: runtime)
    with support.start("64M", registered_memory_max="1M") as store:
        store.put("value", values := torch.rand(LARGE))
        store.read_ranges_into([("value", 0, target := zeros(*LARGE))])
    assert torch.equal(peek(target), values) and len(caplog.records) == 1


def test_memory_without_copy_on_write_is_not_copied_on_its_way():
    """A process that has used up its mappings is in the same case as one with hugetlb pages."""
    state, seen = {"w": zeros(40 * MIB)}, []
    with support.start("400M") as store:
        store.put("small", torch.zeros(20000))
        mappings = store.get_many(["small"] * 16384)
        store.put("state", state)
        dcp.save(state, storage_writer=objd.torch.CheckpointWriter(store, "model"))
        halves = {"w": zeros(40 * MIB, dtype=torch.bfloat16)}
        before = host_bytes()
        with watching(lambda _: seen.append(host_bytes())):
            store.get_into("state", state)
            store.get("state")
            dcp.load(halves, storage_reader=objd.torch.CheckpointReader(store, "model"))
        del mappings
    devices.reset()
    assert max(seen) - before <= 128 * MIB


def test_a_mixed_value_without_copy_on_write_copies_only_what_stays_on_the_host(store):
    value, target, check = mixed_value(large := torch.rand(LARGE).to(DEVICE))
    store.put_many({"small": torch.zeros(20000), "value": value})
    with objd.connect(store.socket) as other:
        mappings = other.get_many(["small"] * 16384)
        with no_copy_of(large):
            store.get_into("value", target)
        with no_copy_of(large):
            got = store.get("value")
        del mappings
    check()
    assert got["kept"]["own"].add_(1).sum() == got["code"].total == 2 * MIB
    assert torch.equal(peek(got["w"]), peek(large)) and store.get("value")["kept"]["own"].max() == 1


def test_a_store_keeps_its_buffers_until_it_closes(store):
    store.put("value", target := zeros(4))
    gc.collect()
    before = len(devices.locked)
    with objd.connect(store.socket) as other, bus(up=48):
        for _ in range(3):
            other.read_ranges_into([("value", 0, target)])
        assert len(devices.locked) == before + (not devices.IS_REAL)
    assert len(devices.locked) == before


class Reusing(dcp.DefaultSavePlanner):
    last = None

    def resolve_data(self, item):
        if self.last is not None:
            self.last.copy_(torch.empty_like(self.last))
        self.last = super().resolve_data(item).clone()
        return self.last


class Columns(dcp.DefaultLoadPlanner):
    """Loads the first 100 columns of each tensor."""

    def create_local_plan(self):
        return dcp.LoadPlan([
            item for name, each in self.state_dict.items()
            for item in dcp.planner_helpers.create_read_items_for_chunk_list(
                name, self.metadata.state_dict_metadata[name],
                [dcp.ChunkStorageMetadata(torch.Size([0, 0]), each.shape)])])

    def commit_tensor(self, item, tensor):
        assert devices.is_idle()


@pytest.mark.parametrize("planner", [dcp.DefaultSavePlanner, Reusing])
def test_a_checkpoint_crosses_the_bus_once(store, nodes, planner):
    expected = {"a": torch.rand(9, 200), "b": torch.rand(LARGE).t(), "c": torch.rand(3, 101)}
    state = {name: each.to(DEVICE) for name, each in expected.items()}
    writer = objd.torch.CheckpointWriter(store, "model")
    with bus(down=sum(each.nbytes for each in state.values())):
        dcp.save(state, storage_writer=writer, planner=planner())
    for node in store, nodes[2]:  # that node is too small, so it reads by ranges
        for columns, dtype in (None, torch.float32), (None, torch.float64), (100, torch.float32):
            wanted = {name: each[:, :columns].to(dtype) for name, each in expected.items()}
            target = {name: zeros(*each.shape, dtype=dtype) for name, each in wanted.items()}
            with bus(up=sum(4 * each.numel() for each in target.values())):
                dcp.load(target, storage_reader=objd.torch.CheckpointReader(node, "model"),
                         planner=columns and Columns())
            assert_same(target, wanted)
    writer.delete()


def layers(device, width, make=torch.rand):
    """A cache of 8 blocks, with keys and values of one tensor, permuted blocks and odd sizes."""
    both = make(2, 8, 4, width).to(device)
    return [(make(8, 3) * 99).byte().to(device), both[0], both[1].transpose(1, 2)]


PAGE_KINDS = "layout", "lists", "mixed"


def pages_of(kind, cache, tensors, numbers):
    if kind == "layout":
        return cache.register_layout(tensors).blocks(numbers)
    return [[each[n] for each in tensors] + [bytearray()] * (kind == "mixed") for n in numbers]


@pytest.mark.parametrize("is_held", [False, True])
@pytest.mark.parametrize("kind, width", [("layout", 5), ("layout", 200_000), ("layout", 530_000),
                                         ("lists", 5), ("lists", 200_000), ("mixed", 5)])
def test_pages_follow_the_stream_and_take_few_copies(store, nodes, kind, width, is_held):
    pages = functools.partial(pages_of, kind)
    with torch.inference_mode():
        values, tensors = layers(DEVICE, width), layers(DEVICE, width, torch.zeros)
        blank = layers(DEVICE, width, torch.zeros)
    expected, keys, blocks = list(map(peek, values)), list("abcde"), [7, 0, 3, 4, 1]
    size, numbers = 5 * (3 + 32 * width), 5 * 8 * (kind == "layout")
    with (objd.kv.PrefixCache("m", store, lookup_timeout=10) as writer, torch.inference_mode(),
          objd.kv.PrefixCache("m", nodes[1], hold_bytes=size, lookup_timeout=10) as reader,
          backend.stream(backend.Stream())):
        list(map(devices.copy_late, tensors, values))
        with bus(up=numbers, down=size):
            assert all(writer.write(keys, pages(writer, tensors, blocks)).result())
        for key, block in zip(keys, blocks):
            assert nodes[1].read(f"kv/m/{key}", 10) == b"".join(raw(t[block]) for t in expected)
        assert not is_held or all(reader.hold(keys).result())
        list(map(devices.copy_late, tensors, blank))
        with bus(up=numbers + size) as copies:
            hits = reader.read(list("ab?cde"), pages(reader, tensors, [0, 1, 7, 2, 3, 4])).result()
    assert hits == [True, True, False, True, True, True]
    assert kind == "mixed" or len(copies) <= 2 * (1 + size // (12 * MIB))
    for tensor, wanted in zip(map(peek, tensors), expected):
        assert torch.equal(tensor[:5], wanted[blocks]) and not tensor[5:].any()


@pytest.mark.parametrize("kind", PAGE_KINDS)
def test_pages_on_a_device_hit_only_with_their_dtype(store, kind):
    def pages(dtype):
        return pages_of(kind, cache, [torch.ones(2, 4, dtype=dtype).to(DEVICE)], [1])

    with objd.kv.PrefixCache("m", store, lookup_timeout=10) as cache:
        assert cache.write(["a"], pages(torch.float16)).result() == [True]
        assert cache.read(["a"], pages(torch.bfloat16)).result() == [False]
        assert cache.read(["a"], pages(torch.float16)).result() == [True]


@pytest.mark.parametrize("kind", PAGE_KINDS)
def test_pages_have_the_values_of_views_with_flags(store, kind):
    views = [name for name in FLAGGED if name != "element"]
    sources, expected = zip(*(flagged_pair(name, (4, 4)) for name in views))
    targets = [flagged_pair(name, (4, 4))[0] for name in views]
    with objd.kv.PrefixCache("m", store, lookup_timeout=10) as cache:
        assert cache.write(["a"], pages_of(kind, cache, sources, [2])).result() == [True]
        assert store.read("kv/m/a") == b"".join(raw(each[2]) for each in expected)
        assert cache.read(["a"], pages_of(kind, cache, targets, [0])).result() == [True]
        assert cache.hold(["a"]).result() == [True]
        assert cache.read(["a"], pages_of(kind, cache, targets, [1])).result() == [True]
    for target, values in zip(targets, expected):
        assert torch.equal(values_of(target)[:2], values[[2, 2]])


def queued(start):
    """Returns the future of a call on pages, once that call has come to a copy."""
    copies = threading.Event()
    with watching(lambda _: copies.set()):
        future = start()
        assert copies.wait(support.DEADLINE)
    return future


@holds_kernels
@pytest.mark.parametrize("is_held", [False, True])
@pytest.mark.parametrize("kind", PAGE_KINDS)
def test_a_load_does_not_wait_for_the_kernel_of_another_call(store, kind, is_held):
    tensor, later = zeros(4, 8), torch.full((8,), 2.0).to(DEVICE)
    store.put("kv/m/old", raw(torch.ones(8)))
    with objd.kv.PrefixCache("m", store, lookup_timeout=10) as cache:
        pages = functools.partial(pages_of, kind, cache, [tensor])
        assert not is_held or cache.hold(["old"]).result() == [True]
        with devices.long_kernel():
            tensor[1].copy_(later)
            waiting = [queued(lambda: cache.write(["new"], pages([1]))),
                       queued(lambda: cache.read(["old"], pages([2])))]
            # A miss copies nothing, and leaves its stream waiting for the kernel.
            assert cache.read(["none"], pages([3])).result(support.DEADLINE) == [False]
            with backend.stream(backend.Stream()):
                load = cache.read(["old"], pages([0]))
            assert load.result(support.DEADLINE) == [True]
            assert peek(tensor)[:, 0].tolist() == [1, 0, 0, 0]
        assert [each.result() for each in waiting] == [[True]] * 2
    assert peek(tensor)[:, 0].tolist() == [1, 2, 1, 0]
    assert store.read("kv/m/new") == raw(peek(later))


@holds_kernels
def test_many_saves_share_few_streams_and_leave_those_of_loads_free(store):
    tensor, copies = torch.rand(2, 8).to(DEVICE), []
    store.put("kv/m/old", bytes(32))
    with contextlib.ExitStack() as stack, watching(copies.append):
        caches = [stack.enter_context(objd.kv.PrefixCache("m", store, lookup_timeout=10))
                  for _ in range(12)]
        with devices.long_kernel():
            saves = [queued(lambda: cache.write([f"new{n}"], [tensor[1]]))
                     for n, cache in enumerate(caches)]
            with backend.stream(backend.Stream()):
                for cache in caches:
                    assert cache.read(["old"], [tensor[0]]).result(support.DEADLINE) == [True]
        assert all(each.result() == [True] for each in saves)
    streams = [len({each.stream for each in copies if each.direction == direction})
               for direction in ("down", "up")]
    assert streams == [8, 1]
    assert all(store.read(f"kv/m/new{n}") == raw(peek(tensor[1])) for n in range(12))


@holds_kernels
def test_detaching_a_load_waits_for_its_copies_and_not_for_a_save(store, monkeypatch):
    """The load's thread stops before it waits for its copy, so only detach() can finish that."""
    tensor, record_event = zeros(2, 8), devices.Stream.record_event
    loaders, has_stopped, goes_on = set(), threading.Event(), threading.Event()

    def stop_loader(stream):
        if threading.get_ident() in loaders:
            has_stopped.set()
            goes_on.wait()
        return record_event(stream)

    monkeypatch.setattr(devices.Stream, "record_event", stop_loader)
    store.put("kv/m/old", raw(torch.ones(8)))
    with (objd.kv.PrefixCache("m", store, lookup_timeout=10) as cache,
          concurrent.futures.ThreadPoolExecutor() as threads, devices.long_kernel(),
          watching(lambda copy: copy.direction == "up" and loaders.add(copy.thread))):
        try:
            queued(lambda: cache.write(["new"], [tensor[1]]))
            with backend.stream(backend.Stream()):
                load = cache.read(["old"], [tensor[0]])
            assert has_stopped.wait(support.DEADLINE) and not peek(tensor).any()
            threads.submit(load.detach).result(support.DEADLINE)
            assert peek(tensor[0]).all()
        finally:
            goes_on.set()


def test_a_detached_write_stores_nothing_of_what_the_blocks_get_later(store, monkeypatch):
    tensor, later, keys = zeros(8, 3 * MIB // 2), torch.ones(1).to(DEVICE), list("abcdefgh")
    puts, goes_on, put = threading.Event(), threading.Event(), objd.Store._write
    monkeypatch.setattr(objd.Store, "_write", lambda *given, **options: (
        puts.set(), goes_on.wait(support.DEADLINE), put(*given, **options))[-1])
    with objd.kv.PrefixCache("m", store, lookup_timeout=10) as cache:
        write = cache.write(keys, cache.register_layout([tensor]).blocks(range(8)))
        assert puts.wait(support.DEADLINE)
        write.detach()
        tensor.copy_(later)
        backend.current_stream().synchronize()
        goes_on.set()
        assert write.result() == [True] * 4 + [False] * 4
    assert all(store.read(f"kv/m/{key}") == bytes(6 * MIB) for key in keys[:4])


def test_pages_of_host_tensors_have_the_same_bytes(store):
    values, target = layers("cpu", 5), layers("cpu", 5, torch.zeros)
    pieces = torch.zeros(163).byte()
    with objd.kv.PrefixCache("m", store, lookup_timeout=10) as cache:
        assert cache.write(["a"], cache.register_layout(values).blocks([2])).result() == [True]
        assert cache.read(["a"], cache.register_layout(target).blocks([5])).result() == [True]
        assert cache.read(["a"], [pieces.split(10)]).result() == [True]
        with pytest.raises(ValueError, match="several devices"):
            cache.register_layout([values[0], zeros(8, 1)])
    assert raw(pieces) == b"".join(raw(each[2]) for each in values)
    assert raw(pieces) == b"".join(raw(each[5]) for each in target)


def private_bytes():
    status = pathlib.Path("/proc/self/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) << 10


def host_bytes():
    return private_bytes() + sum(devices.locked.values())


@pytest.mark.parametrize("kind", ["many", "one", "gaps"])
def test_a_gibibyte_takes_little_host_memory(kind):
    base = torch.empty(256, MIB + (kind == "gaps"), device=DEVICE)[:, :MIB]
    state = {str(n): row for n, row in enumerate(base)} if kind == "many" else {"all": base}
    before, seen = host_bytes(), []
    with support.start("1200M") as store, watching(lambda _: seen.append(host_bytes())):
        with bus(up=2 << 30, down=2 << 30):
            store.put("state", state)
            store.get_into("state", state)
            store.delete("state")
            dcp.save(state, storage_writer=objd.torch.CheckpointWriter(store, "model"))
            dcp.load(state, storage_reader=objd.torch.CheckpointReader(store, "model"))
    devices.reset()
    assert max(seen) - before <= 128 * MIB
