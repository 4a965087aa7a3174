# SPDX-License-Identifier: Apache-2.0
"""Each adapter reads what it has written, from the memory and the storage of either node."""
import uuid

import numpy as np
import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp
import zarr

import objd.ray
import support
from objd.fsspec import FileSystem
from objd.kv import PrefixCache
from objd.torch import CheckpointReader, CheckpointWriter, Dataset
from objd.zarr import ZarrStore
from stand_ins import Counted
from support import DEADLINE, MIB, private_nodes, wait_until

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is")
TABLE = torch.arange(300.0 * 200).view(300, 200)


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    spill = tmp_path_factory.mktemp("spill")
    with private_nodes({"spill_directory": spill, "pool": "off"}, {}) as both:
        yield both


class Place:
    """Adapters write to `writer`, call settle(), and then read from `reader`."""

    def __init__(self, stores, where):
        self.writer, self.reader = stores[0], stores[where.startswith("remote")]
        self.where, self.name = where, uuid.uuid4().hex

    def settle(self):
        def is_settled():
            if self.where.endswith("storage"):
                support.objctl(self.writer, "spill", "--all")
                for number in range(10):
                    self.writer.put(f"other/{number}", bytes(4 * MIB), timeout=DEADLINE)
                self.writer.delete_prefix("other/")
            return {each.place for each in self.reader.lookup(keys)} == {self.where}

        # A checkpoint's record has a copy on each node.
        keys = [entry.name for entry in self.writer.list("", cluster=False)
                if self.name in entry.name and not entry.name.endswith("/saves")]
        wait_until(is_settled)


@pytest.fixture(params=["local memory", "remote memory", "local storage", "remote storage"])
def place(request, stores):
    return Place(stores, request.param)


def test_a_checkpoint(place, tmp_path):
    dcp.save({"w": TABLE, "turned": TABLE, "step": 7},
             storage_writer=CheckpointWriter(place.writer, place.name, replicas=1))
    place.settle()
    reader = CheckpointReader(place.reader, place.name)
    assert reader.exists() and reader.checkpoints()[0].copies == 1
    reader.export_safetensors(tmp_path / "file")
    assert torch.equal(safetensors.torch.load_file(tmp_path / "file")["w"], TABLE)
    state = {"w": torch.zeros(300, 200), "turned": torch.zeros(200, 300).t(), "step": 0}
    dcp.load(state, storage_reader=reader)
    assert torch.equal(state["w"], TABLE) and torch.equal(state["turned"], TABLE)
    assert state["step"] == 7


def test_a_checkpoint_that_is_larger_than_memory(stores):
    state = {str(number): torch.full((MIB // 4,), float(number)) for number in range(48)}
    dcp.save(state, storage_writer=CheckpointWriter(stores[0], "large", replicas=1))
    for store in stores:
        target = {name: torch.zeros(MIB // 4) for name in state}
        dcp.load(target, storage_reader=CheckpointReader(store, "large"))
        assert all(torch.equal(target[name], state[name]) for name in state)
    CheckpointWriter(stores[0], "large").delete()


@pytest.mark.parametrize("has_source", [False, True])
def test_a_data_set(place, has_source):
    source = Counted(TABLE[:50])
    Dataset(place.writer, place.name, list(TABLE[:50]))
    place.settle()
    samples = Dataset(place.reader, place.name, source if has_source else None, timeout=0)
    assert source.reads == 3 * has_source  # they are compared, and none is put again
    assert torch.equal(samples[49], TABLE[49])
    assert torch.equal(torch.cat(list(torch.utils.data.DataLoader(samples, 16))), TABLE[:50])


def test_files(place):
    files = {f"{place.name}/small": b"x" * 100, f"{place.name}/large": TABLE.numpy().tobytes()}
    FileSystem(place.writer, part_size=100_000).pipe(files)
    place.settle()
    fs = FileSystem(place.reader)
    assert fs.du(place.name) == sum(map(len, files.values()))
    fs.mv(f"{place.name}/large", f"{place.name}/moved")
    assert [fs.cat(f"{place.name}/{name}") for name in ("small", "moved")] == [*files.values()]


@pytest.mark.parametrize("shards", [None, (300, 200)])
def test_a_zarr_array(place, shards):
    zarr.create_array(ZarrStore(place.writer, place.name), data=TABLE.numpy(), chunks=(100, 200),
                      shards=shards)
    place.settle()
    array = zarr.open_array(ZarrStore(place.reader, place.name), mode="r")
    assert array[150, 3] == TABLE[150, 3] and np.array_equal(array[:], TABLE)
    assert place.reader is place.writer or not place.reader.list(place.name, cluster=False)


def test_pages(place):
    options = {"timeout": DEADLINE, "lookup_timeout": DEADLINE}
    with PrefixCache(place.name, place.writer, **options) as writer, \
            PrefixCache(place.name, place.reader, **options) as reader:
        assert writer.write(["a", "empty"], [TABLE, []]).result() == [True, True]
        place.settle()
        for page in (torch.zeros(300, 200), reader.allocate(TABLE.nbytes)):
            assert reader.read(["a", "empty"], [page, []]).result() == [True, True]
            assert np.asarray(page).tobytes() == TABLE.numpy().tobytes()


def test_a_result_of_ray(place):
    sender = objd.ray.Transport(place.writer)
    stored = sender.extract_tensor_transport_metadata(place.name, [TABLE])
    place.settle()
    [got] = objd.ray.Transport(place.reader).recv_multiple_tensors(place.name, stored, None)
    assert torch.equal(got, TABLE)


def test_no_adapter_of_a_child_reads_into_what_its_parent_has_allocated(stores):
    store, name = stores[0], uuid.uuid4().hex
    buffer = store.allocate(TABLE.nbytes)
    target = torch.frombuffer(buffer, dtype=TABLE.dtype).view(200, 300).t()
    dcp.save({"w": TABLE}, storage_writer=CheckpointWriter(store, name))
    store.put(f"{name}-value", TABLE)
    FileSystem(store).pipe(f"{name}-file", b"small")

    def child():
        for read in (lambda: store.get_into(f"{name}-value", target),
                     lambda: store.read_ranges_into([(f"{name}-value", 0, target)]),
                     lambda: FileSystem(store).open(f"{name}-file").readinto(buffer),
                     lambda: dcp.load({"w": target}, storage_reader=CheckpointReader(store, name))):
            with pytest.raises((ValueError, dcp.CheckpointException), match="allocate"):
                read()
        yield

    with support.Child(child) as forked:
        forked.step()
    assert buffer == bytes(len(buffer))
