# SPDX-License-Identifier: Apache-2.0
"""A data set has the samples of its source, also if that reuses a buffer or has been changed."""
import random
import sys
import types

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
import torch

import objd
from objd.torch import Dataset
from support import private_nodes


class Source:
    def __init__(self, make, length=9):
        self.make, self.length = make, length

    def __len__(self):
        return self.length

    def __getitem__(self, index):
        return self.make(index)


@pytest.mark.parametrize("buffer", [np.zeros(3), torch.zeros(3), bytearray(3)], ids=type)
def test_a_source_may_reuse_its_buffer(store, buffer):
    def make(index):
        buffer[1] = index % 251
        sample["label"] = index
        return sample

    def assert_is_whole(samples):
        assert [(each["data"][1], each["label"]) for each in samples.__getitems__(range(300))] \
            == [(index % 251, index) for index in range(300)]

    sample = {"data": buffer}
    assert_is_whole(Dataset(store, "set", Source(make, 300)))
    store.delete_many([f"set/samples/{index}" for index in range(5, 20)])
    assert_is_whole(Dataset(store, "set", Source(make, 300)))
    with pytest.raises(ValueError, match="another sample"):
        Dataset(store, "set", Source(lambda index: make(index + 1), 300))


class Restored:
    def __init__(self, value):
        self.value = value

    def __setstate__(self, state):
        vars(self).update(state, is_restored=True)


def cyclic(value):
    sample = {"value": value}
    sample["itself"] = [sample]
    return sample


KINDS = {
    "text": lambda value: f"text {value}",
    "view": lambda value: memoryview(bytes([value])),
    "pair": lambda value: (torch.full([2], value).bfloat16(), 1),
    "label": lambda value: (torch.ones(2), np.int64(value)),
    "nan": lambda value: [np.array([np.nan, value]), torch.tensor(torch.nan), float("nan")],
    "columns": lambda value: (np.arange(6).reshape(2, 3).T + value, torch.eye(4)[:, ::2]),
    "shape": lambda value: torch.zeros(0, value),
    "dtype": lambda value: np.zeros(2, f"S{value + 1}"),
    "fields": lambda value: np.array([(1, value)], np.dtype("u1,g", align=True)),
    "objects": lambda value: np.array(["a", value], object),
    "sparse": lambda value: (torch.eye(3) * (value + 1)).to_sparse(),
    "set": lambda value: {"a", "b", value},
    "object": lambda value: types.SimpleNamespace(image=torch.full([2], value), name="image"),
    "restored": Restored,
    "cyclic": cyclic,
    "frame": lambda value: pd.DataFrame({"a": [value, np.nan], "b": ["x", "y"]}),
    "table": lambda value: pa.table({"a": [*range(200), np.nan]}).slice(value + 100)}


@pytest.mark.parametrize("kind", KINDS)
def test_a_changed_sample_is_refused_and_an_equal_one_is_not(node, kind, monkeypatch):
    monkeypatch.setattr(objd.torch._source_check, "_READS_MAX", 20)
    make = KINDS[kind]
    for _ in range(2):
        Dataset(node, "set", Source(make))
    for changed in 0, 4, 8:
        with pytest.raises(ValueError, match=f"another sample at {changed} .*delete"):
            Dataset(node, "set", Source(lambda index: make(index + 20 * (index == changed))))


def test_equal_samples_may_lie_differently_in_memory(store):
    rows, word = np.arange(6).reshape(2, 3), "word"
    Dataset(store, "set", [(rows, torch.tensor(rows), set([0, 8]),
                            {"a": 1, "b": 2}, word, word)])
    columns = np.asfortranarray(rows)  # and 0 and 8 collide, so a set has them in the order given
    Dataset(store, "set", [(columns, torch.from_numpy(columns), set([8, 0]), {"b": 2, "a": 1},
                            word, "".join(word))])


def test_a_changed_source_does_not_replace_lost_samples(store):
    Dataset(store, "set", range(9))
    store.delete_many([f"set/samples/{index}" for index in (0, 4, 8)])
    with pytest.raises(ValueError, match="another sample at 1 "):
        Dataset(store, "set", range(10, 19))
    assert list(Dataset(store, "set", range(9))) == list(range(9))
    with objd.connect(store.socket, read_only=True) as read_only, pytest.raises(ValueError):
        store.delete("set/samples/1")
        Dataset(read_only, "set", range(10, 19))


def test_a_node_compares_samples_for_which_it_has_no_room():
    with private_nodes({}, {"memory": "4M"}) as (holder, small):
        Dataset(holder, "set", [torch.ones(2 << 20)])
        Dataset(small, "set", [torch.ones(2 << 20)])
        with pytest.raises(ValueError, match="another sample"):
            Dataset(small, "set", [torch.zeros(2 << 20)])


def draw():
    return random.random(), np.random.rand(), torch.rand(1).item()


def seed(number):
    for each in random.seed, np.random.seed, torch.manual_seed:
        each(number)


@pytest.mark.parametrize("make", [
    lambda _: draw(), lambda _: random.random() < 0.5, lambda index: (seed(index), draw())],
    ids=["noise", "flip", "seeded"])
def test_a_random_source_passes_and_leaves_the_generators_alone(store, make):
    Dataset(store, "set", Source(make))
    for number in range(20):
        seed(number)
        expected = draw()
        seed(number)
        Dataset(store, "set", Source(make))
        assert draw() == expected


def test_a_source_that_varies_seldom_passes(store, monkeypatch):
    monkeypatch.setattr(objd.torch._source_check, "_READS_SECONDS", sys.maxsize)
    reads = iter(range(sys.maxsize))
    source = Source(lambda _: next(reads) % 500 == 0, 1)
    assert [Dataset(store, "set", source)[0] for _ in range(2)] == [True, True]
