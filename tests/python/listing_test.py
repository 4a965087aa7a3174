# SPDX-License-Identifier: Apache-2.0
"""Delimiters and iterators: in Python and objctl, on a node and through a directory."""
import asyncio
import itertools
import json
import subprocess

import pytest

import objd
import support

NAMES = ["a", "d/", "d/1", "d/e/2", "d/e/3", "d0", "f/4", "g::5"]


@pytest.fixture(params=[False, True], ids=["node", "cluster"])
def cluster(request):
    return request.param


@pytest.fixture
def store(cluster):
    with support.start(**({"listen": "127.0.0.1:0"} if cluster else {})) as started:
        started.put_many({name: b"xy" for name in NAMES})
        started.put(objd.Id.random(), b"")
        yield started


def shown(entries):
    return [entry.name + "*" * entry.is_prefix for entry in entries]


def test_a_delimiter_folds_names_into_common_prefixes(store, cluster):
    top = store.list(cluster=cluster, delimiter="/")
    assert shown(top) == ["a", "d/*", "d0", "f/*", "g::5"]
    assert [(entry.size, entry.state, entry.version > 0) for entry in top[:2]] == [
        (2, "sealed", True), (0, "prefix", False)]
    assert top[0].version == store.describe("a").version
    assert shown(store.list("d/", cluster=cluster, delimiter="/")) == ["d/", "d/1", "d/e/*"]
    assert shown(store.list("g", cluster=cluster, delimiter="::")) == ["g::*"]
    assert shown(store.list(cluster=cluster, delimiter="/", after="d/", limit=2)) == ["d0", "f/*"]
    assert list(store.iter(cluster=cluster, delimiter="/")) == top


def test_an_iterator_fetches_pages_while_its_objects_are_deleted(store, cluster):
    names = [f"p/{number:04}" for number in range(1000)]
    store.put_many({name: b"" for name in names})
    entries = store.iter("p/", cluster=cluster)
    assert shown(itertools.islice(entries, 300)) == names[:300]
    store.delete_many(names[:300] + names[900:])
    assert shown(entries) == names[300:900]


def test_the_async_store_lists_and_iterates(store, cluster):
    async def both():
        return (await store.aio.list("d/", cluster=cluster, delimiter="/", limit=2),
                [entry async for entry in store.aio.iter("d/", cluster=cluster, delimiter="/")])

    assert list(map(shown, asyncio.run(both()))) == [["d/", "d/1"], ["d/", "d/1", "d/e/*"]]


def test_objctl_shows_common_prefixes(store, cluster):
    ls = ["ls", "--delimiter", "/", *["--local"] * (not cluster)]
    rows = [json.loads(line) for line in support.objctl(store, *ls, "--json").splitlines()]
    assert [(row["name"], row["state"], "version" in row) for row in rows[:2]] == [
        ("a", "sealed", True), ("d/", "prefix", False)]
    last = support.objctl(store, *ls, "--long", "--prefix", "d/").splitlines()[-1].split()
    assert (last[0], last[-1]) == (b"-", b"d/e/")
    assert len(support.objctl(store, *ls, "--quiet").split()) == 3


@pytest.mark.parametrize("cluster", [False])
def test_a_bad_delimiter_is_refused(store):
    for delimiter in ("", "x" * 1025, "a\0"):
        with pytest.raises(ValueError, match="delimiter|NUL"):
            store.list(delimiter=delimiter)
    with pytest.raises(TypeError):
        store.iter(delimiter=b"/")
    with pytest.raises(subprocess.CalledProcessError):
        support.objctl(store, "ls", "--delimiter", "")


def test_spilled_objects_are_listed_in_order_and_once(tmp_path):
    names = [f"{number % 7}/{number}" for number in range(600)]
    with support.start("4M", spill_directory=str(tmp_path), local_fs_capacity_threshold=1) as node:
        node.put_many({name: bytes(16384) for name in names}, timeout=support.DEADLINE)
        entries = list(node.iter())
        assert shown(entries) == sorted(names)
        assert {entry.state for entry in entries} == {"sealed", "spilled"}
        assert shown(node.list(delimiter="/")) == [f"{number}/*" for number in range(7)]
