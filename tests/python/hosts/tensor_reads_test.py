# SPDX-License-Identifier: Apache-2.0
"""Tensors are read one by one, from a checkpoint or a model's folder, with one copy for a node."""
import contextlib
import json
import re

import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import Shard

import objd
import support
from leftovers import scopes
from objd._files import Files
from objd.torch import CheckpointReader, CheckpointWriter
from objd.torch._tensor_reads import TensorReads
from objd.vllm import _model_folder
from ranks import run_ranks, spread
from support import MIB, private_nodes

MIXED = {"wide": torch.arange(35.0).view(5, 7), "half": torch.arange(9).bfloat16(),
         "flags": torch.tensor([True, False, True]), "one": torch.tensor(7),
         "none": torch.zeros(0, 2)}
FIRST, SECOND = (f"model-0000{number}-of-00002.safetensors" for number in (1, 2))
INDEX = "model.safetensors.index.json"


def layers(count, step=0, size=4 * MIB):
    return {f"w{number}": torch.full((size,), number + step, dtype=torch.uint8)
            for number in range(count)}


def save(store, state, **options):
    """With one copy, a read on another node has to fetch."""
    dcp.save(state, storage_writer=CheckpointWriter(store, "run", replicas=1, **options))


def assert_same(tensors, expected):
    tensors = dict(tensors)
    assert tensors.keys() == expected.keys()
    for name, each in expected.items():
        assert tensors[name].dtype == each.dtype and torch.equal(tensors[name], each), name


def received(store):
    return sum(sum(each["received_from_bytes"].values())
               for each in support.status(store)["cluster"]["traffic"].values())


def private_bytes():
    with open("/proc/self/status") as status:
        return int(re.search(r"RssAnon:\s*(\d+)", status.read())[1]) << 10


def folder_reads(store):
    return TensorReads(store, _model_folder.describe(Files(store), "m")[1], support.DEADLINE)


def test_yields_the_tensors_behind_a_prefix(node):
    save(node, {"model": {**MIXED, "rate": 0.5}, "moment": torch.ones(2)})
    reader = CheckpointReader(node, "run")
    with torch.device("meta"):
        tensors = dict(reader.tensors("model."))
    assert_same(tensors, MIXED)
    tensors["wide"].zero_()
    assert_same(reader.tensors("model."), MIXED)
    with pytest.raises(ValueError, match="'module.'.*model.wide"):
        next(reader.tensors("module."))


def test_joins_the_shards_of_ranks(nodes):
    whole = {"rows": MIXED["wide"], "columns": MIXED["wide"], "few": torch.ones(1, 3)}
    run_ranks(3, lambda _: save(nodes[0], {name: spread(each, Shard(int(name == "columns")))
                                           for name, each in whole.items()}))
    assert_same(CheckpointReader(nodes[1], "run").tensors(), whole)


@pytest.mark.parametrize("is_finished", [True, False])
def test_saves_free_the_step_only_afterwards(nodes, is_finished):
    save(nodes[0], layers(4), keep=1)
    tensors = CheckpointReader(nodes[1], "run").tensors()
    first = next(tensors)
    for step in 1, 2:
        save(nodes[0], layers(1, step), keep=1)
    assert len(scopes(nodes[0])) == 2
    if is_finished:
        assert_same([first, *tensors], layers(4))
    else:
        tensors.close()
    support.wait_until(lambda: len(scopes(nodes[0])) == 1)


@pytest.mark.parametrize("source", ["checkpoint", "folder"])
def test_readers_share_one_copy_of_a_model_larger_than_the_node(source, tmp_path):
    state = layers(24)
    with private_nodes({"memory": "256M"}, {}) as (holder, small):
        if source == "folder":
            safetensors.torch.save_file(state, tmp_path / "model.safetensors")
            support.objctl(holder, "put", tmp_path, "--name", "m")
            readers = [folder_reads(small) for _ in range(2)]
        else:
            save(holder, state)
            readers = [CheckpointReader(small, "run").tensors() for _ in range(2)]
        before = private_bytes()
        for pairs in zip(*readers):
            assert all(torch.equal(tensor, state[name]) for name, tensor in pairs)
            assert private_bytes() - before < 32 * MIB
        assert 96 * MIB <= received(small) < 100 * MIB


def test_reads_a_tensor_larger_than_the_node_and_only_what_is_wanted():
    with private_nodes({"memory": "128M"}, {}) as (holder, small):
        model = {**layers(1, 1, 40 * MIB), **MIXED}
        save(holder, {"model": model, "moments": layers(8, size=MIB)})
        assert_same(CheckpointReader(small, "run").tensors("model."), model)
        assert received(small) < 41 * MIB


def test_a_shard_that_is_lost_meanwhile_raises(nodes):
    save(nodes[0], layers(5), step=3)
    tensors = CheckpointReader(nodes[1], "run").tensors()
    next(tensors)
    nodes[0].delete_prefix("run/shards/")
    with pytest.raises(objd.LostError, match=r"step 3\) is lost"):
        list(tensors)


@pytest.mark.parametrize("part_size", [37, MIB])
def test_the_index_names_the_files_of_a_folder(nodes, part_size):
    files = Files(nodes[0], part_size=part_size)
    files.write(f"m/{FIRST}", safetensors.torch.save({**MIXED, "last": torch.zeros(2)}))
    files.write(f"m/{SECOND}", safetensors.torch.save({"last": torch.ones(2)}))
    files.write("m/consolidated.safetensors", b"not in the index")
    index = {"weight_map": {**dict.fromkeys(MIXED, FIRST), "last": SECOND}}
    files.write(f"m/{INDEX}", json.dumps(index).encode())
    assert_same(folder_reads(nodes[1]), {**MIXED, "last": torch.ones(2)})


def test_a_file_that_was_put_by_its_id_is_read_although_no_listing_has_it(node):
    node.put(objd.Id.from_name("m/model.safetensors"), safetensors.torch.save(MIXED))
    assert_same(folder_reads(node), MIXED)


@pytest.mark.parametrize("part_size", [100, MIB])
def test_a_replaced_file_is_never_mixed_with_the_old_one(nodes, part_size):
    files = Files(nodes[0], part_size=part_size)
    files.write("m/model.safetensors", safetensors.torch.save(layers(2, 1, 1000)))
    secured, late = folder_reads(nodes[1]), folder_reads(nodes[0])
    secured.secure()
    files.write("m/model.safetensors", safetensors.torch.save(layers(2, 2, 1000)))
    assert_same(secured, layers(2, 1, 1000))
    support.wait_until(lambda: len(scopes(nodes[0])) <= 1)
    with pytest.raises(objd.Error):
        list(late)


WHOLE = safetensors.torch.save(MIXED)


@pytest.mark.parametrize("contents, message", [
    ({}, "no file 'm/model.safetensors'"),
    ({FIRST: WHOLE}, f"no file 'm/{SECOND}'"),
    ({FIRST: WHOLE, SECOND: WHOLE}, "in another file"),
    ({"a.safetensors": WHOLE[:-1]}, "'m/a.safetensors' is not a whole"),
    ({"a.safetensors": b"a pointer of Git LFS"}, "'m/a.safetensors' is not a whole"),
    ({"a.safetensors": WHOLE.replace(b"F32", b"X32")}, "unsupported dtype X32"),
    ({INDEX: b"[]"}, "no valid weight_map"),
    ({INDEX: b'{"weight_map": {"other": "a"}}', "a": WHOLE}, "'m/a' lacks 'other'"),
    ({INDEX: br'{"weight_map": {"two\nlines": "a"}}', "a": WHOLE}, r"lacks 'two\\nlines'")])
def test_a_broken_folder_is_named(nodes, contents, message):
    for name, data in contents.items():
        Files(nodes[0]).write(f"m/{name}", data)
    with pytest.raises((ValueError, FileNotFoundError), match=message):
        folder_reads(nodes[1])


def test_each_dtype_of_safetensors_is_exported_and_read_from_a_folder(node, tmp_path):
    def bits(tensors):
        return {name: (each.dtype, each.shape, each.view(torch.uint8).tolist())
                for name, each in dict(tensors).items()}

    state = {}
    for dtype in {each for each in vars(torch).values() if isinstance(each, torch.dtype)}:
        if str(dtype).startswith("torch.q"):
            continue
        tensor = (torch.arange(96, dtype=torch.uint8) % 3 % 2).view(3, 32).view(dtype)
        with contextlib.suppress(KeyError, ValueError, safetensors.SafetensorError):
            safetensors.torch.save({"probe": tensor})
            state[str(dtype)] = tensor
    assert "torch.float4_e2m1fn_x2" in state and len(state) >= 20
    save(node, state)
    CheckpointReader(node, "run").export_safetensors(tmp_path / "exported")
    assert bits(safetensors.torch.load_file(tmp_path / "exported")) == bits(state)
    Files(node).write("m/model.safetensors", safetensors.torch.save(state))
    assert bits(folder_reads(node)) == bits(state)
